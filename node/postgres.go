package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// postgresReceiver is the database's name in the feed and in metrics.
const postgresReceiver = "postgres"

// postgresSettings returns this node's settings. A drill never backfills, because it would copy
// production's history a second time.
func (n *Node) postgresSettings() feed.Settings {
	return feed.Settings{Backfill: n.backfills() && n.drill() == nil, Content: n.o.PostgresContent}
}

func (n *Node) backfills() bool { return n.o.PostgresURLFile != "" && !n.o.NoPostgresBackfill }

// openPostgres opens the copy in PostgreSQL.
func (n *Node) openPostgres() feed.Target {
	w, settings := &n.w, n.postgresSettings()
	o := postgres.Options{
		URLFile: n.o.PostgresURLFile, ClusterID: n.dir.id.ClusterID, Store: w.store, Runs: w.runs.Query,
		Tenants: everyTenant(w.directory), Server: w.database, Logger: n.log.Named("postgres"),
	}
	if settings.Content {
		o.Content = w.runs.Query.JournalWithCharge
	} else if n.drill() == nil {
		o.Content = w.runs.Query.JournalWithCharge
		o.ContentOn = n.backfillsContent
	}
	if n.drill() == nil {
		o.FormerClusterID = n.formerClusterID
	}
	w.postgres = postgres.New(o)
	w.metrics.Deliveries.Add("postgres_records", w.postgres.RecordStats)

	target := feed.Target{Holds: true, Receiver: w.postgres, Settings: settings}
	if n.drill() == nil {
		target.Archive = w.postgres
	}
	return target
}

// backfillsContent implements postgres.Options.ContentOn for a node without the setting.
func (n *Node) backfillsContent(ctx context.Context) (on bool, err error) {
	err = n.w.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		on, err = feed.BackfillsContent(r, postgresReceiver)
		return err
	})
	return on, err
}

// contentWanted reports whether another member has the setting postgres-content, or doesn't respond.
func (n *Node) contentWanted(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	return slices.ContainsFunc(n.cluster.members.Load().Members(), func(m registry.Member) bool {
		if m.StackID == n.dir.id.StackID || m.State == registry.Removed {
			return false
		}
		status, err := n.cluster.membership.Probe(ctx, m)
		if err != nil {
			return true
		}
		return status.Postgres != nil && status.Postgres.Settings.Content
	})
}

// formerClusterID implements postgres.Options.FormerClusterID. It returns "" unless a backfill is on.
func (n *Node) formerClusterID(ctx context.Context) (clusterID string, err error) {
	err = n.w.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		if !n.backfills() {
			if b, err := feed.ReadBackfill(r); err != nil || b == nil {
				return err
			}
		}
		c, err := registry.GetCluster(r)
		clusterID = c.FormerID
		return err
	})
	return clusterID, err
}

// postgresReport returns what this node tells other members about its copy, or nil if it has no database.
func (n *Node) postgresReport() *feed.Report {
	if n.o.PostgresURLFile == "" {
		return nil
	}
	report := &feed.Report{Settings: n.postgresSettings()}
	if n.w.store.Status().Role == storage.Leader { // members may ask before the feed is opened
		report.HeldRuns = n.w.runs.Retention.Held()
		report.LastError = n.w.feed.LastFailure(postgresReceiver)
	}
	return report
}

// postgresStatus returns the status of the copy, or nil if there is no copy. leader may be nil.
func (n *Node) postgresStatus(ctx context.Context, leader *feed.Report) (status *feed.Status) {
	err := n.w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		status, err = feed.ReadStatus(r, postgresReceiver, leader)
		return err
	})
	if err != nil {
		n.log.Debug("failed to read the status of the PostgreSQL copy", zap.Error(err))
	}
	return status
}

// refusedRuns returns the value of the metric postgres_refused_runs.
func (n *Node) refusedRuns() float64 {
	if !n.backfills() {
		return 0
	}
	if status := n.postgresStatus(context.Background(), nil); status != nil {
		return float64(status.RefusedRuns)
	}
	return 0
}

// runsMissing returns the value of the metric postgres_runs_missing.
func (n *Node) runsMissing() float64 {
	if n.o.PostgresURLFile == "" {
		return 0
	}
	if status := n.postgresStatus(context.Background(), nil); status != nil && status.RunsMissing {
		return 1
	}
	return 0
}

// describePostgres implements cluster.MembershipOptions.DescribeCopy.
func (n *Node) describePostgres(ctx context.Context, d *cluster.Description, members map[string]*cluster.Status) {
	leader := n.postgresReport()
	leaderResponds := d.Leader != nil && members[*d.Leader] != nil
	if leaderResponds {
		leader = members[*d.Leader].Postgres
	}
	s := n.postgresStatus(ctx, leader)
	if s == nil {
		return
	}
	d.PostgresCopy = s

	warn := func(format string, args ...any) { d.Warnings = append(d.Warnings, fmt.Sprintf(format, args...)) }
	if leader == nil && leaderResponds {
		warn("The leader lacks --postgres-url-file, so nothing is copied to PostgreSQL.")
	}
	if s.LastError != nil && !s.LastError.Resolved {
		warn("The copy to PostgreSQL is failing: %s.", s.LastError.Message)
	}
	if s.RunsMissing {
		warn("PostgreSQL lacks runs that retention has deleted. Restore the database from its latest backup; " +
			"see /runbooks/AgentOSRunsNotCopied.")
	}
	if s.RefusedRuns > 0 {
		warn("PostgreSQL has refused runs, which retention keeps. Remove the cause, then run 'agentos cluster postgres retry'; " +
			"see /runbooks/AgentOSRunsNotCopied.")
	}

	var noBackfill, noContent []string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		report := members[name].Postgres
		if report == nil || !report.Settings.Backfill {
			noBackfill = append(noBackfill, name)
		}
		if report == nil || !report.Settings.Content {
			noContent = append(noContent, name)
		}
	}
	wanted := s.Backfill != feed.BackfillOff || len(noBackfill) < len(members)
	if wanted && len(noBackfill) > 0 && n.drill() == nil {
		warn("--postgres-backfill is off on %s. The backfill begins when a leader has the setting. "+
			"If no member has it, the backfill ends after ten minutes, and retention can then delete uncopied runs.",
			strings.Join(noBackfill, ", "))
	}
	if len(noContent) > 0 && len(noContent) < len(members) {
		warn("--postgres-content is not set on %s. Such a leader copies content only if a backfill with content is already on.",
			strings.Join(noContent, ", "))
	}
}

package api

import (
	"net/http"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// retryPostgresCopy has the runs that the database refused copied again.
func (c *call) retryPostgresCopy() error { return c.resolveRefusals(feed.Resolution{}) }

// releasePostgresCopy lets retention delete runs that the database lacks.
func (c *call) releasePostgresCopy() error {
	var in struct {
		Runs  string `json:"runs"`
		RunID string `json:"run_id"`
	}
	if err := c.optionalBody(&in); err != nil {
		return err
	}
	if in.Runs != "refused" && in.Runs != "uncopied" && in.Runs != "missing" {
		return fault.Invalid("runs", "runs must be refused, uncopied or missing.")
	}
	if in.Runs != "refused" && in.RunID != "" {
		return fault.Invalid("run_id", "run_id must be omitted if runs is %s.", in.Runs)
	}

	if in.Runs == "missing" {
		index, err := c.s.o.Feed.DismissMissing(c.ctx(), c.actor())
		return c.result(index, err, http.StatusOK, member{"refused_runs", 0})
	}

	r := feed.Resolution{Release: true, RunID: in.RunID, Uncopied: in.Runs == "uncopied"}
	if r.RunID != "" {
		if err := validID("run_id", r.RunID); err != nil {
			return err
		}
	}
	return c.resolveRefusals(r)
}

func (c *call) resolveRefusals(r feed.Resolution) error {
	runs, index, err := c.s.o.Feed.Resolve(c.ctx(), c.actor(), r)
	return c.result(index, err, http.StatusOK, member{"refused_runs", runs})
}

// retentionWarnings warns if a retention period, which may be nil, can delete runs that the database
// lacks. agentID is empty for the tenant's period.
func (c *call) retentionWarnings(tenantID, agentID string, periodMS *int64) []string {
	if periodMS == nil {
		return nil
	}
	return c.uncopiedWarnings(tenantID, agentID)
}

// uncopiedWarnings is retentionWarnings for runs that are known to get a period.
func (c *call) uncopiedWarnings(tenantID, agentID string) []string {
	var lacks bool
	_ = c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) error { // a warning is no reason to fail
		coverage, err := c.s.o.Feed.Coverage(r)
		if err == nil && !coverage.Gap.IsZero() {
			lacks, err = query.HasRunsUntil(r, tenantID, agentID, coverage.Gap)
		}
		return err
	})
	if !lacks {
		return nil
	}
	return []string{"This retention deletes runs that the PostgreSQL copy may lack. To keep each run until it is copied, " +
		"start all nodes with --postgres-backfill."}
}

// agentRetentionWarnings returns the retentionWarnings of an agent that the response doesn't have yet.
func (c *call) agentRetentionWarnings(a *agent.Agent) []string {
	found := c.retentionWarnings(c.auth.TenantID, a.ID, a.RunRetentionMS)
	return slices.DeleteFunc(found, func(warning string) bool { return slices.Contains(c.bodyWarnings, warning) })
}

// copyRemainsWarnings says that a deletion doesn't reach the database, if the cluster has a database.
func (c *call) copyRemainsWarnings() []string {
	var coverage feed.Coverage
	_ = c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) (err error) { // a warning is no reason to fail
		coverage, err = c.s.o.Feed.Coverage(r)
		return err
	})
	if !coverage.Connected {
		return nil
	}
	return []string{"The copy in PostgreSQL remains. When the deletion has finished, erase the copy with the SQL in " +
		"docs/how-to/export-runs.md."}
}

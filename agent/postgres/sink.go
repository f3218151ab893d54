package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// maxBytes is the size of journals from which they are written, and maxRecords how many audit records are written at a time.
	maxBytes, maxRecords = 4 << 20, 1000
	// maxTransaction is the size of rows from which a transaction takes no more.
	maxTransaction = 4 * maxBytes
	// copyEvery is how often the audit log and usage are looked at.
	copyEvery = 10 * time.Second
	// oldestUsage is how many days of usage a new leader copies. Later only yesterday's and today's can change.
	oldestUsage = 399
)

// Journals reads journals of runs. A query.Service is one.
type Journals interface {
	Journal(ctx context.Context, tenantID, runID string, last uint64) (*query.Journal, error)
}

// Options configure a Sink. Logger and the fields after it are optional.
type Options struct {
	// URLFile says where the connection string is, in a form of package secret. It is read for each connection.
	URLFile   string
	ClusterID string
	Store     storage.Store
	Runs      Journals
	// Tenants calls visit for each tenant until it returns an error.
	Tenants func(ctx context.Context, visit func(tenantID string) error) error
	Logger  *zap.Logger
	// Content replaces Runs, and turns the table run_content on.
	Content func(ctx context.Context, tenantID, runID string, last uint64) (*query.Journal, error)
	// ContentOn, if set, decides before each batch whether Content is used.
	ContentOn func(context.Context) (bool, error)
	// FormerClusterID returns the id that the cluster had before it was restored, or "". History that the
	// database has under that id isn't written again.
	FormerClusterID func(context.Context) (string, error)
	// Server replaces the database in a simulation.
	Server Server
}

// Sink copies to one database. It is a feed.Receiver and a feed.Archive.
type Sink struct {
	o          Options
	runs       *database
	other      *database // a connection of its own, so that many runs don't hold up the audit log
	deleting   *database
	copying    sync.Mutex // held while runs are read and written
	task       *leader.Task
	usageSince map[string]time.Time // from which day on usage has to be copied, by tenant

	records, failures, dropped atomic.Int64 // of copying the audit log and usage

	related atomic.Pointer[[]string] // see relatedClusters

	mu     sync.Mutex
	copied map[string]uint64 // the last audit record that the database has, by tenant
}

var _ feed.Receiver = (*Sink)(nil)

// New returns a Sink, whose connections are open while this node leads. It must be called before the store starts.
func New(o Options) *Sink {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := &Sink{o: o, copied: make(map[string]uint64), runs: newDatabase(&o), other: newDatabase(&o)}
	s.deleting = newDatabase(&o)
	s.deleting.queryIn = deleteIn
	s.task = leader.Start(leader.Options{ // it watches nothing, so there is nothing to close
		Store: o.Store, Name: "postgres_records", Pass: s.copyRecords, Logger: o.Logger,
		Begin: func() { s.usageSince = map[string]time.Time{} },
		End: func() {
			s.runs.close()
			s.other.close()
			s.deleting.close()
		},
	})
	return s
}

// copyRecords gives the platform and each tenant a turn at copying the audit log and usage.
func (s *Sink) copyRecords(ctx context.Context) (wait time.Duration, err error) {
	positions, err := s.other.positions(ctx)
	if err != nil {
		s.failures.Add(1)
		return 0, err
	}
	wait = copyEvery
	turn := func(tenantID string) (away error) {
		s.task.Try("audit/"+tenantID, func() error {
			more, err := s.copyAudit(ctx, tenantID, positions["audit/"+tenantID])
			if more {
				wait = 0
			}
			if tenantID != "" {
				err = cmp.Or(err, s.copyUsage(ctx, tenantID))
			}
			if err != nil { // if the database is at fault, the other tenants need not try
				s.failures.Add(1)
				positions, away = s.other.positions(ctx) // creating a dropped table has reset them
			}
			return err
		})
		return away
	}
	if err = turn(""); err == nil {
		err = s.o.Tenants(ctx, turn)
	}
	return wait, err
}

// Copied returns up to which record a tenant's audit log is in the database, as far as this node knows since its start; "" stands for the platform's.
func (s *Sink) Copied(tenantID string) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.copied[tenantID]
}

// AwaitsAudit reports whether the database lacks a tenant's audit log up to a record. If so, it is
// copied without the usual pause.
func (s *Sink) AwaitsAudit(tenantID string, sequence uint64) bool {
	if s.Copied(tenantID) >= sequence {
		return false
	}
	s.task.Wake()
	return true
}

// RecordStats returns how many audit records this node has copied, how often copying them or the
// usage has failed, and how many of their rows the database has refused.
func (s *Sink) RecordStats() metric.Delivery {
	return metric.Delivery{Delivered: s.records.Load(), Failed: s.failures.Load(), Dropped: s.dropped.Load()}
}

// writeRecords writes rows of the audit log or of usage, and returns how many the database has refused.
func (s *Sink) writeRecords(ctx context.Context, rows []row) (int, error) {
	refused, err := s.other.write(ctx, rows)
	if err != nil || len(refused) == 0 {
		return 0, err
	}

	s.dropped.Add(int64(len(refused)))
	s.o.Logger.Warn("PostgreSQL rejected exported rows; see the table agentos.refused for details",
		zap.String("table", refused[0].table.name), zap.Int("rows", len(refused)))
	return len(refused), nil
}

// copyAudit copies a part of a tenant's audit log after a position, and reports whether there may be
// more. The new position is the last row, so it is never ahead of the records.
func (s *Sink) copyAudit(ctx context.Context, tenantID string, position uint64) (more bool, err error) {
	const pagesInTurn = 20
	for range pagesInTurn {
		s.mu.Lock()
		s.copied[tenantID] = position
		s.mu.Unlock()
		var records []audit.Record
		err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
			head, err := audit.ReadHead(r, tenantID)
			if err == nil && head.Sequence > position {
				records, _, err = audit.List(r, tenantID, audit.Filter{After: position}, maxRecords)
			}
			return err
		})
		if err != nil || len(records) == 0 {
			return false, err
		}
		position = records[len(records)-1].Sequence
		if records, err = s.withoutCopiedAudit(ctx, tenantID, records); err != nil {
			return false, err
		}

		rows := make([]row, 0, len(records)+1)
		for i := range records {
			a := &records[i]
			raw, err := json.Marshal(a)
			if err != nil {
				return false, fmt.Errorf("postgres: failed to encode audit record: %w", err)
			}
			rows = append(rows, row{table: auditTable, values: []*string{
				&s.o.ClusterID, &tenantID, number(int64(a.Sequence)), at(&a.Time), &a.Principal, &a.Action, &a.Resource, &a.Outcome, text(string(raw)),
			}})
		}
		rows = append(rows, s.positionRow("audit/"+tenantID, int64(position)))
		refused, err := s.writeRecords(ctx, rows)
		if err != nil {
			return false, err
		}
		s.records.Add(int64(max(len(records)-refused, 0)))
	}
	return true, nil
}

// copyUsage copies a tenant's recent usage. Its rows are sums, which replace earlier ones.
func (s *Sink) copyUsage(ctx context.Context, tenantID string) error {
	began := time.Now()
	since := cmp.Or(s.usageSince[tenantID], began.AddDate(0, 0, -oldestUsage))
	var list []quota.UsageRow
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		list, err = quota.UsageRows(r, tenantID, since, time.Now(), "day", quota.GroupNames[:])
		return err
	})
	if err != nil {
		return err
	}
	rows := make([]row, len(list))
	for i := range list {
		u := &list[i]
		group := func(name string) *string { return text(u.Group[name]) }
		rows[i] = row{table: usageTable, values: []*string{
			&s.o.ClusterID, &tenantID, group("window"), group("principal"), group("agent"), group("model"), group("operation"),
			number(u.Requests), number(u.InputTokens), number(u.OutputTokens), text(usd(quota.USD(u.CostNUSD))), text(strconv.FormatBool(u.Estimated)),
		}}
	}
	if rows, err = s.placeUsage(ctx, tenantID, since.UTC().Format(time.DateOnly), rows); err != nil {
		return err
	}
	if _, err = s.writeRecords(ctx, rows); err == nil {
		s.usageSince[tenantID] = began.AddDate(0, 0, -1)
	}
	return err
}

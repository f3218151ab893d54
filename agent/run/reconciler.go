package run

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// reconciler runs the leader's tasks for runs: it reclaims the runs of ended sessions, leases
// waiting runs when workers become free, and ends overdue runs. It also checks on tool workers
// (fetch_silent.go) and deletes expired runs (retention.go).
type reconciler struct {
	store    storage.Store
	commands *Commands
	expirer  *queue.SessionExpirer
	graceMS  int64
	resumed  func() time.Time
	log      *zap.Logger

	sessions, deadlines, toolWorkers, retention *leader.Task

	restored atomic.Bool              // whether restorePostponed has run in this leadership
	searches map[string]*expirySearch // by tenant
}

func newReconciler(o *Options) *reconciler {
	r := &reconciler{store: o.Store, commands: o.Commands, graceMS: o.Grace.Milliseconds(), resumed: o.Resumed, log: o.Logger}
	start := func(task leader.Options) *leader.Task {
		task.Store, task.Logger = o.Store, o.Logger
		return leader.Start(task)
	}
	r.sessions = start(leader.Options{Name: "run_leases", Pass: r.reclaimAndDispatch})
	r.deadlines = start(leader.Options{
		Name: "run_deadlines", Pass: r.enforceDeadlines, Queue: deadlines, Begin: func() { r.restored.Store(false) },
	})
	r.toolWorkers = start(leader.Options{Name: "tool_workers", Pass: r.checkToolWorkers, Queue: toolWorkerChecks})
	r.retention = start(leader.Options{
		Name: "run_retention", Pass: r.deleteExpiredRuns, Watch: []string{tenancy.RetentionKeys}, MaxBackoff: time.Hour,
		End: func() { r.searches = nil },
	})
	start(leader.Options{Name: "inbound_notes", Pass: r.deleteExpiredNotes}) // it watches nothing, so there is nothing to close
	r.expirer = queue.NewSessionExpirer(queue.ExpirerOptions{
		Store: o.Store, Commands: o.QueueCommands, Logger: o.Logger, Changed: r.sessions.Wake,
	})
	return r
}

func (r *reconciler) close() {
	r.deadlines.Close()
	r.toolWorkers.Close()
	r.retention.Close()
	r.expirer.Close()
}

const never = int64(math.MaxInt64)

// listeningMS returns since when a task's node could record what others report, in Unix milliseconds.
func (r *reconciler) listeningMS(t *leader.Task) int64 {
	return max(t.Began().UnixMilli(), r.resumed().UnixMilli())
}

// reclaimAndDispatch reclaims the runs of ended sessions, and leases waiting runs.
func (r *reconciler) reclaimAndDispatch(ctx context.Context) (time.Duration, error) {
	var ended []string
	err := r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		return queue.EachSession(r, func(s *queue.Session) bool {
			if s.Ended {
				ended = append(ended, s.ID)
			}
			return true
		})
	})
	for i := 0; i < len(ended) && err == nil; i++ {
		err = r.reclaim(ctx, ended[i])
	}
	for more := true; more && err == nil; {
		more, _, err = r.commands.dispatch.Do(ctx, r.store, "", dispatchArgs{Limit: batch, Reclaimed: ended})
	}
	return leader.Idle, err
}

// reclaim ends the leases of an ended session. One that fails stays, and is retried with backoff.
func (r *reconciler) reclaim(ctx context.Context, session string) error {
	var leases []Lease
	err := r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) (err error) {
		leases, err = queue.ListLeases(v, session, math.MaxInt)
		return err
	})
	if err != nil {
		return err
	}
	send := func(part []Lease) error {
		args := reclaimArgs{SessionID: session, Leases: part, EventIDs: newEventIDs(len(part))}
		more, _, err := r.commands.reclaim.Do(ctx, r.store, "", args)
		if err == nil && !more {
			r.log.Info("runs of an ended session reclaimed", zap.String("session_id", session))
		}
		return err
	}
	if len(leases) == 0 {
		return send(nil)
	}
	var ready []Lease
	var items []string
	for _, l := range leases {
		if item := l.TenantID + "/" + l.RunID; r.sessions.Ready(item) {
			ready, items = append(ready, l), append(items, item)
		}
	}
	out, err := leader.Split(len(ready), batch, func(from, to int) error { return send(ready[from:to]) })
	r.sessions.Record(items, out)
	return err
}

// deadlinesPerTenant limits one tenant's entries in a batch. A run at the size limits costs the
// store's writer milliseconds, for which the commands of all other tenants wait.
const deadlinesPerTenant = 8

// enforceDeadlines handles one batch of runs whose entry in the deadline index is due.
func (r *reconciler) enforceDeadlines(ctx context.Context) (time.Duration, error) {
	if !r.restored.Load() {
		r.deadlines.Go("postponed deadlines", func() error { return r.restorePostponed(ctx) })
	}
	taken := map[string]int{}
	entries, err := r.deadlines.Due(ctx, batch, func(e leader.Entry) bool {
		taken[e.TenantID]++
		return taken[e.TenantID] <= deadlinesPerTenant
	})
	if len(entries) == 0 {
		return leader.Idle, err
	}
	due := make([]string, len(entries))
	for i := range entries {
		due[i] = entries[i].Key
	}
	out, err := r.overrun(ctx, due)
	r.deadlines.Record(due, out)
	return 0, err
}

func (r *reconciler) overrun(ctx context.Context, keys []string) (leader.Outcome, error) {
	answer, _, err := r.commands.overrun.Do(ctx, r.store, "", overrunArgs{
		Keys: keys, EventIDs: newEventIDs(len(keys)), GraceMS: r.graceMS, ListeningMS: r.listeningMS(r.deadlines),
	})
	return answer.Outcome, err
}

// restorePostponed finds the entries that a leader of an earlier release has moved an hour ahead
// because their runs didn't fit into its command, and has them moved back.
func (r *reconciler) restorePostponed(ctx context.Context) error {
	var postponed []string
	now := time.Now()
	span := storage.Range{From: deadlines.Key(now.UnixMilli()), To: deadlines.Key(now.Add(time.Hour + time.Minute).UnixMilli())}
	err := r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		return v.Scan(span, func(key string, _ []byte) bool {
			if e, _ := deadlines.Parse(key); dueBefore(v, e) != 0 {
				postponed = append(postponed, strings.Clone(key))
			}
			return ctx.Err() == nil
		})
	})
	for part := range slices.Chunk(postponed, batch) {
		if err == nil {
			_, err = r.overrun(ctx, part)
		}
	}
	r.restored.Store(err == nil)
	return err
}

// deleteExpiredNotes deletes expired notes about other organisations' runs (inbound_known.go).
func (r *reconciler) deleteExpiredNotes(ctx context.Context) (time.Duration, error) {
	answer, _, err := r.commands.overrun.Do(ctx, r.store, "", overrunArgs{})
	if len(answer.Failed) > 0 {
		err = errors.New(answer.Failed[0])
	}
	return time.Duration(answer.WaitMS) * time.Millisecond, err
}

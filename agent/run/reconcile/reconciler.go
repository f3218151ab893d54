package reconcile

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/running"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// Commands are the store commands of the leader's tasks.
type Commands struct {
	agents *agent.Commands

	reclaim  storage.Call[reclaimArgs, bool]
	dispatch storage.Call[dispatchArgs, bool]
	overrun  storage.Call[overrunArgs, overrunAnswer]
	review   storage.Call[reviewArgs, struct{}]
	polled   storage.Call[state.PollResult, struct{}]
}

// Define adds the commands to reg. agents must belong to the same registry.
func Define(reg *storage.Registry, agents *agent.Commands) *Commands {
	return &Commands{
		agents:   agents,
		reclaim:  storage.Define(reg, "run.take_back", evalReclaim),
		dispatch: storage.Define(reg, "run.dispatch", evalDispatch),
		overrun:  storage.Define(reg, "run.overrun", evalOverrun),
		review:   storage.Define(reg, "run.review", evalReview),
		polled:   storage.Define(reg, "run.task_polled", evalPolled),
	}
}

// Options configure a Reconciler. All fields but Grace, Now and OwnSession are required.
type Options struct {
	Store         storage.Store
	Commands      *Commands
	QueueCommands *queue.Commands
	// Grace is how long after its deadline a leased run is left to its worker; 0 means 15 s.
	Grace time.Duration
	// Resumed returns the end of this process's last pause, and Now a time that stands still during
	// pauses (package running).
	Resumed, Now func() time.Time
	// OwnSession is queue.Sessions.Renews of this process.
	OwnSession func(sessionID string) bool
	Logger     *zap.Logger
}

const defaultGrace = 15 * time.Second

// Reconciler runs the leader's tasks for leases and deadlines: it reclaims the runs of ended
// sessions, leases waiting runs when workers become free, and ends overdue runs.
type Reconciler struct {
	store    storage.Store
	commands *Commands
	expirer  *queue.SessionExpirer
	graceMS  int64
	resumed  func() time.Time
	log      *zap.Logger

	sessions, deadlines *leader.Task
	restored            atomic.Bool // whether restorePostponed has run in this leadership
}

// New registers the tasks with the store, which must not have been started.
func New(o Options) *Reconciler {
	if o.Grace <= 0 {
		o.Grace = defaultGrace
	}
	r := &Reconciler{store: o.Store, commands: o.Commands, graceMS: o.Grace.Milliseconds(), resumed: o.Resumed, log: o.Logger}
	start := func(task leader.Options) *leader.Task {
		task.Store, task.Logger = o.Store, o.Logger
		return leader.Start(task)
	}
	r.sessions = start(leader.Options{Name: "run_leases", Pass: r.ReclaimAndDispatch})
	r.deadlines = start(leader.Options{
		Name: "run_deadlines", Pass: r.enforceDeadlines, Queue: state.Deadlines, Begin: func() { r.restored.Store(false) },
	})
	// This task watches nothing, so there is nothing to close.
	start(leader.Options{Name: "inbound_notes", Pass: r.DeleteExpiredNotes, DeletesByAge: true})
	r.expirer = queue.NewSessionExpirer(queue.ExpirerOptions{
		Store: o.Store, Commands: o.QueueCommands, Logger: o.Logger, Changed: r.sessions.Wake,
		Own: o.OwnSession, Now: o.Now,
	})
	return r
}

// Refusing is queue.SessionExpirer.Refusing.
func (r *Reconciler) Refusing(stackID string, unreachable time.Duration) {
	r.expirer.Refusing(stackID, unreachable)
}

// Close stops watching the store. The tasks end with the store.
func (r *Reconciler) Close() {
	r.deadlines.Close()
	r.expirer.Close()
}

// ReclaimAndDispatch reclaims the runs of ended sessions, and leases waiting runs.
func (r *Reconciler) ReclaimAndDispatch(ctx context.Context) (time.Duration, error) {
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
		more, _, err = r.commands.dispatch.Do(ctx, r.store, "", dispatchArgs{Limit: state.BatchSize, Reclaimed: ended})
	}
	return leader.Idle, err
}

// reclaim ends the leases of an ended session. One that fails stays, and is retried with backoff.
func (r *Reconciler) reclaim(ctx context.Context, session string) error {
	var leases []run.Lease
	err := r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) (err error) {
		leases, err = queue.ListLeases(v, session, math.MaxInt)
		return err
	})
	if err != nil {
		return err
	}
	send := func(part []run.Lease) error {
		args := reclaimArgs{SessionID: session, Leases: part, EventIDs: service.NewEventIDs(len(part))}
		more, _, err := r.commands.reclaim.Do(ctx, r.store, "", args)
		if err == nil && !more {
			r.log.Info("recovered runs from a stopped or unresponsive node", zap.String("session_id", session))
		}
		return err
	}
	if len(leases) == 0 {
		return send(nil)
	}
	var ready []run.Lease
	var items []string
	for _, l := range leases {
		if item := l.TenantID + "/" + l.RunID; r.sessions.Ready(item) {
			ready, items = append(ready, l), append(items, item)
		}
	}
	out, err := leader.Split(len(ready), state.BatchSize, func(from, to int) error { return send(ready[from:to]) })
	r.sessions.Record(items, out)
	return err
}

// deadlinesPerTenant limits one tenant's entries in a batch. A run at the size limits costs the
// store's writer milliseconds, for which the commands of all other tenants wait.
const deadlinesPerTenant = 8

// enforceDeadlines handles one batch of runs whose entry in the deadline index is due.
func (r *Reconciler) enforceDeadlines(ctx context.Context) (time.Duration, error) {
	if wait := running.CatchingUp(r.resumed()); wait > 0 { // a result that arrived during a pause comes first
		return wait, nil
	}
	if !r.restored.Load() {
		r.deadlines.Go("postponed deadlines", func() error { return r.restorePostponed(ctx) })
	}
	taken := map[string]int{}
	entries, err := r.deadlines.Due(ctx, state.BatchSize, func(e leader.Entry) bool {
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
	out, err := r.Overrun(ctx, due)
	r.deadlines.Record(due, out)
	return 0, err
}

// Overrun handles the entries of the deadline index that have these keys.
func (r *Reconciler) Overrun(ctx context.Context, keys []string) (leader.Outcome, error) {
	listening := max(r.deadlines.Began().UnixMilli(), r.resumed().UnixMilli())
	answer, _, err := r.commands.overrun.Do(ctx, r.store, "", overrunArgs{
		Keys: keys, EventIDs: service.NewEventIDs(len(keys)),
		Grace: service.Grace{GraceMS: r.graceMS, ListeningMS: listening},
	})
	return answer.Outcome, err
}

// restorePostponed finds old entries that were moved an hour ahead because their runs didn't fit into
// a command, and has them moved back.
func (r *Reconciler) restorePostponed(ctx context.Context) error {
	var postponed []string
	now := time.Now()
	span := storage.Range{From: state.Deadlines.Key(now.UnixMilli()), To: state.Deadlines.Key(now.Add(time.Hour + time.Minute).UnixMilli())}
	err := r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		return v.Scan(span, func(key string, _ []byte) bool {
			if e, _ := state.Deadlines.Parse(key); dueBefore(v, e) != 0 {
				postponed = append(postponed, strings.Clone(key))
			}
			return ctx.Err() == nil
		})
	})
	for part := range slices.Chunk(postponed, state.BatchSize) {
		if err == nil {
			_, err = r.Overrun(ctx, part)
		}
	}
	r.restored.Store(err == nil)
	return err
}

// DeleteExpiredNotes deletes expired notes about other organisations' runs.
func (r *Reconciler) DeleteExpiredNotes(ctx context.Context) (time.Duration, error) {
	answer, _, err := r.commands.overrun.Do(ctx, r.store, "", overrunArgs{})
	if len(answer.Failed) > 0 {
		err = errors.New(answer.Failed[0])
	}
	return time.Duration(answer.WaitMS) * time.Millisecond, err
}

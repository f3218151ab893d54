package reconcile

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Reviewer is the leader's task that reviews all unfinished runs when it takes over, and when a key,
// a tenant or a peering changes. Their creation takes no right away, and needs no review.
//
// A local run needs no review, because its rights are looked up when it continues. But a run that
// waits at a peer continues there without asking, and one of a revoked peering should not wait on.
type Reviewer struct {
	store    storage.Store
	commands *Commands
	runs     *service.Service
	agents   *agent.Commands
	peerings run.Peerings
	task     *leader.Task
	existing existing
	unwatch  []func()
}

// restFactor is the ratio of the pause after a review to the time for which it has read runs.
const restFactor = 4

// NewReviewer registers the task with store, which must not have been started. peerings may be nil.
func NewReviewer(
	store storage.Store, c *Commands, runs *service.Service, agents *agent.Commands, peerings run.Peerings, log *zap.Logger,
) *Reviewer {
	rv := &Reviewer{store: store, commands: c, runs: runs, agents: agents, peerings: peerings}
	rv.task = leader.Start(leader.Options{Store: store, Name: "run_review", Pass: rv.reviewAll, End: rv.existing.reset, Logger: log})

	rv.existing.changed = rv.task.Wake
	rv.existing.prefixes = tenancy.IdentityKeys()
	if peerings != nil {
		rv.existing.prefixes = append(rv.existing.prefixes, peerings.Prefix())
	}
	for _, prefix := range rv.existing.prefixes {
		rv.unwatch = append(rv.unwatch, store.Watch(prefix, &rv.existing))
	}
	return rv
}

// Close stops watching the store.
func (rv *Reviewer) Close() {
	for _, stop := range rv.unwatch {
		stop()
	}
	rv.task.Close()
}

// reviewAll is one pass of the review. It ends with a pause, because any tenant can wake it at will.
func (rv *Reviewer) reviewAll(ctx context.Context) (time.Duration, error) {
	if rv.existing.begin() {
		if err := rv.store.View(ctx, storage.Read{Consistency: storage.Stale}, rv.existing.load); err != nil {
			return 0, err
		}
	}

	began, wait, lost := time.Now(), leader.Idle, map[string]bool{}
	runs, err := rv.toReview(ctx)
	read := time.Since(began)
	for _, k := range runs {
		rv.task.Try(k.TenantID+"/"+k.RunID, func() error {
			again, err := rv.reviewRun(ctx, k, lost)
			if again {
				wait = time.Second
			}
			return err
		})
	}
	retry.Wait(ctx, nil, max(restFactor*read, min(restFactor*time.Since(began), time.Second)))
	return wait, err
}

// EndWaiting fails the waiting runs that came by a peering which is about to be revoked, while their
// origin can still learn of that. Those that it misses are ended by the review.
func (rv *Reviewer) EndWaiting(ctx context.Context, peeringID string) {
	runs, _ := rv.toReview(ctx)
	for _, k := range runs {
		var from run.Origin
		_ = rv.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
			from, _, err = inbound.OriginOf(r, k.TenantID, k.RunID)
			return err
		})
		if from.PeeringID == peeringID {
			args := reviewArgs{TenantID: k.TenantID, RunID: k.RunID, EventID: id.New(id.Event), Revoked: true}
			_, _, _ = rv.commands.review.Do(ctx, rv.store, "", args)
		}
	}
}

// toReview returns the unfinished runs that cross organisations, or have no entry in the deadline
// index: release 7bed3b09 removed that of a run with a timer for the year 1970.
func (rv *Reviewer) toReview(ctx context.Context) ([]state.Keys, error) {
	return rv.unfinished(ctx, func(st *state.State) bool { return st.Remote.Crosses() || unscheduled(st) })
}

// unfinished returns the unfinished runs that are wanted.
func (rv *Reviewer) unfinished(ctx context.Context, wanted func(*state.State) bool) (runs []state.Keys, err error) {
	err = rv.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		tenants, err := tenancy.TenantIDs(r)
		for _, tenantID := range tenants {
			open, err := state.OpenRuns(r, tenantID, math.MaxInt)
			if err != nil {
				return err
			}
			for _, runID := range open {
				st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
				if err == nil && wanted(st) {
					runs = append(runs, st.Keys)
				}
			}
		}
		return err
	})
	return runs, err
}

func unscheduled(st *state.State) bool { return st.WatchMS == 0 && st.Phase() != state.AwaitingTurn }

// reviewRun acts on a run that has lost its rights or its deadline. again is set for one that has
// lost its rights, and has to be reviewed until it has ended. lost caches that by creator.
func (rv *Reviewer) reviewRun(ctx context.Context, k state.Keys, lost map[string]bool) (again bool, err error) {
	var st *state.State
	var sent *run.Assignment
	args := reviewArgs{TenantID: k.TenantID, RunID: k.RunID, EventID: id.New(id.Event)}
	err = rv.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if st, err = state.ReadState(r, k); err == nil && rv.peerings != nil {
			if args.Restored, err = rv.findRestoration(r, st); err == nil {
				sent, err = rv.inspect(r, st, &args)
			}
		}
		return err
	})
	if again = args.Revoked || args.Restored != nil; err == nil && !again && sent != nil {
		by := &sent.Auth
		creator := fmt.Sprintln(by.TenantID, by.HomeTenantID, by.Principal.ID, by.Scopes, by.AgentIDs, by.Login, sent.StartedRemotely)
		if sent.Origin != "" { // a grant's rights also depend on the agent and the class
			creator = k.TenantID + "/" + k.RunID
		}
		if _, known := lost[creator]; !known {
			if _, err = rv.runs.Reauthorize(ctx, sent); errors.Is(err, service.ErrGrantClosed) {
				err = nil
			}
			if err == nil || fault.Is(err, fault.Forbidden) {
				lost[creator], err = err != nil, nil
			}
		}
		again = lost[creator]
	}
	if err == nil && (unscheduled(st) || args.Limit != nil || args.Restored != nil || again && st.Phase() != state.Active) {
		_, _, err = rv.commands.review.Do(ctx, rv.store, "", args)
	}
	if state.Unreadable(err) {
		err = nil
	}
	return again, err
}

// inspect compares a run with its peering, and notes the result in a. It returns the assignment of
// a run that this organisation has sent.
func (rv *Reviewer) inspect(r storage.Reader, st *state.State, a *reviewArgs) (*run.Assignment, error) {
	if st.Remote.FromPeer() {
		in, err := state.ReadInbound(r, st.Keys)
		if err != nil {
			return nil, err
		}
		g, err := state.ReadGrant(r, st.TenantID, &in.Origin)
		if err != nil {
			return nil, err
		}
		if limit, err := rv.peerings.Limit(r, &in.Origin, st.TenantID); err != nil {
			return nil, err
		} else if limit != g.Limit {
			a.Limit = &limit
		}
		if a.Revoked, err = rv.peerings.Revoked(r, in.PeeringID); err != nil || a.Revoked {
			return nil, err
		}
	}
	if !st.Remote.ToPeer() {
		return nil, nil
	}
	f, err := state.ReadForwarding(r, st.Keys)
	if err != nil || f.Phase == run.Held { // its relay looks up the rights before it sends the run
		return nil, err
	}
	if a.Revoked, err = rv.peerings.Revoked(r, f.Target().PeeringID); err != nil {
		return nil, err
	}
	sent, err := service.ReadAssignment(r, st)
	return &sent, err
}

type reviewArgs struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
	EventID  string `json:"event_id"`
	Revoked  bool   `json:"revoked"` // its peering
	// Restored is set if a restore has broken its link to another organisation.
	Restored *restoration `json:"restored,omitempty"`
	// MayRepeat is set if the run could repeat an effect that the store has lost.
	MayRepeat bool `json:"may_repeat,omitempty"`
	// Limit is that of its grant, if an old store has another one.
	Limit *int64 `json:"limit,omitempty"`
}

// evalReview ends a waiting run that came by a revoked peering. A forwarded run gets a relay, which
// ends it and informs the executor.
func evalReview(tx storage.Tx, a reviewArgs) (none struct{}, err error) {
	return none, state.Update(tx, state.KeysOf(a.TenantID, a.RunID), func(st *state.State) error {
		if g, err := st.Grant(tx); err != nil {
			return err
		} else if g != nil && a.Limit != nil {
			g.Limit = *a.Limit
			g.Save(tx)
		}
		switch {
		case st.Status.Final():
		case a.Restored != nil && st.Remote.Crosses():
			return endRestored(tx, st, a.EventID, a.Restored)
		case a.MayRepeat:
			return endRepeating(tx, st, a.EventID)
		case unscheduled(st):
			state.ScheduleCheckNow(tx, st.Keys)
		case st.Remote.ToPeer():
			return st.LeaseRelayIfWaiting(tx)
		case a.Revoked && st.Phase() != state.Active:
			return st.EndFailed(tx, a.EventID, service.ErrPeeringRevoked())
		}
		return nil
	})
}

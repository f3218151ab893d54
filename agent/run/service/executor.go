package service

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

// Executor is who works on a run: the workers of this cluster, or another organisation.
type Executor interface {
	// Cancel ends the run, or asks whoever works on it to do so.
	Cancel(tx storage.Tx, st *state.State, eventID string) error
	// Released decides what happens to an unfinished run whose lease has ended; former is the lease's session.
	Released(tx storage.Tx, st *state.State, former, eventID string) error
	// Overdue ends a run whose deadline has passed, or schedules its next check.
	Overdue(tx storage.Tx, st *state.State, eventID string, grace Grace) error
}

// Peer is what the commands need for a run that another organisation executes.
type Peer interface {
	Executor
	// Begin marks a new run as forwarded and leases its relay, preferably to session. With an
	// offer, it may offer the run in the same command.
	Begin(tx storage.Tx, st *state.State, f *run.Forwarding, session string, offer FirstOffer) error
	// Hold marks a new run that is parked as forwarded.
	Hold(tx storage.Tx, st *state.State, f *run.Forwarding) error
	// SendOutcome keeps the outcome of a call for the run's relay.
	SendOutcome(tx storage.Tx, st *state.State, c *state.CallRecord, o run.Resolution) error
}

// FirstOffer is an offer that the command which creates a run may make. Its zero value stands for none.
type FirstOffer struct {
	EventID string `json:"event_id"`
	// Redaction is nil if the request isn't redacted, and Values is nil if it has no placeholders.
	Redaction *run.Redaction     `json:"redaction,omitempty"`
	Values    *placeholder.Table `json:"values,omitempty"`
}

// Screener prepares and checks what leaves for another organisation, before a command is proposed.
type Screener interface {
	// PlanForwarding returns the forwarding of a new run that has been placed at other organisations.
	PlanForwarding(c *run.Constraints, asked *run.Placing, placed *run.Placed) *run.Forwarding
	// MayOfferAtOnce reports whether the command that creates a run may also offer it.
	MayOfferAtOnce(ctx context.Context, a *CreateArgs) bool
	// ScreenNew applies the rules to a new run that depends on nothing but its request. The result is
	// zero if the run's relay has to do that.
	ScreenNew(ctx context.Context, a *CreateArgs) FirstOffer
	// ScreenOutcome checks and redacts the outcome of a call, if another organisation executes the run.
	// The result is nil unless the outcome has got placeholders.
	ScreenOutcome(ctx context.Context, k state.Keys, needs run.Needs, r *run.Resolve) (*run.Concealed, error)
	// DryRun returns what the policy would do to a run that goes to another organisation.
	DryRun(ctx context.Context, a *CreateArgs, req *run.Request, placed *run.Placed) (*model.PolicyOutcome, error)
}

// Grace says how long the leader waits for the executor of an overdue run.
type Grace struct {
	// GraceMS is how long after its deadline a leased run is left to its worker, which should end the run itself.
	GraceMS int64 `json:"grace_ms"`
	// ListeningMS is since when this cluster has been able to hear from other organisations, in Unix
	// milliseconds. Their grace period doesn't begin before.
	ListeningMS int64 `json:"hears_ms,omitempty"`
}

// ExecutorOf returns who works on a run: peer, if that is another organisation.
func ExecutorOf(st *state.State, peer Executor) Executor {
	if st.Remote.ToPeer() {
		return peer
	}
	return workers{}
}

// workers are those of this cluster.
type workers struct{}

// Cancel ends a run that no worker has, and otherwise asks its worker to end it.
func (workers) Cancel(tx storage.Tx, st *state.State, eventID string) error {
	tasks, err := cancelTasks(tx, st)
	if err != nil && !state.Unreadable(err) {
		return err
	}
	if st.Session == "" && (!tasks || st.Phase() != state.AwaitingCalls) {
		return st.EndCanceled(tx, eventID)
	}
	if err := st.Append(tx, &event.Draft{ID: eventID, Type: event.CancelRequested, Payload: event.CancelRequestedBy(st.CancelBy)}); err != nil {
		return err
	}
	if st.Session == "" { // it ends when its tasks are canceled
		st.SetCheckTime(tx, tx.Now().Add(TaskGrace).UnixMilli())
		return nil
	}
	queue.RequestCancel(tx, st.Lease())
	return nil
}

// maxStalled is how many leases in a row may end without progress before the run is given up: each of them may have crashed its
// node.
const maxStalled = 5

// Released cancels the run if that was requested, gives it up if too many leases ended without progress, and otherwise queues it again,
// ahead of runs that came later. The freed worker is not given another run.
func (workers) Released(tx storage.Tx, st *state.State, _, eventID string) error {
	g, err := st.Grant(tx)
	switch {
	case st.CancelMS != 0:
		return st.EndCanceled(tx, eventID)
	case err == nil && g.Closed(): // it gives up its slot, and waits for another
		st.Stalled = 0
		return st.Wake(tx)
	case st.Stalled >= maxStalled:
		return st.EndFailed(tx, eventID, fault.New(fault.Internal,
			"The run failed after %d attempts that made no progress. The run may be causing a crash; check the node logs.", st.Stalled))
	}
	return st.Requeue(tx)
}

// Overdue leaves a leased run to its worker for the grace period, because the worker can say what was going on.
func (workers) Overdue(tx storage.Tx, st *state.State, eventID string, a Grace) error {
	if waits, err := awaitTasks(tx, st); waits || err != nil {
		return err
	}
	switch now := tx.Now().UnixMilli(); {
	case st.Phase() == state.AwaitingCalls && st.CancelMS != 0:
		return st.EndCanceled(tx, eventID)
	case st.Phase() == state.AwaitingCalls && now >= st.EndMS():
		took := time.Duration(st.EndMS()-st.CreatedMS) * time.Millisecond
		sources, err := st.LimitSources(tx)
		if err != nil {
			return err
		}

		failure := fault.RunTimedOut("%v timeout while waiting for a tool call; %s.", took, sources.WaitAdvice()).
			With("timeout_ms", took.Milliseconds())
		return st.EndFailed(tx, eventID, failure)
	case now < st.EndMS():
		return st.ExpireWait(tx, eventID)
	}
	grace := a.GraceMS
	if st.Remote.FromPeer() {
		in, err := state.ReadInbound(tx, st.Keys)
		if err != nil {
			return err
		}
		grace = GraceFor(grace, in.Hops)
	}
	if late := st.DeadlineMS + grace; st.Session != "" && tx.Now().UnixMilli() < late {
		st.SetCheckTime(tx, late)
		return nil
	}
	took := time.Duration(st.DeadlineMS-st.CreatedMS) * time.Millisecond
	sources, err := st.LimitSources(tx)
	if err != nil {
		return err
	}

	failure := fault.RunTimedOut("%v timeout; %s.", took, sources.TimeAdvice()).With("timeout_ms", took.Milliseconds())
	if st.Phase() == state.AwaitingSlot {
		failure.Message += " The run was held back by max_concurrent_runs or by its grant."
	}
	return st.EndFailed(tx, eventID, failure)
}

// GraceFor returns the part of the grace period that applies to a run that may cross hops more organisations. Each organisation
// waits longer than the next one on the run's path. If the next one loses contact with those behind it and ends the run, that
// result therefore arrives here in time.
func GraceFor(graceMS int64, hops int) int64 {
	return graceMS * int64(min(max(hops, 0), run.MaxHops)+1) / (run.MaxHops + 1)
}

// Vacate ends the lease of a run that its worker has left, and saves st.
func Vacate(tx storage.Tx, st *state.State, eventID string, peer Executor) error {
	former := st.Session
	_, err := st.ReleaseLease(tx)
	if err == nil && (!st.Status.Final() || st.Remote.AckPending()) {
		err = ExecutorOf(st, peer).Released(tx, st, former, eventID)
	}
	if err == nil {
		st.Save(tx)
	}
	return err
}

// handOver moves the lease of a relay to a session, or to any other if that one has ended.
func handOver(tx storage.Tx, st *state.State, sessionID string) error {
	former := st.Session
	if _, err := st.ReleaseLease(tx); err != nil {
		return err
	}
	if err := st.LeaseRelay(tx, sessionID, former); err != nil {
		return err
	}

	st.Save(tx)
	return nil
}

type releaseArgs struct {
	Leases []run.Lease `json:"leases"`
	// EventIDs has one id for each lease.
	EventIDs []string `json:"event_ids"`
	// RelayTo is the session that should get the leases, which must be those of relays.
	RelayTo string `json:"relay_to,omitempty"`
}

// evalRelease ends leases that a worker gives up. Leases that have changed hands in the meantime are skipped.
func (c *Commands) evalRelease(tx storage.Tx, a releaseArgs) (none struct{}, err error) {
	for i, l := range a.Leases {
		st, err := state.ReadState(tx, state.KeysOf(l.TenantID, l.RunID))
		if state.Unreadable(err) {
			continue
		}
		if err != nil {
			return none, err
		}
		if st.Session != l.SessionID || st.Epoch != l.Epoch || i >= len(a.EventIDs) {
			continue
		}

		if a.RelayTo != "" {
			if err := handOver(tx, st, a.RelayTo); err != nil {
				return none, err
			}
			continue
		}

		s, err := queue.GetSession(tx, l.SessionID)
		if err != nil {
			return none, err
		}
		if s != nil && s.Workers == 0 { // the node is draining: the missing progress is not the run's fault
			st.Stalled = max(st.Stalled-1, 0)
		}
		if err := Vacate(tx, st, a.EventIDs[i], c.peer); err != nil {
			return none, err
		}
	}
	_, err = state.Dispatch(tx, len(a.Leases))
	return none, err
}

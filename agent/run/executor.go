package run

import (
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// executor is who works on a run: the workers of this cluster, or a peer, which is another organisation (forwarding_peer.go).
type executor interface {
	// cancel ends the run, or asks whoever works on it to do so.
	cancel(tx storage.Tx, st *state, eventID string) error
	// released decides what happens to an unfinished run whose lease has ended; former is the lease's session.
	released(tx storage.Tx, st *state, former, eventID string) error
	// overdue ends a run whose deadline has passed, or schedules its next check.
	overdue(tx storage.Tx, st *state, eventID string, a *overrunArgs) error
	// ended ends the lease of a run that has just ended, or its wait for one.
	ended(tx storage.Tx, st *state) error
}

func (st *state) executor() executor {
	if st.Remote.out() {
		return peer{}
	}
	return workers{}
}

// workers are those of this cluster.
type workers struct{}

func (workers) cancel(tx storage.Tx, st *state, eventID string) error {
	tasks, err := st.cancelTasks(tx)
	if err != nil && !unreadable(err) {
		return err
	}
	if st.Session == "" && (!tasks || st.phase() != awaitingCalls) {
		return st.endCanceled(tx, eventID)
	}
	if err := st.append(tx, &event.Draft{ID: eventID, Type: event.CancelRequested, Payload: event.CancelRequestedBy(st.CancelBy)}); err != nil {
		return err
	}
	if st.Session == "" { // it ends when its tasks are canceled
		st.watch(tx, tx.Now().Add(TaskGrace).UnixMilli())
		return nil
	}
	queue.RequestCancel(tx, st.lease())
	return nil
}

// inCall is what whoever created a run is told if it ended in a tool call of unknown outcome.
const inCall = " It was in a tool call, which may have had its effect: check first whether it did, before you create the run again."

// maxStalled is how many leases in a row may end without progress before the run is given up: each of them may have crashed its
// node.
const maxStalled = 5

// released cancels the run if that was requested, gives it up if too many leases ended without progress, and otherwise queues it again,
// ahead of runs that came later. The freed worker is not given another run.
func (workers) released(tx storage.Tx, st *state, _, eventID string) error {
	g, err := st.grant(tx)
	switch {
	case st.CancelMS != 0:
		return st.endCanceled(tx, eventID)
	case err == nil && g.closed(): // it gives up its slot, and waits for another
		st.Stalled = 0
		return st.wake(tx)
	case st.Stalled >= maxStalled:
		return st.endFailed(tx, eventID, fault.New(fault.Internal, "The run was begun %d times and its worker was lost each time before anything was done; it may be what takes the worker down.", st.Stalled))
	}
	st.Place, err = queue.Requeue(tx, st.item())
	return err
}

// overdue leaves a leased run to its worker for the grace period, because the worker can say what was going on.
func (workers) overdue(tx storage.Tx, st *state, eventID string, a *overrunArgs) error {
	if waits, err := st.awaitTasks(tx); waits || err != nil {
		return err
	}
	switch now := tx.Now().UnixMilli(); {
	case st.phase() == awaitingCalls && st.CancelMS != 0:
		return st.endCanceled(tx, eventID)
	case st.phase() == awaitingCalls && now >= st.endMS():
		took := time.Duration(st.endMS()-st.CreatedMS) * time.Millisecond
		failure := fault.New(fault.Timeout, "The run did not end within its %v, while it waited for a call; give it more time with run_options.timeout_ms or max_wait_ms.", took).With("timeout_ms", took.Milliseconds())
		uncertain, err := st.uncertain(tx)
		if err != nil {
			return err
		}
		if uncertain {
			failure.Message += inCall
			failure = failure.Unknown()
		}
		return st.endFailed(tx, eventID, failure)
	case now < st.endMS():
		return st.expire(tx, eventID)
	}
	grace := a.GraceMS
	if st.Remote.in() {
		in, err := readInbound(tx, st.keys)
		if err != nil {
			return err
		}
		grace = graceFor(grace, in.Hops)
	}
	if late := st.DeadlineMS + grace; st.Session != "" && tx.Now().UnixMilli() < late {
		st.watch(tx, late)
		return nil
	}
	took := time.Duration(st.DeadlineMS-st.CreatedMS) * time.Millisecond
	failure := fault.New(fault.Timeout, "The run did not end within its %v; give it more time with run_options.timeout_ms.", took).With("timeout_ms", took.Milliseconds())
	if st.phase() == awaitingSlot {
		failure.Message += " It was waiting for room under max_concurrent_runs, or for its grant."
	}
	last, err := st.lastEvent(tx)
	if err != nil {
		return err
	}
	if event.Type(last.Type) == event.ToolCallRequested {
		failure.Message += inCall
		failure = failure.Unknown()
	}
	return st.endFailed(tx, eventID, failure)
}

// ended gives the freed worker the next waiting run.
func (workers) ended(tx storage.Tx, st *state) error {
	if st.Place != "" {
		if err := queue.Remove(tx, st.Place, st.Weight); err != nil {
			return err
		}
		st.Place = ""
	}
	if st.Session == "" {
		return nil
	}
	s, err := st.release(tx)
	if err == nil && s != nil {
		_, err = fill(tx, s, 1)
	}
	return err
}

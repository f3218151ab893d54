package run

import (
	"time"

	"github.com/nexixai/agentos/storage"
)

// phase says what a run waits for. It is derived from the state, and only park and resume change
// it. A run that has ended keeps the phase in which it ended.
type phase uint8

const (
	// active: the run is queued or leased.
	active phase = iota
	// awaitingTurn: an earlier run of its conversation has not ended. Its deadline moves along.
	awaitingTurn
	// awaitingSlot: its tenant or its grant has no slot for it.
	awaitingSlot
	// awaitingModel: its model is unavailable, and is called again at a certain time.
	awaitingModel
	// awaitingCalls: its calls get their outcomes from outside, here or at the peer that executes
	// it. Its deadline moves along, by at most MaxWaitMS.
	awaitingCalls
)

// wait holds the stored fields from which the phase is derived. Times are in Unix milliseconds.
// Outside of this file, only the state's encoding may use sinceMS, resumeMS and held.
type wait struct {
	sinceMS  int64 // when the run began to wait for its turn or for calls, or 0
	resumeMS int64 // when a run that waits for its model continues, or 0
	held     bool  // it waits for a slot
	// MaxWaitMS is how much the deadline may move while the run waits, and WaitedMS how much it has.
	MaxWaitMS, WaitedMS int64
	// HasWaited is set once the run was parked. Release 7bed3b09 drops it when it writes the state.
	HasWaited bool
}

func (st *state) phase() phase {
	switch {
	case st.held:
		return awaitingSlot
	case st.resumeMS != 0:
		return awaitingModel
	case st.sinceMS == 0:
		return active
	case st.StartedMS == 0 && st.ConversationID != "":
		return awaitingTurn
	}
	return awaitingCalls
}

// park begins a wait. at is the end of the wait for awaitingModel, and the present time otherwise.
func (st *state) park(reason phase, at time.Time) {
	st.HasWaited = true
	switch reason {
	case awaitingSlot:
		st.held = true
	case awaitingModel:
		st.resumeMS = at.UnixMilli()
	default:
		st.sinceMS = at.UnixMilli()
	}
}

// resume ends a wait that has taken waitedMS, and moves the deadline as far as the phase allows.
func (st *state) resume(waitedMS int64) {
	switch st.phase() {
	case awaitingTurn:
		st.MaxWaitMS += waitedMS
		fallthrough
	case awaitingCalls:
		moved := max(min(waitedMS, st.hardDeadline()-st.DeadlineMS), 0)
		st.WaitedMS, st.DeadlineMS = st.WaitedMS+moved, st.DeadlineMS+moved
	}
	st.sinceMS, st.resumeMS, st.held = 0, 0, false
}

// waitedMS returns for how long the run has been waiting for its turn or for calls.
func (st *state) waitedMS(now time.Time) int64 {
	if st.sinceMS == 0 {
		return 0
	}
	return max(now.UnixMilli()-st.sinceMS, 0)
}

// modelRetryMS returns when a run that waits for its model continues, or 0 for any other run.
func (st *state) modelRetryMS() int64 { return st.resumeMS }

// hardDeadline returns when the run ends if it waits for calls for as long as it may.
func (st *state) hardDeadline() int64 { return st.DeadlineMS + max(st.MaxWaitMS-st.WaitedMS, 0) }

// limitWait lowers hardDeadline to endMS, but not below the deadline.
func (st *state) limitWait(endMS int64) {
	st.MaxWaitMS = min(st.MaxWaitMS, st.WaitedMS+max(endMS-st.DeadlineMS, 0))
}

// endMS returns when the run ends if it stays in its phase.
func (st *state) endMS() int64 {
	if st.phase() == awaitingCalls {
		return st.hardDeadline()
	}
	return st.DeadlineMS
}

// deadline returns the deadline that the run would have if it continued now.
func (st *state) deadline(now time.Time) time.Time {
	if st.Status.Final() {
		now = timeOf(st.CompletedMS)
	}
	resumed := *st
	resumed.resume(st.waitedMS(now))
	return timeOf(resumed.DeadlineMS)
}

// wake lets a parked run continue: it is queued or leased like a new one, or waits for a slot.
func (st *state) wake(tx storage.Tx) error {
	st.resume(st.waitedMS(tx.Now()))
	admitted, err := st.acquireSlot(tx)
	switch {
	case err != nil:
	case !admitted:
		st.park(awaitingSlot, tx.Now())
	case st.Remote.out():
		err = st.leaseRelay(tx, "", "")
	default:
		err = leaseOrQueue(tx, st, st.preferredSession(tx))
	}
	if err != nil {
		return err
	}
	return st.scheduleCheck(tx)
}

// scheduleCheck puts the run into the deadline index at the next time at which it needs the leader:
// the end of its wait, of one of its calls, or of the run.
func (st *state) scheduleCheck(tx storage.Tx) error {
	next := st.endMS()
	switch st.phase() {
	case awaitingTurn: // its time begins with its turn
		st.watch(tx, 0)
		return nil
	case awaitingSlot: // the longer it has waited, the less often it asks
		const first, last = 200, 10_000
		now := tx.Now().UnixMilli()
		next = min(next, now+min(max((now-st.CreatedMS)/4, first), last))
	case awaitingModel:
		next = min(next, st.resumeMS)
	}
	if !st.Remote.out() { // otherwise the executor ends the calls
		calls, err := st.openCalls(tx)
		if err != nil {
			return err
		}
		for _, c := range calls {
			next = min(next, c.dueMS())
		}
	}
	st.watch(tx, next)
	return nil
}

package state

import (
	"math"
	"time"

	"github.com/nexixai/agentos/storage"
)

// WaitPhase says what a run waits for. It is derived from the state, and only Park and Resume change
// it. A run that has ended keeps the phase in which it ended.
type WaitPhase uint8

// The phases of a run.
const (
	// Active: the run is queued or leased.
	Active WaitPhase = iota
	// AwaitingTurn: an earlier run of its conversation has not ended. Its deadline moves along.
	AwaitingTurn
	// AwaitingSlot: its tenant or its grant has no slot for it.
	AwaitingSlot
	// AwaitingModel: its model is unavailable, and is called again at a certain time.
	AwaitingModel
	// AwaitingCalls: its calls get their outcomes from outside, here or at the peer that executes
	// it. Its deadline moves along, by at most MaxWaitMS.
	AwaitingCalls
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
	personWait
}

// Phase returns what the run waits for.
func (st *State) Phase() WaitPhase {
	switch {
	case st.held:
		return AwaitingSlot
	case st.resumeMS != 0:
		return AwaitingModel
	case st.sinceMS == 0:
		return Active
	case st.StartedMS == 0 && st.ConversationID != "":
		return AwaitingTurn
	}
	return AwaitingCalls
}

// Park begins a wait. at is the end of the wait for AwaitingModel, and the present time otherwise.
func (st *State) Park(reason WaitPhase, at time.Time) {
	st.HasWaited = true
	switch reason {
	case AwaitingSlot:
		st.held = true
	case AwaitingModel:
		st.resumeMS = at.UnixMilli()
		st.Moves.End(st.StackID)
	default:
		st.sinceMS = at.UnixMilli()
	}
}

// Resume ends a wait that has taken waitedMS, and moves the deadline as far as the phase allows.
func (st *State) Resume(waitedMS int64) {
	switch st.Phase() {
	case AwaitingTurn:
		st.MaxWaitMS += waitedMS
		fallthrough
	case AwaitingCalls:
		moved := max(min(waitedMS, st.HardDeadline()-st.DeadlineMS), 0)
		st.WaitedMS, st.DeadlineMS = st.WaitedMS+moved, st.DeadlineMS+moved
	}
	st.sinceMS, st.resumeMS, st.held = 0, 0, false
}

// CurrentWaitMS returns for how long the run has been waiting for its turn or for calls.
func (st *State) CurrentWaitMS(now time.Time) int64 {
	if st.sinceMS == 0 {
		return 0
	}
	return max(now.UnixMilli()-st.sinceMS, 0)
}

// ModelRetryMS returns when a run that waits for its model continues, or 0 for any other run.
func (st *State) ModelRetryMS() int64 { return st.resumeMS }

// HardDeadline returns when the run ends if it waits for calls for as long as it may.
func (st *State) HardDeadline() int64 { return st.DeadlineMS + max(st.MaxWaitMS-st.WaitedMS, 0) }

// LimitWait lowers HardDeadline to endMS, but not below the deadline.
func (st *State) LimitWait(endMS int64) {
	st.MaxWaitMS = min(st.MaxWaitMS, st.WaitedMS+max(endMS-st.DeadlineMS, 0))
}

// EndMS returns when the run ends if it stays in its phase.
func (st *State) EndMS() int64 {
	if st.Phase() == AwaitingCalls {
		return st.HardDeadline()
	}
	return st.DeadlineMS
}

// Deadline returns the deadline that the run would have if it continued now.
func (st *State) Deadline(now time.Time) time.Time {
	if st.Status.Final() {
		now = TimeOf(st.CompletedMS)
	}
	resumed := *st
	resumed.Resume(st.CurrentWaitMS(now))
	return TimeOf(resumed.DeadlineMS)
}

// Wake lets a parked run continue: it is queued or leased like a new one, or waits for a slot.
func (st *State) Wake(tx storage.Tx) error {
	st.setPersonWait(tx, false)
	st.Resume(st.CurrentWaitMS(tx.Now()))
	admitted, err := st.acquireSlot(tx)
	switch {
	case err != nil:
	case !admitted:
		st.Park(AwaitingSlot, tx.Now())
	case st.Remote.ToPeer():
		err = st.LeaseRelay(tx, "", "")
	default:
		err = LeaseOrQueue(tx, st, st.preferredSession(tx))
	}
	if err != nil {
		return err
	}
	return st.ScheduleCheck(tx)
}

// ScheduleCheck puts the run into the deadline index at the next time at which it needs the leader:
// the end of its wait, of one of its calls, or of the run.
func (st *State) ScheduleCheck(tx storage.Tx) error {
	if _, err := st.updatePersonWait(tx); err != nil {
		return err
	}

	next := st.EndMS()
	switch st.Phase() {
	case AwaitingTurn: // its time begins with its turn
		st.SetCheckTime(tx, 0)
		return nil
	case AwaitingSlot: // the longer it has waited, the less often it asks
		const first, last = 200, 10_000
		now := tx.Now().UnixMilli()
		next = min(next, now+min(max((now-st.CreatedMS)/4, first), last))
	case AwaitingModel:
		next = min(next, st.resumeMS)
	}
	if !st.Remote.ToPeer() { // otherwise the executor ends the calls
		calls, err := st.OpenCalls(tx)
		if err != nil {
			return err
		}
		for _, c := range calls {
			next = min(next, c.DueMS())
		}
	}
	st.SetCheckTime(tx, next)
	return nil
}

// ScheduleCheckNow has the leader check a run at once, without changing its state: whether its parent still
// waits for it, whether there is a slot for it, or why its state can't be read.
func ScheduleCheckNow(tx storage.Tx, k Keys) {
	tx.Set(DeadlineKey(tx.Now().UnixMilli(), k.TenantID, k.RunID), nil)
}

// Never is a time that is never reached, in Unix milliseconds.
const Never = int64(math.MaxInt64)

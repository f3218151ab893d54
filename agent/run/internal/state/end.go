package state

import (
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// end appends a final event and finishes the run.
func (st *State) end(tx storage.Tx, d *event.Draft) error {
	if err := st.closeUnsent(tx, d.ID); err != nil {
		return err
	}
	if err := st.SettleCharges(tx, nil); err != nil {
		return err
	}
	if err := st.AbandonAccount(tx); err != nil {
		return err
	}
	if err := st.closeCalls(tx, d.ID); err != nil {
		return err
	}
	if err := st.Append(tx, d); err != nil {
		return err
	}
	st.endedHere = true
	return st.Finish(tx)
}

// closeCalls journals that the calls which others were to give an outcome have none, because the run ends with the event that has this id. A worker
// that ends a run does it itself.
func (st *State) closeCalls(tx storage.Tx, finalID string) error {
	calls, err := st.OpenCalls(tx)
	if err != nil {
		return err
	}
	for i, c := range calls {
		if c.StepID == "" { // a call that needs an approval has not begun
			continue
		}
		took := tx.Now().Sub(c.RequestedAt).Milliseconds()
		ended := &payload.ToolCallCompleted{CallID: c.ID, ToolID: c.ToolID, Status: "error", DurationMS: took, Error: c.endedFirst()}
		first := event.Draft{ID: id.Derive(id.Event, finalID, 2*i), StepID: c.StepID, SpanID: c.SpanID}
		if err := st.appendFailedCall(tx, first, id.Derive(id.Event, finalID, 2*i+1), ended); err != nil {
			return err
		}
	}
	return nil
}

// appendFailedCall journals the end of a tool call and of its step. d has the ids of the first event, and
// stepEndID is that of the second.
func (st *State) appendFailedCall(tx storage.Tx, d event.Draft, stepEndID string, call *payload.ToolCallCompleted) (err error) {
	d.Type = event.ToolCallCompleted
	if d.Payload, err = payload.Encode(call); err != nil {
		return err
	}
	if err := st.Append(tx, &d); err != nil {
		return err
	}

	stepEnd := event.Draft{ID: stepEndID, Type: event.StepCompleted, StepID: d.StepID, SpanID: d.SpanID}
	if stepEnd.Payload, err = payload.Encode(&payload.StepCompleted{Status: "error", DurationMS: call.DurationMS}); err != nil {
		return err
	}
	return st.Append(tx, &stepEnd)
}

// EndCanceled ends the run with run.canceled. If that leaves a tool call in doubt, the run counts as one
// that has acted.
func (st *State) EndCanceled(tx storage.Tx, eventID string) error {
	if st.Effects == NoEffects {
		doubt, err := st.hasCallInDoubt(tx)
		if err != nil && !Unreadable(err) {
			return err
		}

		if doubt || err != nil { // damaged records rule nothing out
			return st.EndCanceledInDoubt(tx, eventID)
		}
	}

	return st.end(tx, &event.Draft{ID: eventID, Type: event.RunCanceled, Payload: event.Canceled(st.CancelBy)})
}

// EndFailed ends the run with run.failed. If that leaves a tool call in doubt, the error says so, and
// isn't retryable.
func (st *State) EndFailed(tx storage.Tx, eventID string, why *fault.Error) error {
	if !why.Uncertain() {
		doubt, err := st.hasCallInDoubt(tx)
		if err != nil && !Unreadable(err) {
			return err
		}

		if doubt || err != nil { // damaged records rule nothing out
			why.Message += inDoubt
			why = why.Unknown()
		}
	}

	return st.end(tx, &event.Draft{ID: eventID, Type: event.RunFailed, Payload: event.Failed(why)})
}

// Finish does everything that goes with a run's final event, which has just been appended. It removes the run's quota slot, its place in
// the queue, its lease, its deadline and its reservation.
func (st *State) Finish(tx storage.Tx) error {
	if err := st.ForfeitReservation(tx); err != nil {
		return err
	}
	if err := st.releaseUnsent(tx); err != nil { // of a worker that couldn't even plan the run
		return err
	}
	if err := st.SettleCharges(tx, nil); err != nil {
		return err
	}
	if err := st.closeAccount(tx); err != nil {
		return err
	}
	if err := st.releaseSlot(tx); err != nil {
		return err
	}
	if err := st.endCall(tx); err != nil {
		return err
	}
	if err := st.forgetCalls(tx); err != nil {
		return err
	}
	if err := st.forgetTurns(tx); err != nil {
		return err
	}
	if err := st.forgetToolSessions(tx); err != nil {
		return err
	}
	if st.hasFiles {
		if err := file.Release(tx, st.TenantID, st.RunID); err != nil {
			return err
		}
	}
	if err := st.ReleaseResults(tx); err != nil {
		return err
	}
	if st.MemoryOfRun != "" {
		if err := memory.Clear(tx, st.TenantID, st.MemoryOfRun); err != nil {
			return err
		}
	}
	st.unpin(tx)
	st.markLines(tx)
	st.SetCheckTime(tx, 0)
	if st.Remote.ReportPending() { // until its origin has reported how it ended there
		st.SetCheckTime(tx, max(st.DeadlineMS, st.CompletedMS))
	}
	endLease := st.freeWorker
	if st.Remote.ToPeer() {
		endLease = st.endRelay
	}
	if err := endLease(tx); err != nil {
		return err
	}
	return st.leaveConversation(tx)
}

// ForfeitReservation settles the reservation of a model call that will no longer be answered, as lost.
func (st *State) ForfeitReservation(tx storage.Tx) error {
	if st.Reserved == "" {
		return nil
	}
	lost := quota.Settlement{ReservationID: st.Reserved, Lost: true}
	if err := st.SettleCall(tx, lost); err != nil {
		return err
	}
	st.Reserved = ""
	return quota.Settle(tx, st.TenantID, lost)
}

// ReplacedBy returns the id of the run that has replaced st, or "".
func (st *State) ReplacedBy(r storage.Reader) (string, error) {
	if st.Status != run.Failed || !st.Remote.ToPeer() {
		return "", nil
	}
	f, err := ReadForwarding(r, st.Keys)
	if err != nil || f.Failover == nil {
		return "", err
	}
	return f.Failover.ReplacedBy, nil
}

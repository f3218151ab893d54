package run

import (
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// end appends a final event and finishes the run.
func (st *state) end(tx storage.Tx, d *event.Draft) error {
	if err := st.settleCharges(tx, nil); err != nil {
		return err
	}
	if err := st.abandonAccount(tx); err != nil {
		return err
	}
	if err := st.closeCalls(tx, d.ID); err != nil {
		return err
	}
	if err := st.append(tx, d); err != nil {
		return err
	}
	st.endedHere = true
	return st.finish(tx)
}

// closeCalls journals that the calls which others were to give an outcome have none, because the run ends with the event that has this id. A worker
// that ends a run does it itself.
func (st *state) closeCalls(tx storage.Tx, finalID string) error {
	calls, err := st.openCalls(tx)
	if err != nil {
		return err
	}
	for i, c := range calls {
		if c.StepID == "" { // a call that needs an approval has not begun
			continue
		}
		took := tx.Now().Sub(c.RequestedAt).Milliseconds()
		for j, one := range []struct {
			t    event.Type
			body any
		}{
			{event.ToolCallCompleted, &payload.ToolCallCompleted{
				CallID: c.ID, ToolID: c.ToolID, Status: "error", DurationMS: took, Error: c.endedFirst(),
			}},
			{event.StepCompleted, &payload.StepCompleted{Status: "error", DurationMS: took}},
		} {
			raw, err := payload.Encode(one.body)
			if err != nil {
				return err
			}
			if err := st.append(tx, &event.Draft{ID: id.Derive(id.Event, finalID, 2*i+j), Type: one.t, StepID: c.StepID, SpanID: c.SpanID, Payload: raw}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (st *state) endCanceled(tx storage.Tx, eventID string) error {
	return st.end(tx, &event.Draft{ID: eventID, Type: event.RunCanceled, Payload: event.Canceled(st.CancelBy)})
}

func (st *state) endFailed(tx storage.Tx, eventID string, why *fault.Error) error {
	return st.end(tx, &event.Draft{ID: eventID, Type: event.RunFailed, Payload: event.Failed(why)})
}

// finish does everything that goes with a run's final event, which has just been appended. It removes the run's quota slot, its place in
// the queue, its lease, its deadline and its reservation.
func (st *state) finish(tx storage.Tx) error {
	if err := st.forfeit(tx); err != nil {
		return err
	}
	if err := st.settleCharges(tx, nil); err != nil {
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
	if st.HasFiles {
		if err := file.Release(tx, st.tenantID, st.runID); err != nil {
			return err
		}
	}
	if st.MemoryOfRun != "" {
		if err := memory.Clear(tx, st.tenantID, st.MemoryOfRun); err != nil {
			return err
		}
	}
	st.markLines(tx)
	st.watch(tx, 0)
	if st.Remote.awaits() { // until its origin has reported how it ended there
		st.watch(tx, max(st.DeadlineMS, st.CompletedMS))
	}
	endLease := st.freeWorker
	if st.Remote.out() {
		endLease = st.endRelay
	}
	if err := endLease(tx); err != nil {
		return err
	}
	return st.leaveConversation(tx)
}

package state

import (
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// CanMove reports whether the run has a move left, and a member that hasn't tried it.
func (st *State) CanMove(r storage.Reader) (bool, error) {
	if len(st.Moves.Left) >= run.MaxMoves {
		return false, nil
	}
	return queue.HasOther(r, st.Region, append(slices.Clone(st.Moves.Left), st.StackID))
}

// BeginMove records that the run leaves the member that has its lease.
func (st *State) BeginMove(unsent []run.UnsentCall) {
	st.Moves.Begin(st.StackID, unsent)
	st.Stalled = max(st.Stalled-1, 0) // the missing progress is not the run's fault
	st.HasWaited = true               // the next worker checks the creator's rights again
}

// Requeue lets a run whose lease has ended wait for another. A run that moves takes its tenant's turn
// among the others that do, and any other goes before those that came later.
func (st *State) Requeue(tx storage.Tx) (err error) {
	if st.Moves.Moving {
		return st.enqueue(tx)
	}

	st.Place, err = queue.Requeue(tx, st.QueueItem())
	return err
}

// leaseElsewhere is LeaseOrQueue for a run that avoids members.
func (st *State) leaseElsewhere(tx storage.Tx, preferred string) error {
	s, err := queue.FreeSessionFor(tx, st.QueueItem(), preferred)
	if err != nil {
		return err
	}
	if s == nil {
		return st.enqueue(tx)
	}

	st.assign(tx, s)
	return nil
}

// closeUnsent journals that the calls for which the run was moving are not made, and releases their
// prices. finalID is the id of the event that ends the run.
func (st *State) closeUnsent(tx storage.Tx, finalID string) error {
	if err := st.releaseUnsent(tx); err != nil {
		return err
	}

	for _, c := range slices.Clone(st.Moves.Unsent) {
		ended := &payload.ToolCallCompleted{CallID: c.ID, ToolID: c.ToolID, Status: "error", Error: run.EndedUnsent()}
		first := event.Draft{ID: id.Derive(id.Event, finalID+c.ID, 0), StepID: c.StepID, SpanID: c.SpanID}
		if err := st.appendFailedCall(tx, first, id.Derive(id.Event, finalID+c.ID, 1), ended); err != nil {
			return err
		}
	}
	return nil
}

// releaseUnsent releases the prices of the unsent calls.
func (st *State) releaseUnsent(tx storage.Tx) error {
	for _, c := range st.Moves.Unsent {
		if err := st.SettleCharges(tx, map[string]bool{c.ID: false}); err != nil {
			return err
		}
	}
	return nil
}

package state

import (
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// moves is what a run remembers of the members that couldn't reach its model or one of its tools.
type moves struct {
	// left are those members.
	left []string
	// moving is set from a move until the next run.started.
	moving bool
	// Unsent are the calls for which the run is moving. The next worker appends run.started before it
	// makes them, which clears this list. No later worker can therefore take them for unsent.
	Unsent []run.UnsentCall
}

func (m *moves) hasMoved() bool { return len(m.left) > 0 }

// arrive records that a worker has begun to work on the run.
func (m *moves) arrive() {
	m.moving = false
	m.Unsent = nil
}

// forgetUnsent records the end of a call, which a worker may journal without a run.started.
func (m *moves) forgetUnsent(completed []byte) {
	m.Unsent = slices.DeleteFunc(m.Unsent, func(c run.UnsentCall) bool {
		return string(JSONMember(completed, "tool_call_id")) == `"`+c.ID+`"`
	})
}

// avoided returns the members that get the run only if there is no other. That lasts beyond a wait, so
// that the run doesn't spend its last move on the same member. Without a move left, it could be stuck
// at the only remaining one, so it avoids none.
func (m *moves) avoided() []string {
	if m.moving || len(m.left) < run.MaxMoves {
		return m.left
	}
	return nil
}

func (m *moves) appendTo(b []byte) []byte {
	b = field.Uint(b, uint64(len(m.left)))
	for _, stackID := range m.left {
		b = field.String(b, stackID)
	}

	b = field.Bool(b, m.moving)
	b = field.Uint(b, uint64(len(m.Unsent)))
	for _, c := range m.Unsent {
		for _, s := range [...]string{c.ID, c.ToolID, c.StepID, c.SpanID} {
			b = field.String(b, s)
		}
	}
	return b
}

func readMoves(in *field.Reader) (m moves) {
	const maxListed = 256 // bounds what a damaged record allocates

	for range min(in.Uint(), maxListed) {
		m.left = append(m.left, in.String())
	}

	m.moving = in.Bool()
	for range min(in.Uint(), maxListed) {
		m.Unsent = append(m.Unsent, run.UnsentCall{ID: in.String(), ToolID: in.String(), StepID: in.String(), SpanID: in.String()})
	}
	return m
}

// CanMove reports whether the run has a move left, and a member that hasn't tried it.
func (st *State) CanMove(r storage.Reader) (bool, error) {
	if len(st.left) >= run.MaxMoves || !feature.MovedRuns.Enabled(r) {
		return false, nil
	}
	return queue.HasOther(r, st.Region, append(slices.Clone(st.left), st.StackID))
}

// BeginMove records that the run leaves the member that has its lease.
func (st *State) BeginMove(unsent []run.UnsentCall) {
	st.left = append(st.left, st.StackID)
	st.moving = true
	st.Unsent = unsent

	st.Stalled = max(st.Stalled-1, 0) // the missing progress is not the run's fault
	st.HasWaited = true               // the next worker checks the creator's rights again
}

// Requeue lets a run whose lease has ended wait for another. A run that moves takes its tenant's turn
// among the others that do, and any other goes before those that came later.
func (st *State) Requeue(tx storage.Tx) (err error) {
	if st.moving {
		return st.enqueue(tx)
	}

	st.Place, err = queue.Requeue(tx, st.QueueItem())
	return err
}

// leaseElsewhere is LeaseOrQueue for a run that avoids members.
func (st *State) leaseElsewhere(tx storage.Tx, preferred string, avoid []string) error {
	hasOther, err := queue.HasOther(tx, st.Region, avoid)
	if err != nil {
		return err
	}

	var best *queue.Session
	err = queue.EachSession(tx, func(s *queue.Session) bool {
		avoided := hasOther && slices.Contains(avoid, s.StackID)
		if avoided || s.Free() == 0 || !s.InRegion(st.Region) {
			return true
		}

		if best == nil || s.Free() > best.Free() || s.ID == preferred {
			best = s
		}
		return s.ID != preferred
	})
	if err != nil {
		return err
	}

	if best == nil {
		return st.enqueue(tx)
	}
	st.assign(tx, best)
	return nil
}

// closeUnsent journals that the calls for which the run was moving are not made, and releases their
// prices. finalID is the id of the event that ends the run.
func (st *State) closeUnsent(tx storage.Tx, finalID string) error {
	if err := st.releaseUnsent(tx); err != nil {
		return err
	}

	for _, c := range slices.Clone(st.Unsent) {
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
	for _, c := range st.Unsent {
		if err := st.SettleCharges(tx, map[string]bool{c.ID: false}); err != nil {
			return err
		}
	}
	return nil
}

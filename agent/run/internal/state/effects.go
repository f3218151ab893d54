package state

import (
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/storage"
)

// Effects says whether a new run with the same request would repeat an effect.
type Effects uint8

// What is known about a run's effects.
const (
	// EffectsUnrecorded is for runs that were stored without their effects. Only the journal can tell.
	EffectsUnrecorded Effects = iota
	// NoEffects: all calls so far were repeatable, or haven't reached their tools.
	NoEffects
	// Acted: a call that isn't repeatable has reached its tool, in the run, below it, or in a run that
	// it resumes.
	Acted
)

// actedMember is the member of tool.call.completed, and of a final event for a peer, that reports an effect.
const actedMember = "acted"

// SaysActed reports whether an event reports an effect.
func SaysActed(t event.Type, body []byte) bool {
	return (t == event.ToolCallCompleted || t.Final()) && string(JSONMember(body, actedMember)) == "true"
}

// NoteEffect marks the run and the runs above it if an event of its journal reports an effect.
func (st *State) NoteEffect(tx storage.Tx, t event.Type, body []byte) error {
	if st.Effects != NoEffects || !SaysActed(t, body) {
		return nil
	}
	return st.markActed(tx)
}

// EndCanceledInDoubt is EndCanceled for a run whose journal may lack calls that were made. A canceled run
// has no error that could say so, and therefore counts as one that has acted.
func (st *State) EndCanceledInDoubt(tx storage.Tx, eventID string) error {
	if st.Effects == NoEffects {
		if err := st.markActed(tx); err != nil {
			return err
		}
	}
	return st.EndCanceled(tx, eventID)
}

func (st *State) markActed(tx storage.Tx) error {
	st.Effects = Acted

	for parentID := st.ParentID; parentID != ""; {
		parent, err := ReadState(tx, KeysOf(st.TenantID, parentID))
		if Unreadable(err) {
			return nil
		}
		if err != nil || parent.Effects != NoEffects {
			return err
		}

		parent.Effects = Acted
		parent.Save(tx)
		parentID = parent.ParentID
	}
	return nil
}

// withEffects completes the final event of a run that has acted. Its error doesn't advise to retry, and
// its origin learns of the effect, also if it gets no journal of the runs below.
func (st *State) withEffects(d *event.Draft) (*event.Draft, error) {
	if st.Effects != Acted || !d.Type.Final() {
		return d, nil
	}
	final := *d

	if d.Type == event.RunFailed {
		var err error
		if final.Payload, err = event.FailedAfterEffect(d.Payload); err != nil {
			return nil, err
		}
	}

	if st.Remote.FromPeer() {
		final.Payload = slices.Concat(final.Payload[:len(final.Payload)-1], []byte(`,"`+actedMember+`":true}`))
	}
	return &final, nil
}

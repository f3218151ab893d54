package outbound

import (
	"cmp"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/partnerturn"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// turnAt returns the place of a run in its conversation as its present target may know it: by the ids
// of runs that were sent there. It returns nil for a run without a conversation.
func turnAt(r storage.Reader, st *state.State, target *run.Target) (*run.TurnOf, error) {
	passedOn, err := partnerturn.Read(r, st)
	if err != nil || passedOn == nil && st.ConversationID == "" {
		return nil, err
	}
	turn := new(run.TurnOf)
	for i, runID := 0, cmp.Or(st.ResumeOf, st.Previous); i < run.MaxEarlierTurns; i++ {
		if passedOn != nil && i < len(passedOn.Earlier) {
			runID = passedOn.Earlier[i]
		}
		if runID == "" {
			break
		}
		before, had, err := turnWentTo(r, state.KeysOf(st.TenantID, runID), target)
		if err != nil && !state.Unreadable(err) {
			return nil, err
		}
		// A context that has missed an answered turn is of no use: without one, the agent gets the history.
		if had = had && before.AgentID == st.AgentID; err != nil || !had && before.Status == run.Completed {
			break
		}
		if had {
			turn.Earlier = append(turn.Earlier, runID)
		}
		runID = cmp.Or(before.ResumeOf, before.Previous)
	}
	return turn, nil
}

// turnWentTo reads a run's state, and reports whether the target's organisation has taken the run.
func turnWentTo(r storage.Reader, k state.Keys, target *run.Target) (_ *state.State, taken bool, err error) {
	st, err := state.ReadState(r, k)
	if err != nil || !st.Remote.ToPeer() {
		return st, false, err
	}
	f, err := state.ReadForwarding(r, k)
	return st, err == nil && f.Phase == run.Accepted && f.Target().PeeringID == target.PeeringID, err
}

// sourceAtPeer returns the first source of a resumed run that its executor may have taken, or "". The
// executor knows which of the later ones have arrived.
func sourceAtPeer(r storage.Reader, st *state.State) (string, error) {
	sources, err := st.Sources(r)
	for _, source := range sources {
		f, err := state.ReadForwarding(r, source.Keys)
		if err != nil {
			return "", err
		}
		if f.Phase != run.Held {
			return source.RunID, nil
		}
	}
	return "", err
}

package state

import (
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// followTurn makes a forwarded run that has waited for its turn prefer the executor of the turn before it,
// if its route keeps conversations in place. That turn may have moved since the run was placed.
func (st *State) followTurn(tx storage.Tx, previous *State) error {
	if !st.Remote.ToPeer() || previous.Status != run.Completed || previous.AgentID != st.AgentID {
		return nil
	}

	f, err := ReadForwarding(tx, st.Keys)
	peeringID := ""
	if err == nil {
		peeringID, err = previous.Executor(tx)
	}
	if Unreadable(err) { // the conversation has to go on all the same
		return nil
	}
	if err != nil || !f.Prefer(peeringID) {
		return err
	}
	return st.SaveForwarding(tx, f)
}

// Executor returns the peering of the run's target, or "" if the run isn't forwarded.
func (st *State) Executor(r storage.Reader) (peeringID string, err error) {
	if !st.Remote.ToPeer() {
		return "", nil
	}

	f, err := ReadForwarding(r, st.Keys)
	if err != nil {
		return "", err
	}
	return f.Target().PeeringID, nil
}

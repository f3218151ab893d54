package state

import (
	"cmp"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// Blame returns how the failures of a run are judged. f is nil unless the run is forwarded.
func (st *State) Blame(f *run.Forwarding) run.Blame {
	if f == nil {
		return run.Blame{Local: true}
	}

	inherited := st.ParentID != "" || st.Remote.FromPeer()
	chosen := f.Given&run.GivenTimeout != 0 || inherited
	early := st.Status.Final() && st.CompletedMS < st.DeadlineMS-time.Second.Milliseconds() // at the executor's own limit
	executorsLimit := !chosen || early

	return run.Blame{Timeout: executorsLimit && st.Phase() != AwaitingCalls}
}

// LastExecutor returns who has executed the last completed one of an agent's turns, from runID back: a
// peering's id, or "" for the tenant itself. Without such a turn it returns who has an unfinished one,
// or else nil.
func LastExecutor(r storage.Reader, tenantID, agentID, runID string) (peeringID *string, err error) {
	for i := 0; i < run.MaxEarlierTurns && runID != ""; i++ {
		st, executor, err := readExecutor(r, KeysOf(tenantID, runID))
		if Unreadable(err) {
			break
		}
		if err != nil {
			return nil, err
		}

		switch {
		case st.AgentID != agentID:
		case st.Status == run.Completed:
			return &executor, nil
		case !st.Status.Final():
			peeringID = &executor
		}

		if runID, err = st.previousTurn(r); err != nil {
			return nil, err
		}
	}
	return peeringID, nil
}

func readExecutor(r storage.Reader, k Keys) (st *State, peeringID string, err error) {
	if st, err = ReadState(r, k); err != nil || !st.Remote.ToPeer() {
		return st, "", err
	}

	f, err := ReadForwarding(r, k)
	if err != nil {
		return nil, "", err
	}
	return st, f.Target().PeeringID, nil
}

// previousTurn returns the run before this one in its conversation or in a partner's, or "".
func (st *State) previousTurn(r storage.Reader) (string, error) {
	turn, err := st.ReadPartnerTurn(r)
	if err != nil && !Unreadable(err) {
		return "", err
	}

	if turn != nil && len(turn.Earlier) > 0 {
		return turn.Earlier[0], nil
	}
	return cmp.Or(st.ResumeOf, st.Previous), nil
}

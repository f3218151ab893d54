package query

import (
	"cmp"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// LastExecutor returns who has executed the last completed one of an agent's turns, from runID back: a
// peering's id, or "" for the tenant itself. Without such a turn it returns who has an unfinished one,
// or else nil.
func LastExecutor(r storage.Reader, tenantID, agentID, runID string) (peeringID *string, err error) {
	for i := 0; i < run.MaxEarlierTurns && runID != ""; i++ {
		executor := ""
		st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
		if err == nil {
			executor, err = st.Executor(r)
		}
		if state.Unreadable(err) {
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

		if runID, err = previousTurn(r, st); err != nil {
			return nil, err
		}
	}
	return peeringID, nil
}

// previousTurn returns the run before this one in its conversation or in a partner's, or "".
func previousTurn(r storage.Reader, st *state.State) (string, error) {
	turn, err := st.ReadPartnerTurn(r)
	if err != nil && !state.Unreadable(err) {
		return "", err
	}

	if turn != nil && len(turn.Earlier) > 0 {
		return turn.Earlier[0], nil
	}
	return cmp.Or(st.ResumeOf, st.Previous), nil
}

package state

import (
	"cmp"
	"math"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// Blame returns how the failures of a run are judged. f is nil unless the run is forwarded.
func (st *State) Blame(f *run.Forwarding) run.Blame {
	if f == nil {
		return run.Blame{Local: true}
	}

	if st.Phase() == AwaitingCalls {
		return run.Blame{}
	}

	inherited := st.ParentID != "" || st.Remote.FromPeer()
	if f.Given&run.GivenTimeout == 0 && !inherited {
		return run.Blame{TimeoutBelowMS: math.MaxInt64}
	}

	// The executor has a limit of its own if the run has ended early by both its clock and its duration.
	margin := time.Second.Milliseconds()
	if st.CompletedMS >= st.DeadlineMS-margin {
		return run.Blame{}
	}
	return run.Blame{TimeoutBelowMS: st.DeadlineMS - st.CreatedMS - st.WaitedMS - margin}
}

// LastExecutor returns who has executed the last completed one of an agent's turns, from runID back: a
// peering's id, or "" for the tenant itself. Without such a turn it returns who has an unfinished one,
// or else nil.
func LastExecutor(r storage.Reader, tenantID, agentID, runID string) (peeringID *string, err error) {
	for i := 0; i < run.MaxEarlierTurns && runID != ""; i++ {
		executor := ""
		st, err := ReadState(r, KeysOf(tenantID, runID))
		if err == nil {
			executor, err = st.executor(r)
		}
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

// followTurn makes a forwarded run that has waited for its turn prefer the executor of the turn before it,
// if its route keeps conversations in place. That turn may have moved since the run was placed.
func (st *State) followTurn(tx storage.Tx, previous *State) error {
	if !st.Remote.ToPeer() || previous.Status != run.Completed || previous.AgentID != st.AgentID {
		return nil
	}

	f, err := ReadForwarding(tx, st.Keys)
	peeringID := ""
	if err == nil {
		peeringID, err = previous.executor(tx)
	}
	if Unreadable(err) { // the conversation has to go on all the same
		return nil
	}
	if err != nil || !f.Prefer(peeringID) {
		return err
	}
	return st.SaveForwarding(tx, f)
}

// executor returns the peering of the run's target, or "" if the run isn't forwarded.
func (st *State) executor(r storage.Reader) (peeringID string, err error) {
	if !st.Remote.ToPeer() {
		return "", nil
	}

	f, err := ReadForwarding(r, st.Keys)
	if err != nil {
		return "", err
	}
	return f.Target().PeeringID, nil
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

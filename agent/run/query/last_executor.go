package query

import (
	"cmp"
	"math"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/partnerturn"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// LastExecutor returns who has executed the last completed one of an agent's turns, from runID back: a
// peering's id, or "" for the tenant itself. Without such a turn it returns who has an unfinished one,
// or else nil. failed says that this executor is a peer, and has failed a turn since it last completed one.
func LastExecutor(r storage.Reader, tenantID, agentID, runID string) (peeringID *string, failed bool, err error) {
	var failedAt []string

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
			return nil, false, err
		}

		switch {
		case st.AgentID != agentID:
		case st.Status == run.Completed:
			return &executor, slices.Contains(failedAt, executor), nil
		case !st.Status.Final():
			peeringID = &executor
		case failedAtPeer(r, st):
			failedAt = append(failedAt, executor)
		}

		if runID, err = previousTurn(r, st); err != nil {
			return nil, false, err
		}
	}
	return peeringID, peeringID != nil && slices.Contains(failedAt, *peeringID), nil
}

// failedAtPeer reports whether a peer has failed a run, or has let it time out. A run that can't be read
// says nothing about its peer.
func failedAtPeer(r storage.Reader, st *state.State) bool {
	if st.Status != run.Failed || !st.Remote.ToPeer() {
		return false
	}

	f, err := state.ReadForwarding(r, st.Keys)
	if err != nil {
		return false
	}
	if f.Phase == run.Held { // the peer may have refused it until its time was over
		kept, err := keptByOrigin(r, st, f)
		return !kept && err == nil
	}

	var blame run.Blame
	if st.Phase() != state.AwaitingCalls {
		blame.TimeoutBelowMS = math.MaxInt64
	}

	failed := false
	err = st.ReadEvents(r, st.Sequence, st.Sequence, func(v *event.View) error {
		failed = blame.OnExecutor(event.Type(v.Type), v.Payload)
		return nil
	})
	return failed && err == nil
}

// previousTurn returns the run before this one in its conversation or in a partner's, or "".
func previousTurn(r storage.Reader, st *state.State) (string, error) {
	turn, err := partnerturn.Read(r, st)
	if err != nil && !state.Unreadable(err) {
		return "", err
	}

	if turn != nil && len(turn.Earlier) > 0 {
		return turn.Earlier[0], nil
	}
	return cmp.Or(st.ResumeOf, st.Previous), nil
}

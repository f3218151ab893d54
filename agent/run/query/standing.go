package query

import (
	"context"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// ReadStanding returns what a run, and its events after a sequence number, say about the target that has it.
// It reads this node's copy of the store. The error is fault.NotFound if there is no such run.
func (s *Service) ReadStanding(ctx context.Context, tenantID, runID string, after uint64) (standing run.Standing, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
		if err != nil {
			return err
		}

		standing, err = readStanding(r, st, after)
		return err
	})
	return standing, err
}

func readStanding(r storage.Reader, st *state.State, after uint64) (standing run.Standing, err error) {
	standing = run.Standing{Status: st.Status, Sequence: st.Sequence}

	var f *run.Forwarding
	if st.Remote.ToPeer() {
		if f, err = state.ReadForwarding(r, st.Keys); err != nil || f.Phase == run.Held { // no target has it
			return standing, err
		}

		standing.PeeringID = f.Target().PeeringID
		if f.Failover != nil {
			standing.ReplacedBy = f.Failover.ReplacedBy
		}
	}

	if !st.Status.Final() {
		if standing.Working, err = isWorking(r, st); err != nil {
			return standing, err
		}
	}

	if after >= st.Sequence {
		return standing, nil
	}

	blame := st.Blame(f)
	err = st.ReadEvents(r, after+1, st.Sequence, func(v *event.View) error {
		standing.Failed = standing.Failed || blame.OnExecutor(event.Type(v.Type), v.Payload)
		return nil
	})
	return standing, err
}

// isWorking reports whether an unfinished run waits for nothing but its executor's work.
func isWorking(r storage.Reader, st *state.State) (bool, error) {
	switch st.Phase() {
	case state.Active, state.AwaitingModel:
		return true, nil
	case state.AwaitingTurn, state.AwaitingSlot:
		return false, nil
	}

	calls, err := st.WaitingCalls(r)
	if err != nil {
		return false, err
	}

	for _, c := range calls {
		if c.Needs != run.NeedsResult && c.Needs != run.NeedsRun {
			return false, nil
		}
		if c.ChildRunID == "" || st.Remote.ToPeer() { // an executor lists the calls of its children itself
			continue
		}

		child, err := state.ReadState(r, state.KeysOf(st.TenantID, c.ChildRunID))
		if err != nil || child.Status.Final() {
			continue
		}
		if working, err := isWorking(r, child); !working {
			return false, err
		}
	}
	return true, nil
}

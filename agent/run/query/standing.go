package query

import (
	"bytes"
	"context"
	"math"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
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

	blame := BlameOf(st, f)
	err = st.ReadEvents(r, after+1, st.Sequence, func(v *event.View) error {
		standing.Failed = standing.Failed || blame.OnExecutor(event.Type(v.Type), v.Payload)
		return nil
	})
	return standing, err
}

// BlameOf returns how the failures of a run are judged. f is nil unless the run is forwarded.
func BlameOf(st *state.State, f *run.Forwarding) run.Blame {
	if f == nil {
		return run.Blame{Local: true}
	}

	if st.Phase() == state.AwaitingCalls {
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

// isWorking reports whether an unfinished run waits for nothing but its executor's work.
func isWorking(r storage.Reader, st *state.State) (bool, error) {
	switch st.Phase() {
	case state.Active, state.AwaitingModel:
		if st.Remote.ToPeer() {
			return true, nil
		}

		limited, err := awaitsOwnLimit(r, st)
		return !limited, err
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

// awaitsOwnLimit reports whether a budget or a quota of its tenant keeps back the next call of a run that
// is executed here. A short wait for a budget isn't recorded, unlike the other waits of a worker
// between two steps.
func awaitsOwnLimit(r storage.Reader, st *state.State) (bool, error) {
	refused := false
	openSteps := make(map[string]bool)

	first := max(st.Sequence, recentEvents) - recentEvents + 1
	err := st.ReadEvents(r, first, st.Sequence, func(v *event.View) error {
		switch event.Type(v.Type) {
		case event.StepStarted:
			openSteps[string(v.StepID)] = true
		case event.StepCompleted:
			delete(openSteps, string(v.StepID))
		case event.ModelRequested:
			openSteps[string(v.StepID)] = true // a step with many retries may have started earlier
			refused = false
		case event.ModelCompleted:
			mayBeLimited := bytes.Contains(v.Payload, []byte(fault.RateLimited)) // most are long answers
			refused = mayBeLimited && history.DecodePayload[payload.ModelCompleted](v).Error.OfHostsLimit()
		}
		return nil
	})

	hasWorker := st.Phase() == state.Active && st.Session != ""
	betweenSteps := hasWorker && len(openSteps) == 0
	if err != nil || refused || !betweenSteps {
		return refused, err
	}

	waiting, err := readWaitsFor(r, st, new(run.Placement))
	return waiting == nil || waiting.For == run.ForQuota, err
}

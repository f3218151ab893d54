package inbound

import (
	"cmp"
	"context"
	"fmt"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// LiftCalls appends another run.waiting to a parked run of a peer if the open calls below it have
// changed. A run that isn't parked reports them when it parks.
func LiftCalls(tx storage.Tx, st *state.State, eventID string) error {
	if !st.Remote.MayWait() || st.Remote.ToPeer() || !st.HasChildren || st.Phase() != state.AwaitingCalls {
		return nil
	}
	in, err := state.ReadInbound(tx, st.Keys)
	if err != nil {
		return err
	}
	if _, digest, err := st.OpenDescendantCalls(tx, in); err != nil || digest == in.Lifted {
		return err
	}
	own, err := st.OpenCalls(tx)
	if err != nil || len(own) == 0 {
		return err
	}
	var w payload.RunWaiting
	for _, c := range own { // the origin has their inputs from the event that parked the run
		w.Calls = append(w.Calls, payload.WaitingCall{
			CallID: c.ID, ToolID: c.ToolID, Needs: string(c.Needs), Until: c.Until, ChildRunID: c.ChildRunID,
			SeparateApprover: c.SeparateApprover,
		})
	}
	body, err := payload.Encode(&w)
	if err != nil {
		return fmt.Errorf("run: failed to encode run.waiting event: %w", err)
	}
	return st.Append(tx, &event.Draft{ID: id.Derive(id.Event, eventID, -1), Type: event.RunWaiting, Payload: body})
}

// Lifted identifies the call below a peer's run that a lifted call stands for.
type Lifted struct {
	RunID, CallID string

	shown run.Call // the fields that replace those of the call below
}

// FindLifted returns the call that callID stands for, or nil if callID is a call of the run itself
// or the run has ended. The error is fault.NotFound if there is no such call.
func (s *Service) FindLifted(ctx context.Context, tenantID, runID, callID string) (found *Lifted, err error) {
	if !id.Valid(runID) || !id.Valid(callID) {
		return nil, state.ErrNoCall()
	}
	err = storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
		if err != nil || st.Status.Final() {
			return err
		}
		if _, err := st.ReadCall(r, callID); !fault.Is(err, fault.NotFound) {
			return err
		}
		in, err := state.ReadInbound(r, st.Keys)
		if err != nil {
			return err
		}
		calls, err := st.DescendantCalls(r, in)
		for _, c := range calls {
			if c.Alias() == callID {
				found = &Lifted{RunID: c.RunID, CallID: c.ID, shown: run.Call{ID: callID, RunID: runID, AgentID: st.AgentID}}
				return nil
			}
		}
		return cmp.Or(err, state.ErrNoCall())
	})
	return found, err
}

// Show returns the call below as the origin knows it, without the names of the runs and agents here.
func (l *Lifted) Show(c *run.Call) run.Call {
	shown := l.shown
	shown.ToolID, shown.Needs, shown.Input, shown.RequestedAt, shown.Resolved = c.ToolID, c.Needs, c.Input, c.RequestedAt, c.Resolved
	if c.Needs == run.NeedsAnswer {
		shown.ToolID = agent.Ask
	}
	return shown
}

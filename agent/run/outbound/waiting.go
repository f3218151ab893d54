package outbound

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// A run that another organisation executes may wait there for calls. Its journal here then says so, and its relay lets go of it: nothing is held
// for the run. It is leased again when the executor tells that the journal has gone on, when something has to be sent there, and now and then
// to look by itself.

// agreeToWait leaves the runs of f waiting only where both sides support it. One that has come from
// another organisation waits beyond this one only if every organisation on its path relays waits.
func agreeToWait(f *run.Forwarding, multiHop bool) {
	if !f.MayWait() {
		return
	}
	for i := range f.Targets {
		t := &f.Targets[i]
		relayed := multiHop && t.MultiHop
		if len(f.Via) > 0 && !relayed {
			t.Waiting = false
		}
	}
}

// remoteWait returns what a run waits for according to its executor.
func remoteWait(body []byte) (*payload.RunWaiting, error) {
	var w payload.RunWaiting
	if err := json.Unmarshal(body, &w); err != nil {
		return nil, err
	}
	if len(w.Calls) == 0 || len(w.Calls) > state.MaxWaitingCalls {
		return nil, fmt.Errorf("a waiting run must have 1 to %d pending tool calls", state.MaxWaitingCalls)
	}
	for i := range w.Calls {
		switch c := &w.Calls[i]; {
		case !id.Valid(c.CallID):
			return nil, fmt.Errorf("calls[%d].tool_call_id must be a valid id", i)
		case !id.ValidTool(c.ToolID):
			return nil, fmt.Errorf("calls[%d].tool_id must be \"tool.\" followed by a name", i)
		case !id.Valid(c.Needs):
			return nil, fmt.Errorf("calls[%d].needs must be a name, such as \"approval\"", i)
		}
	}
	return &w, nil
}

// followWait applies what an executor's event says about the calls that a run waits for there. The time that the run has waited is the difference
// of two times of the executor's clock, so both sides arrive at the same deadline. f is saved.
func followWait(tx storage.Tx, st *state.State, f *run.Forwarding, t event.Type, body []byte, at time.Time) error {
	switch {
	case !f.Target().Waiting:
		return nil
	case t == event.RunWaiting:
		return beginWait(tx, st, f, body, at)
	case t == event.ToolCallDecided || t == event.ToolCallAnswered || t == event.ToolCallCompleted:
		goesOn, err := followCall(tx, st, t, body, at)
		if err != nil {
			return err
		}
		if !goesOn {
			return st.FollowPersonWait(tx)
		}
	case t != event.RunStarted:
		return nil
	}
	if st.Phase() != state.AwaitingCalls {
		return nil
	}
	st.Resume(at.UnixMilli() - f.WaitingSinceMS)
	if err := st.RetakeSlot(tx); err != nil {
		return err
	}
	return st.ScheduleCheck(tx)
}

func beginWait(tx storage.Tx, st *state.State, f *run.Forwarding, body []byte, at time.Time) error {
	w, err := remoteWait(body)
	if err != nil {
		return err
	}
	calls := w.Calls
	former, err := st.ReadCalls(tx)
	if err != nil {
		return err
	}
	for _, c := range former {
		if !slices.ContainsFunc(calls, func(w payload.WaitingCall) bool { return w.CallID == c.ID }) {
			if err := dropRemoteCall(tx, st, c); err != nil {
				return err
			}
		}
	}
	for i := range calls {
		if err := keepRemoteCall(tx, st, f, &calls[i]); err != nil {
			return err
		}
	}
	if st.HasCalls = true; st.Phase() != state.AwaitingCalls { // otherwise only the calls have changed
		f.WaitingSinceMS = at.UnixMilli()
		st.Park(state.AwaitingCalls, tx.Now())
	}
	if err := st.FollowPersonWait(tx); err != nil {
		return err
	}
	if w.Deadline != nil {
		f.ExecutorDeadlineMS = w.Deadline.UnixMilli()
		if f.Given&(run.GivenWait|run.GivenTimeout) == 0 { // or it would outlive a lost executor by 30 days; see MaxWaitMS
			st.MaxWaitMS = max(st.MaxWaitMS, agent.MaxWaitMS) // this wait may be allowed to take longer than the last one
			st.LimitWait(tx.Now().UnixMilli() + f.ExecutorDeadlineMS - at.UnixMilli())
		}
	}
	return st.SaveForwarding(tx, f)
}

// keepRemoteCall stores a call that a run waits for at another organisation.
func keepRemoteCall(tx storage.Tx, st *state.State, f *run.Forwarding, w *payload.WaitingCall) error {
	former, err := st.ReadCall(tx, w.CallID)
	switch {
	case err == nil && former.Needs == run.Needs(w.Needs) && !former.Journaled:
		return nil // it has waited before
	case err != nil && !fault.Is(err, fault.NotFound):
		return err
	}
	c := state.CallRecord{Call: run.Call{
		ID: w.CallID, ToolID: w.ToolID, Needs: run.Needs(w.Needs), RunID: st.RunID, AgentID: st.AgentID, Input: json.RawMessage("{}"), RequestedAt: tx.Now(), Until: w.Until,
		SeparateApprover: w.SeparateApprover,
	}}
	if id.Valid(w.ParentCallID) {
		c.ParentCallID = w.ParentCallID
	}
	if c.Needs == run.NeedsAnswer {
		if c.Elsewhere, err = st.AnsweredAt(tx); err != nil {
			return err
		}
	}
	if c.Needs != run.NeedsAnswer && (c.Needs != run.NeedsApproval || !f.MayApprove()) {
		c.Elsewhere = executorName(f)
	} else if len(w.Input) > 0 {
		c.Input = w.Input
	} else if c.Input, err = history.CallArguments(tx, st, c.ID); err != nil {
		return err
	}
	return st.SaveCall(tx, &c)
}

// followCall records that a call at the executor has its outcome, and reports whether the run goes on with it: a call can start or go on, or
// nothing is missing any more.
func followCall(tx storage.Tx, st *state.State, t event.Type, body []byte, at time.Time) (goesOn bool, err error) {
	if !st.HasCalls {
		return false, nil
	}
	var o struct {
		CallID   string       `json:"tool_call_id"`
		Decision string       `json:"decision"`
		By       payload.Text `json:"by"`

		Input json.RawMessage `json:"input"`
	}
	if json.Unmarshal(body, &o) != nil { // it says nothing about a call that waits
		return false, nil
	}
	calls, err := st.ReadCalls(tx)
	if err == nil && t == event.ToolCallCompleted {
		calls, err = dropLifted(tx, st, calls, o.CallID)
	}
	if err != nil {
		return false, err
	}
	open := 0
	for _, c := range calls {
		switch {
		case c.ID == o.CallID && !c.Journaled:
			if c.Journaled = true; c.Resolved == nil || !strings.HasPrefix(string(o.By), c.Resolved.By+"@") { // somebody else was first
				c.Resolved = &run.Resolution{By: string(o.By), At: at.UTC(), Decision: o.Decision, Input: o.Input}
			}
			if err := st.ArchiveCall(tx, c); err != nil {
				return false, err
			}
		case !c.Journaled:
			open++
		}
	}
	return open == 0 || o.Decision == run.Approve || t == event.ToolCallAnswered, nil
}

// Pauses between two looks at a run that waits at another organisation, in milliseconds.
const (
	lookSoon = 15_000
	lookLate = 300_000
)

// nextLook returns when to look by itself whether a run has gone on that waits at another organisation, in Unix milliseconds: the longer it has
// waited, the later, but not long after the end of its time.
func nextLook(tx storage.Tx, st *state.State) int64 {
	now := tx.Now().UnixMilli()
	return max(min(now+st.CurrentWaitMS(tx.Now())/4, now+lookLate, st.HardDeadline()), now+lookSoon)
}

type letGoArgs struct {
	run.Lease
	After uint64 `json:"after"`
}

// evalLetGo ends the relay of a run that only waits at its executor, and reports whether it has. The relay stays if there is something to send, or
// if the executor has told of events that the journal here doesn't have yet.
func evalLetGo(tx storage.Tx, a letGoArgs) (gone bool, err error) {
	err = updateRelayed(tx, a.Lease, func(st *state.State, f *run.Forwarding) error {
		if st.Phase() != state.AwaitingCalls || st.Sequence != a.After || f.Announced > a.After || st.CancelMS != 0 || f.LineMS != 0 {
			return nil
		}
		if unsent, err := unsentOutcomes(tx, st); err != nil {
			return err
		} else if len(unsent) > 0 {
			return st.AcquireSlotToSend(tx)
		}
		if err := st.YieldRemoteSlot(tx); err != nil {
			return err
		}
		gone = true
		if tx.Now().UnixMilli() < st.HardDeadline() { // afterwards, the end of the grace period comes first
			st.SetCheckTime(tx, nextLook(tx, st))
		}
		_, err := st.ReleaseLease(tx)
		return err
	})
	return gone, err
}

// LetGo ends the relay of a run that waits at its executor and whose journal ends after after, unless there is something left to do for it.
func (s *Service) LetGo(ctx context.Context, l run.Lease, after uint64) (gone bool, err error) {
	gone, _, err = s.commands.letGo.Do(ctx, s.store, "", letGoArgs{Lease: l, After: after})
	return gone, err
}

// Notify leases the relays of runs again that have gone on at their executor, as the peering's other side says. It must be part of a command
// that has authenticated the sender. Runs that this organisation doesn't execute are passed over. It returns how many runs it has found.
func (c *Commands) Notify(tx storage.Tx, peeringID string, news []run.News) (found int, err error) {
	for i := range news {
		n := &news[i]
		st, err := state.ReadState(tx, state.KeysOf(n.TenantID, n.RunID))
		if state.Unreadable(err) || err == nil && (!st.Remote.ToPeer() || st.Status.Final()) {
			continue
		}
		if err != nil {
			return found, err
		}
		f, err := state.ReadForwarding(tx, st.Keys)
		if err != nil {
			return found, err
		}
		if f.Phase == run.Held || f.Target().PeeringID != peeringID || !f.Target().Waiting {
			continue
		}
		found++
		if n.Sequence <= st.Sequence {
			continue
		}
		f.Announced = n.Sequence
		if err := st.SaveForwarding(tx, f); err != nil {
			return found, err
		}
		if err := st.LeaseRelayIfWaiting(tx); err != nil {
			return found, err
		}
		st.Save(tx)
	}
	return found, nil
}

// Deadline returns the deadline of a forwarded run as the cluster's leader has it: this node's copy of the store may not know yet that the run has
// waited.
func (s *Service) Deadline(ctx context.Context, l run.Lease) (at time.Time, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, state.KeysOf(l.TenantID, l.RunID))
		if err == nil {
			at = state.TimeOf(st.DeadlineMS)
		}
		return err
	})
	return at, err
}

// dropLifted forgets the lifted calls below a call at the executor that has ended, and returns the others.
func dropLifted(tx storage.Tx, st *state.State, calls []*state.CallRecord, endedCallID string) (rest []*state.CallRecord, err error) {
	for _, c := range calls {
		if c.ParentCallID == "" || c.ParentCallID != endedCallID {
			rest = append(rest, c)
		} else if err := dropRemoteCall(tx, st, c); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// dropRemoteCall forgets a call that the executor no longer waits for. One that was given its
// outcome here is archived, so that the outcome can be repeated.
func dropRemoteCall(tx storage.Tx, st *state.State, c *state.CallRecord) error {
	if c.Resolved != nil {
		c.Journaled = true
		return st.ArchiveCall(tx, c)
	}
	tx.Delete(st.CallKey(c.ID))
	tx.Delete(c.ListKey(st.TenantID))
	return nil
}

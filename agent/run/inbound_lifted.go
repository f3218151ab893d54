package run

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// The origin of a peer's run sees only that run's journal. So the questions and approvals of the
// runs below it are lifted into its run.waiting events, under derived ids, and an outcome for such
// an id goes to the call that it stands for. The calls themselves stay with their runs.

// liftedRoom limits the size of the lifted calls of one event, together with the run's own, and
// liftedOverhead is an upper bound for one of them without its input. Both are in bytes.
const (
	liftedRoom     = MaxPayload - 1<<10
	liftedOverhead = 512
)

// liftedCall is a call of a run below a peer's run. parentCallID is the call of the peer's run that
// leads to it.
type liftedCall struct {
	*CallRecord
	parentCallID string
	// forwarded says that a further organisation executes the call's run.
	forwarded bool
}

// announced reports whether the call belongs in run.waiting. An approval stays there while the
// origin's decision is on the way to the executor, which may refuse it: once a call has left the
// list, the origin reports its own decision as made.
func (c *liftedCall) announced(origin *Origin) bool {
	return c.IsOpen() || c.forwarded && c.Needs == NeedsApproval && origin.HasPrincipal(c.Resolved.By)
}

// Alias returns the id under which the origin knows the call. It changes if the tool asks again, so
// that a repeated answer can't reach the next question.
func (c *liftedCall) Alias() string {
	return id.Derive(id.ToolCall, c.RunID+"/"+c.ID+"/"+string(c.Needs), int(c.RequestedAt.UnixMilli()))
}

// DescendantCalls returns the calls below a peer's run that its origin may resolve, oldest first. It
// includes those whose outcomes are on their way to a further organisation.
func (st *State) DescendantCalls(r storage.Reader, in *InboundRecord) (found []liftedCall, err error) {
	if !in.LiftsCalls || !st.HasChildren {
		return nil, nil
	}
	own, err := st.OpenCalls(r)
	if err != nil {
		return nil, err
	}
	for _, parent := range own {
		if parent.ChildRunID == "" {
			continue
		}
		tree, err := Keys{st.TenantID, parent.ChildRunID}.UnfinishedTree(r)
		if err != nil {
			return nil, err
		}
		for _, below := range tree {
			calls, err := below.ReadCalls(r)
			if err != nil && !Unreadable(err) {
				return nil, err
			}
			for _, c := range calls {
				if c.Needs == NeedsAnswer || c.Needs == NeedsApproval && in.MayApprove && c.Elsewhere == "" {
					found = append(found, liftedCall{c, parent.ID, below.Remote.ToPeer()})
				}
			}
		}
	}
	slices.SortStableFunc(found, func(a, b liftedCall) int { return a.RequestedAt.Compare(b.RequestedAt) })
	return found, nil
}

// OpenDescendantCalls returns those of DescendantCalls that are announced, and a digest of them, which is "" if
// there are none.
func (st *State) OpenDescendantCalls(r storage.Reader, in *InboundRecord) (open []liftedCall, digest string, err error) {
	open, err = st.DescendantCalls(r, in)
	open = slices.DeleteFunc(open, func(c liftedCall) bool { return !c.announced(&in.Origin) })
	for i := range open {
		digest = Hash(digest, open[i].Alias())
	}
	return open, digest, err
}

// waitingForOrigin completes the payload of a run.waiting event of a peer's run with its deadline,
// and with the open calls below it. Calls that don't fit follow when others have their outcomes.
func (st *State) waitingForOrigin(tx storage.Tx, body []byte) ([]byte, error) {
	var w payload.RunWaiting
	if err := json.Unmarshal(body, &w); err != nil {
		return nil, fault.Invalid("events", "The payload of run.waiting can't be read.").Because(err)
	}
	w.Deadline = new(TimeOf(st.HardDeadline()))
	in, err := ReadInbound(tx, st.Keys)
	if err != nil {
		return nil, err
	}
	open, digest, err := st.OpenDescendantCalls(tx, in)
	if err != nil {
		return nil, err
	}
	room := liftedRoom - len(body)
	for _, c := range open {
		size := len(c.Input) + liftedOverhead
		if size > room || len(w.Calls) >= MaxWaitingCalls {
			continue
		}
		room -= size
		lifted := payload.WaitingCall{
			CallID: c.Alias(), ToolID: c.ToolID, Needs: string(c.Needs), Until: c.Until, Input: c.Input, ParentCallID: c.parentCallID,
			SeparateApprover: c.SeparateApprover,
		}
		if c.Needs == NeedsAnswer {
			lifted.ToolID = agent.Ask
		}
		w.Calls = append(w.Calls, lifted)
	}
	if in.Lifted != digest {
		in.Lifted = digest
		if err := in.Save(tx, st.Keys); err != nil {
			return nil, err
		}
	}
	return payload.Encode(&w)
}

// addLiftedApprovals adds the approvals that are open below a peer's run to those that it waits for.
// That is how the origin learns that a decision was refused further on.
func addLiftedApprovals(r storage.Reader, w *Waiting, k Keys) error {
	st, err := ReadState(r, k)
	if err != nil || !st.Remote.MayWait() || st.Remote.ToPeer() || !st.HasChildren {
		return err
	}
	in, err := ReadInbound(r, k)
	if err != nil {
		return err
	}
	calls, err := st.DescendantCalls(r, in)
	for _, c := range calls {
		if c.IsOpen() && c.Needs == NeedsApproval {
			w.Calls = append(w.Calls, WaitingCall{ID: c.Alias(), ToolID: c.ToolID, Needs: c.Needs, Until: c.Until})
		}
	}
	return err
}

// CallsChanged schedules LiftCalls for the peer's run above st, if there is one. The leader's task
// does that in a command of its own, which sees all runs of the tree as they were saved.
func (st *State) CallsChanged(tx storage.Tx) error {
	if st.ParentID == "" {
		return nil
	}
	root, in, err := st.InboundRoot(tx)
	if err == nil && in != nil && in.LiftsCalls {
		ScheduleCheckNow(tx, root.Keys)
	}
	return err
}

// changesCalls reports whether an event of type t may change which calls st waits for.
func (st *State) changesCalls(t event.Type) bool {
	outcome := t == event.ToolCallDecided || t == event.ToolCallAnswered || t == event.ToolCallCompleted
	return t == event.RunWaiting || st.HasCalls && (outcome || t.Final())
}

// LiftCalls appends another run.waiting to a parked run of a peer if the open calls below it have
// changed. A run that isn't parked reports them when it parks.
func LiftCalls(tx storage.Tx, st *State, eventID string) error {
	if !st.Remote.MayWait() || st.Remote.ToPeer() || !st.HasChildren || st.Phase() != AwaitingCalls {
		return nil
	}
	in, err := ReadInbound(tx, st.Keys)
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
		return fmt.Errorf("run: encode wait: %w", err)
	}
	return st.Append(tx, &event.Draft{ID: id.Derive(id.Event, eventID, -1), Type: event.RunWaiting, Payload: body})
}

// Lifted identifies the call below a peer's run that a lifted call stands for.
type Lifted struct {
	RunID, CallID string

	shown Call // the fields that replace those of the call below
}

// FindLifted returns the call that callID stands for, or nil if callID is a call of the run itself
// or the run has ended. The error is fault.NotFound if there is no such call.
func (s *InboundService) FindLifted(ctx context.Context, tenantID, runID, callID string) (found *Lifted, err error) {
	if !id.Valid(runID) || !id.Valid(callID) {
		return nil, ErrNoCall()
	}
	err = storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		st, err := ReadState(r, KeysOf(tenantID, runID))
		if err != nil || st.Status.Final() {
			return err
		}
		if _, err := st.ReadCall(r, callID); !fault.Is(err, fault.NotFound) {
			return err
		}
		in, err := ReadInbound(r, st.Keys)
		if err != nil {
			return err
		}
		calls, err := st.DescendantCalls(r, in)
		for _, c := range calls {
			if c.Alias() == callID {
				found = &Lifted{RunID: c.RunID, CallID: c.ID, shown: Call{ID: callID, RunID: runID, AgentID: st.AgentID}}
				return nil
			}
		}
		return cmp.Or(err, ErrNoCall())
	})
	return found, err
}

// Show returns the call below as the origin knows it, without the names of the runs and agents here.
func (l *Lifted) Show(c *Call) Call {
	shown := l.shown
	shown.ToolID, shown.Needs, shown.Input, shown.RequestedAt, shown.Resolved = c.ToolID, c.Needs, c.Input, c.RequestedAt, c.Resolved
	if c.Needs == NeedsAnswer {
		shown.ToolID = agent.Ask
	}
	return shown
}

// AnsweredAt returns the organisation whose people answer the questions of st, or "" for this one.
func (st *State) AnsweredAt(r storage.Reader) (string, error) {
	root, in, err := st.InboundRoot(r)
	if err != nil || in == nil || !root.Remote.MayWait() {
		return "", err
	}
	return in.Organization, nil
}

// dropLifted forgets the lifted calls below a call at the executor that has ended, and returns the others.
func dropLifted(tx storage.Tx, st *State, calls []*CallRecord, endedCallID string) (rest []*CallRecord, err error) {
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
func dropRemoteCall(tx storage.Tx, st *State, c *CallRecord) error {
	if c.Resolved != nil {
		c.Journaled = true
		return st.ArchiveCall(tx, c)
	}
	tx.Delete(st.CallKey(c.ID))
	tx.Delete(c.ListKey(st.TenantID))
	return nil
}

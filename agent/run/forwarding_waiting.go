package run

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
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// A run that another organisation executes may wait there for calls. Its journal here then says so, and its relay lets go of it: nothing is held
// for the run. It is leased again when the executor tells that the journal has gone on, when something has to be sent there, and now and then
// to look by itself.

// agreeToWait leaves the runs of f waiting only where both sides support it. One that has come from
// another organisation waits beyond this one only if every organisation on its path relays waits.
func (s *OutboundScreener) agreeToWait(ctx context.Context, f *Forwarding, multiHop bool) error {
	if !f.mayWait() {
		return nil
	}
	yes, err := remoteWaitsEnabled(ctx, s.store)
	for i := range f.Targets {
		t := &f.Targets[i]
		t.Waiting = t.Waiting && yes && (len(f.Via) == 0 || multiHop && t.MultiHop)
	}
	return err
}

func (f *Forwarding) mayWait() bool {
	return slices.ContainsFunc(f.Targets, func(t Target) bool { return t.Waiting })
}

// maxWaitMS returns how far the deadline of a run may move while it waits at its executor. If the request doesn't say, the executor's agent does,
// so the origin goes along as far as any run may wait.
func (f *Forwarding) maxWaitMS(o *RunOptions) int64 {
	if f.mayWait() && f.Given&(givenWait|givenTimeout) == 0 {
		return agent.MaxWaitMS
	}
	return o.MaxWaitMS
}

// maxWaitingCalls is how many calls an executor may say that a run waits for: more than a model's answer may have open at a time.
const maxWaitingCalls = 64

// remoteWait returns what a run waits for according to its executor.
func remoteWait(body []byte) (*payload.RunWaiting, error) {
	var w payload.RunWaiting
	if err := json.Unmarshal(body, &w); err != nil {
		return nil, err
	}
	if len(w.Calls) == 0 || len(w.Calls) > maxWaitingCalls {
		return nil, fmt.Errorf("a run waits for 1 to %d calls", maxWaitingCalls)
	}
	for i := range w.Calls {
		if c := &w.Calls[i]; !id.Valid(c.CallID) || !id.ValidTool(c.ToolID) || !id.Valid(c.Needs) {
			return nil, fmt.Errorf("call %d has a broken id", i)
		}
	}
	return &w, nil
}

// followWait applies what an executor's event says about the calls that a run waits for there. The time that the run has waited is the difference
// of two times of the executor's clock, so both sides arrive at the same deadline. f is saved.
func (st *state) followWait(tx storage.Tx, f *Forwarding, t event.Type, body []byte, at time.Time) error {
	switch {
	case !f.Target().Waiting:
		return nil
	case t == event.RunWaiting:
		return st.beginWait(tx, f, body, at)
	case t == event.ToolCallDecided || t == event.ToolCallAnswered || t == event.ToolCallCompleted:
		goesOn, err := st.followCall(tx, t, body, at)
		if err != nil || !goesOn {
			return err
		}
	case t != event.RunStarted:
		return nil
	}
	if st.phase() != awaitingCalls {
		return nil
	}
	st.resume(at.UnixMilli() - f.WaitingSinceMS)
	if err := st.retakeSlot(tx); err != nil {
		return err
	}
	return st.scheduleCheck(tx)
}

func (st *state) beginWait(tx storage.Tx, f *Forwarding, body []byte, at time.Time) error {
	w, err := remoteWait(body)
	if err != nil {
		return err
	}
	calls := w.Calls
	former, err := st.readCalls(tx)
	if err != nil {
		return err
	}
	for _, c := range former {
		if !slices.ContainsFunc(calls, func(w payload.WaitingCall) bool { return w.CallID == c.ID }) {
			if err := st.dropRemoteCall(tx, c); err != nil {
				return err
			}
		}
	}
	for i := range calls {
		if err := st.keepRemoteCall(tx, f, &calls[i]); err != nil {
			return err
		}
	}
	if st.HasCalls = true; st.phase() != awaitingCalls { // otherwise only the calls have changed
		f.WaitingSinceMS = at.UnixMilli()
		st.park(awaitingCalls, tx.Now())
	}
	if w.Deadline != nil {
		f.ExecutorDeadlineMS = w.Deadline.UnixMilli()
		if f.Given&(givenWait|givenTimeout) == 0 { // or it would outlive a lost executor by 30 days; see maxWaitMS
			st.limitWait(tx.Now().UnixMilli() + f.ExecutorDeadlineMS - at.UnixMilli())
		}
	}
	return f.save(tx, st.keys)
}

// keepRemoteCall stores a call that a run waits for at another organisation.
func (st *state) keepRemoteCall(tx storage.Tx, f *Forwarding, w *payload.WaitingCall) error {
	former, err := st.readCall(tx, w.CallID)
	switch {
	case err == nil && former.Needs == Needs(w.Needs) && !former.Journaled:
		return nil // it has waited before
	case err != nil && !fault.Is(err, fault.NotFound):
		return err
	}
	c := storedCall{Call: Call{
		ID: w.CallID, ToolID: w.ToolID, Needs: Needs(w.Needs), RunID: st.runID, AgentID: st.AgentID, Input: json.RawMessage("{}"), RequestedAt: tx.Now(), Until: w.Until,
		SeparateApprover: w.SeparateApprover,
	}}
	if id.Valid(w.ParentCallID) {
		c.ParentCallID = w.ParentCallID
	}
	if c.Needs == NeedsAnswer {
		if c.Elsewhere, err = st.answeredAt(tx); err != nil {
			return err
		}
	}
	if c.Needs != NeedsAnswer && (c.Needs != NeedsApproval || !f.mayApprove()) {
		c.Elsewhere = f.executorName()
	} else if len(w.Input) > 0 {
		c.Input = w.Input
	} else if c.Input, err = st.argumentsOf(tx, c.ID); err != nil {
		return err
	}
	return st.saveCall(tx, &c)
}

// lookBack is how many events there may be between a model's answer and the wait for the calls in it.
const lookBack = 256

// argumentsOf returns the input of a call in the latest answer of the model, as its approvers have
// left it, or an empty object.
func (st *state) argumentsOf(r storage.Reader, callID string) (json.RawMessage, error) {
	for n := st.Sequence; n > 0 && st.Sequence-n < lookBack; n-- {
		v, err := st.readEvent(r, n)
		if err != nil && !unreadable(err) {
			return nil, err
		}
		if err == nil && event.Type(v.Type) == event.ToolCallDecided {
			if p := decodePayload[payload.ToolCallDecided](&v); p.CallID == callID && len(p.Input) > 0 {
				return p.Input, nil
			}
		}
		if err != nil || event.Type(v.Type) != event.ModelCompleted {
			continue
		}
		var said payload.ModelCompleted
		if err := json.Unmarshal(v.Payload, &said); err != nil || said.Output == nil {
			break
		}
		for _, c := range said.Output.ToolCalls {
			if c.CallID == callID && len(c.Arguments) > 0 {
				return c.Arguments, nil
			}
		}
		break
	}
	return json.RawMessage("{}"), nil
}

// followCall records that a call at the executor has its outcome, and reports whether the run goes on with it: a call can start or go on, or
// nothing is missing any more.
func (st *state) followCall(tx storage.Tx, t event.Type, body []byte, at time.Time) (goesOn bool, err error) {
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
	calls, err := st.readCalls(tx)
	if err == nil && t == event.ToolCallCompleted {
		calls, err = st.dropLifted(tx, calls, o.CallID)
	}
	if err != nil {
		return false, err
	}
	open := 0
	for _, c := range calls {
		switch {
		case c.ID == o.CallID && !c.Journaled:
			if c.Journaled = true; c.Resolved == nil || !strings.HasPrefix(string(o.By), c.Resolved.By+"@") { // somebody else was first
				c.Resolved = &Resolution{By: string(o.By), At: at.UTC(), Decision: o.Decision, Input: o.Input}
			}
			if err := st.archiveCall(tx, c); err != nil {
				return false, err
			}
		case !c.Journaled:
			open++
		}
	}
	return open == 0 || o.Decision == Approve || t == event.ToolCallAnswered, nil
}

// Pauses between two looks at a run that waits at another organisation, in milliseconds.
const (
	lookSoon = 15_000
	lookLate = 300_000
)

// nextLook returns when to look by itself whether a run has gone on that waits at another organisation, in Unix milliseconds: the longer it has
// waited, the later, but not long after the end of its time.
func (st *state) nextLook(tx storage.Tx) int64 {
	now := tx.Now().UnixMilli()
	return max(min(now+st.waitedMS(tx.Now())/4, now+lookLate, st.hardDeadline()), now+lookSoon)
}

type letGoArgs struct {
	Lease
	After uint64 `json:"after"`
}

// evalLetGo ends the relay of a run that only waits at its executor, and reports whether it has. The relay stays if there is something to send, or
// if the executor has told of events that the journal here doesn't have yet.
func evalLetGo(tx storage.Tx, a letGoArgs) (gone bool, err error) {
	err = updateRelayed(tx, a.Lease, func(st *state, f *Forwarding) error {
		if st.phase() != awaitingCalls || st.Sequence != a.After || f.Announced > a.After || st.CancelMS != 0 || f.LineMS != 0 {
			return nil
		}
		if unsent, err := st.unsentOutcomes(tx); err != nil {
			return err
		} else if len(unsent) > 0 {
			return st.acquireSlotToSend(tx)
		}
		if err := st.yieldRemoteSlot(tx); err != nil {
			return err
		}
		gone = true
		if tx.Now().UnixMilli() < st.hardDeadline() { // afterwards, the end of the grace period comes first
			st.watch(tx, st.nextLook(tx))
		}
		_, err := st.release(tx)
		return err
	})
	return gone, err
}

// LetGo ends the relay of a run that waits at its executor and whose journal ends after after, unless there is something left to do for it.
func (s *OutboundService) LetGo(ctx context.Context, l Lease, after uint64) (gone bool, err error) {
	gone, _, err = s.commands.letGo.Do(ctx, s.store, "", letGoArgs{Lease: l, After: after})
	return gone, err
}

// look leases the relay of a run again that waits at its executor.
func (st *state) look(tx storage.Tx) error {
	if st.Session != "" || st.phase() != awaitingCalls {
		return nil
	}
	return st.leaseRelay(tx, "", "")
}

// Notify leases the relays of runs again that have gone on at their executor, as the peering's other side says. It must be part of a command
// that has authenticated the sender. Runs that this organisation doesn't execute are passed over. It returns how many runs it has found.
func (c *OutboundCommands) Notify(tx storage.Tx, peeringID string, news []News) (found int, err error) {
	for i := range news {
		n := &news[i]
		st, err := readState(tx, keys{n.TenantID, n.RunID})
		if unreadable(err) || err == nil && (!st.Remote.out() || st.Status.Final()) {
			continue
		}
		if err != nil {
			return found, err
		}
		f, err := readForwarding(tx, st.keys)
		if err != nil {
			return found, err
		}
		if f.Phase == Held || f.Target().PeeringID != peeringID || !f.Target().Waiting {
			continue
		}
		found++
		if n.Sequence <= st.Sequence {
			continue
		}
		f.Announced = n.Sequence
		if err := f.save(tx, st.keys); err != nil {
			return found, err
		}
		if err := st.look(tx); err != nil {
			return found, err
		}
		st.save(tx)
	}
	return found, nil
}

// Deadline returns the deadline of a forwarded run as the cluster's leader has it: this node's copy of the store may not know yet that the run has
// waited.
func (s *OutboundService) Deadline(ctx context.Context, l Lease) (at time.Time, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		st, err := readState(r, keys{l.TenantID, l.RunID})
		if err == nil {
			at = timeOf(st.DeadlineMS)
		}
		return err
	})
	return at, err
}

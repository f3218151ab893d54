package run

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// OpenCall is a tool call that a worker leaves to others. Once it is registered, its outcome may come at any time: it is journaled, whether or
// not the run has a worker. The worker learns of it at its next append, which is refused because the journal has gone on.
type OpenCall struct {
	ID     string          `json:"tool_call_id"`
	ToolID string          `json:"tool_id"`
	Needs  Needs           `json:"needs"`
	Input  json.RawMessage `json:"input"`
	StepID string          `json:"step_id,omitempty"`
	SpanID string          `json:"span_id,omitempty"`
	Digest string          `json:"digest,omitempty"`
	// SeparateApprover says that the requester may not approve the call.
	SeparateApprover bool `json:"separate_approver,omitempty"`
	// Until is when the call ends by itself; zero if only the run's deadline bounds it.
	Until time.Time `json:"until,omitzero"`
	// EffectID is what a tool recognises a repetition by, if it isn't the call's own id.
	EffectID string `json:"effect_id,omitempty"`
	Served
	// Child is the run to create, if the call needs one.
	Child *Child `json:"child,omitempty"`
	// Question is set for a call that has begun and goes on with the answer, instead of ending with it. It is what the tool wants back then.
	Question json.RawMessage `json:"question,omitempty"`
	// Task is set for a call that an outside agent's task does. It is what the tool needs to poll it.
	Task json.RawMessage `json:"task,omitempty"`
}

// registerCall stores calls whose outcomes come from outside.
func registerCall(tx storage.Tx, st *State, calls []OpenCall) error {
	now := tx.Now()
	for i := range calls {
		c := &calls[i]
		former, err := st.ReadCall(tx, c.ID)
		switch {
		case err == nil && former.IsOpen(): // a retry, because the first answer was lost
			continue
		case err != nil && !fault.Is(err, fault.NotFound):
			return err
		}
		stored := CallRecord{StepID: c.StepID, SpanID: c.SpanID, Digest: c.Digest, EffectID: c.EffectID, Served: c.Served, Question: c.Question, Call: Call{
			ID: c.ID, ToolID: c.ToolID, Needs: c.Needs, RunID: st.RunID, AgentID: st.AgentID, Input: c.Input, RequestedAt: now,
			SeparateApprover: c.SeparateApprover,
		}}
		if former != nil && former.Resolved.Decision == Approve && c.Needs != NeedsApproval {
			stored.Approved = former.Resolved
		}
		if former != nil && (c.Question != nil || c.Task != nil) { // not its first
			stored.Approved = cmp.Or(stored.Approved, former.Approved)
		}
		if c.Child != nil {
			stored.ChildRunID, stored.EndID = c.Child.RunID, c.Child.EventID
		}
		if c.Needs == NeedsAnswer { // those who have created the run answer
			if stored.Elsewhere, err = st.AnsweredAt(tx); err != nil {
				return err
			}
		}
		if !c.Until.IsZero() {
			until := c.Until.UTC()
			stored.Until = &until
		}
		if c.Task != nil {
			former.PollAt(tx, st.TenantID, 0)
			stored.Task = &Task{State: c.Task}
			SchedulePoll(tx, st, &stored)
		} else if stored.Until != nil {
			st.SetCheckTime(tx, min(st.WatchMS, stored.DueMS()))
		}
		if err := st.SaveCall(tx, &stored); err != nil {
			return err
		}
		st.HasCalls = true
	}
	return nil
}

// Suspend ends the lease of a run that only waits for outcomes from outside or, if pause isn't 0,
// for its model. It gives the worker the next run.
func (st *State) Suspend(tx storage.Tx, pause time.Duration) error {
	if pause > 0 {
		st.Park(AwaitingModel, tx.Now().Add(pause))
	} else if open, err := st.OpenCalls(tx); err != nil {
		return err
	} else if len(open) == 0 {
		return fault.Invalid("park", "The run has nothing to wait for.")
	} else {
		st.Park(AwaitingCalls, tx.Now())
	}
	if err := st.ScheduleCheck(tx); err != nil {
		return err
	}
	if err := st.yieldSlot(tx, false); err != nil {
		return err
	}
	return st.freeWorker(tx)
}

// ExpireWait ends a call whose time has come, and wakes a run whose wait for its model or for a slot may
// be over.
func (st *State) ExpireWait(tx storage.Tx, eventID string) error {
	calls, err := st.OpenCalls(tx)
	if err != nil {
		return err
	}
	now, before := tx.Now().UnixMilli(), st.Phase()
	// There is one event id. Further calls are due at once.
	if i := slices.IndexFunc(calls, func(c *CallRecord) bool { return c.DueMS() <= now }); i >= 0 {
		if err := st.ResolveCall(tx, calls[i], calls[i].timedOut(), eventID); err != nil {
			return err
		}
	}
	if before == AwaitingSlot || before == AwaitingModel && st.ModelRetryMS() <= now {
		return st.Wake(tx)
	}
	return st.ScheduleCheck(tx)
}

// timedOut returns the outcome of a call whose time has come.
func (c *CallRecord) timedOut() Resolution {
	switch c.Needs {
	case NeedsTimer:
		return Resolution{Output: json.RawMessage("{}")}
	case NeedsApproval:
		return Resolution{Decision: Deny, Reason: "Nobody decided in time."}
	}
	return Resolution{Error: &CallError{Code: string(fault.Timeout), Message: "Nobody answered in time."}}
}

// ResolveCall gives an open call its outcome and writes that to the journal, whoever it comes from; without a principal in o.By, it is the node's.
// A parked run is queued again if it has something to do: a call can start or go on, or nothing is missing any more.
func (st *State) ResolveCall(tx storage.Tx, c *CallRecord, o Resolution, eventID string) error {
	o.By, o.At = cmp.Or(o.By, tenancy.NodePrincipal), tx.Now().UTC()
	if o.By != c.ChildRunID {
		c.abandon(tx, st.TenantID)
	}
	c.Resolved = &o
	continues, save := o.Decision == Approve || c.Answered(), st.ArchiveCall
	if continues {
		save = st.SaveCall
	}
	if err := save(tx, c); err != nil {
		return err
	}
	d := event.Draft{ID: eventID, Type: event.ToolCallCompleted, StepID: c.StepID, SpanID: c.SpanID}
	var err error
	switch {
	case c.Needs == NeedsApproval:
		d.Type = event.ToolCallDecided
		d.Payload, err = payload.Encode(c.decided())
	case c.Answered():
		d.Type = event.ToolCallAnswered
		d.Payload, err = payload.Encode(&payload.ToolCallAnswered{CallID: c.ID, By: payload.Text(o.By), Output: o.Output})
	default:
		d.Payload, err = payload.Encode(c.completed())
	}
	if err != nil {
		return err
	}
	if err := st.Append(tx, &d); err != nil || st.Phase() != AwaitingCalls {
		return err
	}
	if open, err := st.OpenCalls(tx); err != nil || len(open) > 0 && !continues {
		return err
	}
	return st.Wake(tx)
}

func (c *CallRecord) decided() *payload.ToolCallDecided {
	p := &payload.ToolCallDecided{CallID: c.ID, Decision: c.Resolved.Decision, By: payload.Text(c.Resolved.By), Input: c.Resolved.Input}
	if c.Resolved.Reason != "" {
		p.Reason = new(payload.Text(c.Resolved.Reason))
	}
	return p
}

func (c *CallRecord) completed() *payload.ToolCallCompleted {
	o := c.Resolved
	p := &payload.ToolCallCompleted{
		CallID: c.ID, ToolID: c.ToolID, Status: "ok", Output: o.Output, By: payload.Text(o.By), DurationMS: o.At.Sub(c.RequestedAt).Milliseconds(),
		Attachments: c.Attachments,
	}
	if o.Error != nil {
		p.Status, p.Error = o.Error.ForJournal(c.Needs, c.Repeatable)
	}
	c.polled.complete(p)
	return p
}

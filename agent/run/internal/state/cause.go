package state

import (
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// This file has what only the store knows about the cause of a run's end. Package bill reads it from
// the journal.

// withUnreachable returns the event with payload.UnreachableMember, if that applies.
func (st *State) withUnreachable(r storage.Reader, d *event.Draft) (*event.Draft, error) {
	if !d.Type.Final() || d.Type == event.RunCompleted || st.Remote.ToPeer() || !st.Remote.FromPeer() && st.ParentID == "" {
		return d, nil
	}
	unreachable, err := st.awaitsUnreachable(r)
	if Unreadable(err) {
		err = nil
	}
	if err != nil || !unreachable {
		return d, err
	}
	final := *d
	final.Payload = slices.Concat(d.Payload[:len(d.Payload)-1], []byte(`,"`+payload.UnreachableMember+`":true}`))
	return &final, nil
}

// awaitsUnreachable reports whether the run or one below it waits for a call that nobody works on.
func (st *State) awaitsUnreachable(r storage.Reader) (bool, error) {
	calls, err := st.OpenCalls(r)
	for _, c := range calls {
		idle := c.Needs == run.NeedsResult && c.WorkerID == "" || c.Task != nil && c.Task.Unreachable
		if c.ChildRunID != "" && !st.Remote.ToPeer() {
			idle, err = Keys{st.TenantID, c.ChildRunID}.childIdle(r)
		}
		// A supplier's journal doesn't say whether a worker or an agent has its call, until it ends.
		if idle = idle || st.Remote.ToPeer() && c.Needs == run.NeedsRun; idle || err != nil {
			return idle, err
		}
	}
	return false, err
}

func (k Keys) childIdle(r storage.Reader) (bool, error) {
	child, err := ReadState(r, k)
	if err != nil || child.StartedMS == 0 {
		return err == nil, err
	}
	return child.awaitsUnreachable(r)
}

// causeForParent returns the details that the error of a call takes over from the child run that has
// ended with this final event.
func (st *State) causeForParent(body []byte) payload.Details {
	details := payload.Details{}
	if st.Summary.ModelCalls+st.Summary.ToolCalls == 0 || string(JSONMember(body, payload.UnreachableMember)) == "true" {
		details[payload.DetailUndelivered] = true
	}
	o, err := run.DecodeOutcome(body)
	if err != nil || o.Error == nil {
		return details
	}
	e := payload.Error{Details: o.Error.Details}
	cause := e.Cause()
	if e.Details["reason"] == quota.ReasonRunLimit {
		cause, _ = e.Details["quota"].(string)
	}
	if cause != "" && cause != payload.CauseInput && st.Remote.ToPeer() && string(JSONMember(body, FeeDueMember)) != "true" {
		cause = payload.CauseLimit // it may be the supplier's own
	}
	if cause != "" {
		details[payload.DetailCause] = cause
	}
	if e.Undelivered() {
		details[payload.DetailUndelivered] = true
	}
	return details
}

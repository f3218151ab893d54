package loop

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// Some tool calls get their outcome from outside: a person approves or answers, or a time comes. The worker registers such a call in the append
// that journals it. When nothing else is left to do, it parks the run: it gives up the lease, and whoever gives the outcome queues the run again.

// linger is how long a worker waits for outcomes that may come soon, before it parks the run: another lease costs more.
const linger = 2 * time.Second

// maxAsked limits what run.waiting has of each question that a tool asks by itself, in bytes: there may be one for each parallel call.
const maxAsked = 15 << 10

// Approvals says which calls of a run need an approval, and which have one.
type Approvals struct {
	// Tools are the ids of tools each of whose calls needs one in this run. All stands for every tool.
	Tools []string
	All   bool
	// Given has the digests of the approved calls, by their ids.
	Given map[string]string
	// ByRule reports whether a tool's auto_approve allows an input. It is nil if no tool has a rule.
	ByRule func(t *agent.Tool, input json.RawMessage) bool
}

// needed reports whether each call of t needs an approval.
func (a *Approvals) needed(t *agent.Tool) bool {
	return t.ID != tool.Ask && t.ID != tool.Wait && (t.Approval == agent.Always || a.All || t.In(a.Tools))
}

// omitUnsupported leaves out the tools whose calls the run can't wait for.
func (p *Plan) omitUnsupported() {
	if p.CanPark && !p.NoQuestions {
		return
	}
	p.Tools = slices.DeleteFunc(slices.Clone(p.Tools), func(t agent.Tool) bool {
		omit := t.ID == tool.Ask || !p.CanPark && (resolvedOutside(&t) || p.Approvals.needed(&t))
		if omit {
			p.ToolsOmitted = append(p.ToolsOmitted, payload.OmittedTool{ToolID: t.ID, Reason: "unsupported"})
		}
		return omit
	})
}

// resolvedOutside reports whether somebody else than the run's worker gives the outcome of t's calls.
func resolvedOutside(t *agent.Tool) bool {
	_, byWorker := tool.ServedBy(t)
	return byWorker || t.ID == tool.Ask || t.ID == tool.Wait || tool.AgentOf(t) != "" || t.Card != nil
}

// digest identifies what an approval covers: the call's input, and the tool as it is defined now.
func digest(t *agent.Tool, input json.RawMessage) string {
	h := sha256.New()
	for _, part := range [][]byte{[]byte(t.Kind), []byte(t.Description), t.InputSchema, t.Config, input} {
		sum := sha256.Sum256(part)
		h.Write(sum[:])
	}
	if t.SeparateApprover {
		h.Write([]byte{1})
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// leaveTo returns what a call waits for if its outcome comes from outside, or the reason for refusing it.
func (s *State) leaveTo(now time.Time, c *toolCall, t *agent.Tool) (*service.OpenCall, error) {
	// A call that was put up for approval stays subject to it, whatever its tool has become.
	needsApproval := c.decided != nil || s.plan.Approvals.needed(t)
	if !needsApproval && !resolvedOutside(t) {
		return nil, nil
	}
	if c.decided != nil && c.decided.Decision != run.Approve {
		return nil, denial(c.decided)
	}
	if err := s.plan.CheckInput(t, c.Arguments); err != nil {
		return nil, err
	}
	open := &service.OpenCall{ID: c.CallID, ToolID: c.ToolID, Input: c.Arguments}
	if t.WaitMS > 0 {
		open.Until = now.Add(time.Duration(t.WaitMS) * time.Millisecond)
	}

	c.autoApproved = needsApproval && c.decided == nil && !c.escalated && s.plan.Approvals.waived(t, c.Arguments)
	if needsApproval && !c.autoApproved {
		open.Digest = digest(t, c.Arguments)
		if c.decided == nil || s.plan.Approvals.Given[c.CallID] != digest(t, c.shown) { // or the tool has changed since
			open.Needs, open.SeparateApprover = run.NeedsApproval, t.SeparateApprover
			return open, nil
		}
	}
	served, byWorker := tool.ServedBy(t)
	switch agentID := tool.AgentOf(t); {
	case t.ID == tool.Ask:
		open.Needs = run.NeedsAnswer
	case t.ID == tool.Wait:
		var err error
		open.Needs = run.NeedsTimer
		open.Until, err = tool.WaitUntil(c.Arguments, now)
		return open, err
	case byWorker:
		open.Needs, open.Served = run.NeedsResult, run.Served{
			Queue: served.Queue, Name: served.Name, TimeoutMS: served.Timeout.Milliseconds(), Repeatable: s.plan.Repeatable(t, c.Arguments),
		}
		if t.SendCaller {
			open.Caller = s.plan.Caller
		}
	case agentID != "":
		open.Needs, open.Child = run.NeedsRun, &service.Child{RunID: s.plan.Source.ID(id.Run), AgentID: agentID, Text: tool.AgentInput(c.Arguments)}
		open.Child.Options, open.Child.Restored, open.Child.ResumeOf = s.plan.childOptions(t), c.Restored, c.childRunID
		if open.Child.Options.HistoryOf != "" {
			open.Child.Earlier = s.restoredFor(t.ID)
		}
	default: // approved, and this worker makes the call
		return nil, nil
	}
	return open, nil
}

// denial returns what the model is told of a call that wasn't approved.
func denial(d *payload.ToolCallDecided) error {
	if d.By == tenancy.NodePrincipal {
		return fault.ApprovalExpired()
	}
	reason := "no reason was given"
	if d.Reason != nil {
		reason = string(*d.Reason)
	}
	return fault.New(fault.Forbidden, "A person denied the tool call: %s", reason)
}

// register journals that a call is left to others. If nothing is left to do, the same append parks the run.
func (s *State) register(now time.Time, c *toolCall, open *service.OpenCall) Action {
	s.next, s.starting = Register, c
	if open.Needs != run.NeedsApproval { // a call that needs one may have no effect yet
		s.intent = s.announce(now, c, s.allowed(c.ToolID))
		open.StepID, open.SpanID = s.intent[0].StepID, s.intent[0].SpanID
	}
	if effectID := s.effectID(c.CallID, c.ToolID, c.Arguments); effectID != c.CallID {
		open.EffectID = effectID
	}
	if open.Child != nil {
		open.Child.Together = s.concurrentChildren()
		requested := s.intent[1].Body.(*payload.ToolCallRequested)
		requested.ChildRunID, requested.TimeoutMS = open.Child.RunID, max(s.plan.Deadline.Sub(now).Milliseconds(), 1)
	}
	return s.leave(now, c, *open)
}

// leave returns the append that registers a call, or also parks the run.
func (s *State) leave(now time.Time, c *toolCall, open service.OpenCall) Action {
	c.outside = &run.WaitingCall{ID: c.CallID, ToolID: c.ToolID, Needs: open.Needs, Task: open.Task != nil}
	if open.Question != nil {
		c.outside.Input = open.Input
	}
	if open.Child != nil {
		c.outside.ChildRunID = open.Child.RunID
	}
	if !open.Until.IsZero() {
		until := open.Until.UTC()
		c.outside.Until = &until
	}
	action := Action{Open: []service.OpenCall{open}, ToolCall: open.Needs == run.NeedsResult}
	if s.find(func(c *toolCall) bool { return c.running || c.unsent || c.soon() }) == nil && s.startable() == nil {
		return s.park(now, action)
	}
	return s.appendAction(action)
}

// soon reports whether the outcome of a call that is left to others may come within seconds.
func (c *toolCall) soon() bool {
	return c.outside != nil && !c.outside.Task && (c.outside.Needs == run.NeedsResult || c.outside.Needs == run.NeedsRun)
}

// withdraw returns the entries that end a call that is left to others, because the run ends.
func (s *State) withdraw(now time.Time, c *toolCall) []Entry {
	failure := run.EndedFirst(c.outside.Needs, s.repeatable(c))
	if c.outside.Task { // the leader cancels it afterwards
		failure = run.TaskCanceled(fault.Conflict, false)
	}
	return []Entry{
		s.entryOf(&c.step, now, event.ToolCallCompleted, &payload.ToolCallCompleted{
			CallID: c.CallID, ToolID: c.ToolID, Status: StatusError, Error: failure,
		}),
		s.stepEnd(now, &c.step, StatusError),
	}
}

// park journals that the run only waits for outcomes from outside, and leaves it to others.
func (s *State) park(now time.Time, action Action) Action {
	waiting := &payload.RunWaiting{}
	for _, c := range s.calls {
		if w := c.outside; w != nil {
			waits := payload.WaitingCall{CallID: w.ID, ToolID: w.ToolID, Needs: string(w.Needs), Until: w.Until, ChildRunID: w.ChildRunID}
			if len(w.Input) <= maxAsked {
				waits.Input = w.Input
			}
			if c.inherited && c.edited == nil && (w.Needs == run.NeedsApproval || c.ToolID == tool.Ask) {
				waits.Input = c.Arguments // those of one answer fit one event
			}
			if w.Needs == run.NeedsApproval {
				s.describeApproval(c, &waits)
			}
			waiting.Calls = append(waiting.Calls, waits)
		}
	}
	s.intent = append(s.intent, s.entry(now, event.RunWaiting, waiting))
	s.next, action.Park = Park, true
	return s.appendAction(action)
}

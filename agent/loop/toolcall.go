package loop

import (
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
)

// toolCall is one of the tool calls that the model's latest answer asks for. It begins with requested, or with outside if it needs an approval
// first, and ends with answer.
type toolCall struct {
	*payload.ToolCall
	step      openStep
	requested *payload.ToolCallRequested // what the journal says of the call; nil before it may have an effect
	effectID  string
	decided   *payload.ToolCallDecided
	outside   *run.WaitingCall // set while somebody else is to give the outcome
	running   bool             // this worker is making the call
	adopted   bool             // it began at another worker, or before a question
	unsent    bool             // it is open, and has certainly not reached its tool
	unbound   error            // why its bound arguments can't be filled in
	question
	edit
	inheritance
	outcome *payload.ToolCallCompleted
	answer  *model.Message // the outcome as the model reads it
	status  string         // of the step
}

// open reports whether the call has begun and has no outcome yet.
func (c *toolCall) open() bool { return c.answer == nil && (c.requested != nil || c.outside != nil) }

// call returns a call of the latest answer, or nil.
func (s *State) call(callID string) *toolCall {
	for _, c := range s.calls {
		if c.CallID == callID {
			return c
		}
	}
	return nil
}

// find returns the first call for which is holds, or nil.
func (s *State) find(is func(*toolCall) bool) *toolCall {
	for _, c := range s.calls {
		if is(c) {
			return c
		}
	}
	return nil
}

func (s *State) foldToolCall(body *payload.ToolCallRequested) {
	if c := s.call(body.CallID); c != nil {
		c.requested, c.step, c.effectID = body, s.toolStep, s.takeEffectID(body)
	}
	s.toolStep = openStep{}
}

func (s *State) foldOutput(body *payload.ToolCallCompleted) {
	c := s.call(body.CallID)
	if c == nil || c.answer != nil {
		return
	}
	if s.plan.Recording != nil {
		s.plan.Recording.Take(s.recorded(c))
	}
	c.unsent = false
	c.running, c.outside, c.status, c.outcome = false, nil, StatusOK, body
	if body.Status != StatusOK {
		c.status = StatusError
	}
	c.answer = &model.Message{Role: "tool", ToolCallID: s.turns.callID(body.CallID), Name: string(c.Name), Content: s.forModel(c, body)}
	c.answer.Content = payload.WithEdit(c.edited, c.answer.Content)
	c.answer.Files = body.ImagesForModel()
	if body.Error != nil {
		s.recordEffect(c, body.Error)
		s.unreported = s.unreported || body.Error.Uncertain()
		if s.endsForPartner(body.Error) {
			s.fatal = body.Error
		}
	}
	if s.plan.OnlyCall != nil {
		s.foldOnlyOutput(body)
	}
	if s.find(func(c *toolCall) bool { return c.answer == nil }) != nil {
		return
	}
	for _, c := range s.calls { // the model gets the outcomes in the order in which it asked
		s.messages = append(s.messages, *c.answer)
	}
}

func (s *State) foldStepEnd(stepID string) {
	if s.step.id == stepID {
		s.step = openStep{}
	}
	for _, c := range s.calls {
		if c.step.id == stepID {
			c.step = openStep{}
		}
	}
}

// startable returns the next call that can begin now, or nil.
func (s *State) startable() *toolCall {
	open := 0
	for _, c := range s.calls {
		if c.open() {
			open++
		}
	}
	if open >= max(s.plan.MaxParallel, 1) {
		return nil
	}
	return s.find(func(c *toolCall) bool { return c.answer == nil && !c.open() })
}

// start journals the intent to make a tool call or to leave it to others, or records that the call is refused.
func (s *State) start(now time.Time, c *toolCall) (Action, bool) {
	if s.plan.Recording != nil {
		return s.replayCall(now, c)
	}
	open, refusal := s.admit(now, c)
	if refusal != nil {
		s.refuse(now, c, refusal)
		return Action{}, false
	}
	if open != nil {
		return s.register(now, c, open), true
	}
	t := s.allowed(c.ToolID)
	s.intent, s.next, s.starting = s.announce(now, c, t), CallTool, c
	tasks := service.TaskUpdates{Reserve: s.price(c, t), Recipient: s.recipient(t)}
	return s.appendAction(Action{ToolCall: true, Tasks: tasks}), true
}

// admit checks a call, live or replayed. It returns what the call waits for, if anything.
func (s *State) admit(now time.Time, c *toolCall) (*service.OpenCall, error) {
	if err := s.refusal(c); err != nil {
		return nil, err
	}
	if c.uncertain && !s.mayRestart(c, s.allowed(c.ToolID)) {
		return nil, fault.New(fault.Conflict, "That could repeat its effect.")
	}
	if err := s.checkStandIns(c); err != nil {
		return nil, err
	}
	return s.leaveTo(now, c, s.allowed(c.ToolID))
}

// announce returns the entries with which a call begins.
func (s *State) announce(now time.Time, c *toolCall, t *agent.Tool) []Entry {
	step := openStep{id: s.plan.Source.ID(id.Step), span: s.plan.Source.Span()}
	timeout := s.plan.Deadline.Sub(now)
	if t != nil {
		timeout = min(timeout, s.plan.ToolTimeout(t))
	}
	return []Entry{
		s.entryOf(&step, now, event.StepStarted, &payload.StepStarted{Kind: "tool", Name: c.ToolID}),
		s.entryOf(&step, now, event.ToolCallRequested, &payload.ToolCallRequested{
			CallID: c.CallID, ToolID: c.ToolID, Input: c.Arguments, TimeoutMS: max(timeout.Milliseconds(), 1),
			AutoApproved: c.autoApproved,
		}),
	}
}

// refusal returns the reason for refusing a call, or nil.
func (s *State) refusal(c *toolCall) error {
	switch client := s.plan.Client.has(string(c.Name)); {
	case client && c.Unfit != "":
		return fault.Invalid("arguments", "%s", c.Unfit)
	case client && clientActsOn(*c.ToolCall):
		return s.errPlaceholder(c.Placeholder)
	case client:
		return errClientCall()
	case !s.plan.MayInvoke:
		return fault.New(fault.Forbidden, "Cannot call tools: the run's credential lacks the scope tools:invoke.")
	case s.plan.Blocked[c.ToolID] != nil:
		return s.plan.Blocked[c.ToolID]
	case s.allowed(c.ToolID) == nil:
		return s.plan.errNoTool(c.ToolID)
	case c.Unfit != "":
		return fault.Invalid("arguments", "%s", c.Unfit)
	case s.plan.Caller == nil && s.allowed(c.ToolID).SendCaller:
		return caller.ErrUnknown()
	}
	return c.unbound
}

// refuse records a call that isn't made, or doesn't go on.
func (s *State) refuse(now time.Time, c *toolCall, why error) {
	failure := rejection(why).With(payload.DetailUndelivered, true)
	if c.uncertain {
		failure = unknownOutcome("The call began before the run was resumed, and was not repeated. " + string(failure.Message))
	}
	if c.requested == nil {
		for _, e := range s.announce(now, c, s.allowed(c.ToolID)) {
			s.fact(e)
		}
	}
	s.toolDone(now, c, statusOf(why), &payload.ToolCallCompleted{Error: failure})
}

// toolReturned records the result of a tool call.
func (s *State) toolReturned(in Outcome) {
	c := s.call(in.CallID)
	c.running = false
	if in.Moves {
		c.unsent = true
		s.moving = true
		return
	}

	if s.delegated(c, &in) {
		return
	}
	if in.Err = s.ask(c, in.Err); in.Err == nil && c.asks != nil {
		return
	}
	body := &payload.ToolCallCompleted{Output: in.Output, Truncated: in.Truncated, DurationMS: in.Took.Milliseconds(), Attachments: in.Attachments}
	if in.Err == nil {
		s.toolDone(in.Now, c, StatusOK, body)
		return
	}
	body.Output, body.Truncated, body.Error = nil, false, s.plan.toolFailure(in.Err)
	status := statusOf(in.Err)
	switch neverSent := tool.Unsent(in.Err) && !c.adopted && !c.uncertain; {
	case in.Interrupted && s.expired && (neverSent || s.repeatable(c)):
		status, body.Error = StatusTimeout, s.plan.timedOut()
	case in.Interrupted && s.expired:
		status = StatusTimeout
		body.Error = errorOf(fault.New(fault.Timeout, "The tool call was stopped because the run timed out after %d ms. %s",
			s.plan.TimeoutMS, tool.CheckFirst).
			With("timeout_ms", s.plan.TimeoutMS).Unknown())
	case in.Interrupted && neverSent && (s.signaled || s.cancel != nil):
		status, body.Error = StatusError, errorOf(fault.New(fault.Conflict, "The tool call was not sent: the run is being canceled."))
	case in.Interrupted && neverSent && s.leaving && !s.repeatable(c): // the next worker couldn't know that
		status, body.Error = StatusError, errorOf(fault.New(fault.Unavailable,
			"The tool call was not sent before its node shut down; make it again.").With("service", c.ToolID))
	case in.Interrupted && (s.signaled || s.cancel != nil):
		status = StatusError
		body.Error = errorOf(fault.New(fault.Conflict, "The tool call was stopped because the run is being canceled. %s",
			tool.CheckFirst).Unknown())
	case in.Interrupted && s.leaving:
		return // the worker that continues the run decides what to do about the open call
	}
	if tool.Unsent(in.Err) {
		body.Error = body.Error.With(payload.DetailUndelivered, true)
	}
	s.toolDone(in.Now, c, status, body)
}

// toolDone records the end of an open tool call and of its step.
func (s *State) toolDone(now time.Time, c *toolCall, status string, body *payload.ToolCallCompleted) {
	body.CallID, body.ToolID, body.Status = c.CallID, c.ToolID, status
	body.Acted = s.hasActed(c, body)
	s.settlePrice(c, !c.unsent) // it is still reserved if the call's worker was lost, or if the run has moved
	s.fact(s.entryOf(&c.step, now, event.ToolCallCompleted, body))
	s.closeStep(now, &c.step, c.status)
}

// repeatable reports whether an open tool call may be repeated although its outcome is unknown.
func (s *State) repeatable(c *toolCall) bool {
	t := s.allowed(c.ToolID)
	return t != nil && s.plan.Repeatable(t, c.requested.Input)
}

func statusOf(err error) string {
	switch fault.CodeOf(err) {
	case fault.Forbidden, fault.PolicyBlocked:
		return StatusDenied
	case fault.Timeout:
		return StatusTimeout
	}
	return StatusError
}

package loop

import (
	"maps"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Step processes in and returns what to do next. Apart from s and the plan's Source it is pure.
func (s *State) Step(in Outcome) Action {
	s.signaled = s.signaled || in.Signaled
	s.overtaken = s.overtaken || in.Signaled
	s.expired = s.expired || in.Expired
	s.leaving = s.leaving || in.Leaving
	switch in.Kind {
	case Appended:
		if action, ok := s.appended(in); ok {
			return action
		}
	case AppendRefused:
		s.appendRefused(in)
	case AppendConflict:
		s.dropIntent()
		s.overtaken = true
	case Overtaken:
		s.overtaken = true
	case Reloaded:
		s.signaled, s.overtaken = false, false
	case ModelPrepared:
		if in.Err == nil && s.needsSummary(in.Cut) {
			return s.prepareSummary(in.Cut)
		}
		if in.Err == nil {
			return s.announceModelCall(in)
		}
		s.modelRefused(in, s.ref)
	case ModelLimited:
		return s.modelLimited(in)
	case ModelReturned:
		s.modelReturned(in)
	case ToolReturned:
		s.toolReturned(in)
	case WorkerFailed:
		s.dropIntent()
		s.fatal = rejection(in.Err)
		if c := s.call(in.CallID); c != nil {
			c.running = false
		}
	}
	return s.decide(in.Now)
}

// decide returns the next action for the current state.
func (s *State) decide(now time.Time) Action {
	for {
		running := s.Running()
		expired := s.expired || !now.Before(s.plan.Deadline)
		ends := s.cancel != nil || expired || s.fatal != nil
		completes := s.answer != nil && !now.Before(s.waitUntil) // only its end is left to record

		switch {
		case s.final:
			return Action{Kind: Stop}
		case s.overtaken:
			return Action{Kind: Reload}
		case s.find((*toolCall).unregisteredTask) != nil:
			return s.registerTask(now, s.find((*toolCall).unregisteredTask), ends)
		case len(s.facts) >= maxFacts, len(s.facts) > 0 && (s.factsFirst || running && ends || s.leaving && !ends):
			return s.appendAction(Action{})
		case running && (ends || s.leaving): // what the calls have come to belongs into the journal
			return Action{Kind: Await, Interrupt: ends}
		case ends && s.find(func(c *toolCall) bool { return c.unsent }) != nil:
			s.closeUnsent(now)
			continue
		case s.cancel != nil && !expired && s.awaitsCancels(now):
			action := s.pauseUntil(s.tasks.cancelUntil, true)
			action.Ending = true
			return action
		case s.cancel != nil:
			return s.finish(now, event.RunCanceled, &payload.RunCanceled{Status: "canceled", By: s.cancel.By})
		case expired && s.hidesInterruption():
			s.recordStart(now)
			continue
		case expired && !s.hasSellerFailure():
			return s.fail(now, s.plan.timedOut())
		case s.fatal != nil:
			return s.fail(now, s.fatal)
		case s.leaving && s.moving:
			return s.depart()
		case s.leaving && !completes:
			return Action{Kind: Stop, Release: true}
		}
		if action, ok := s.proceed(now, running); ok {
			return action
		}
	}
}

// recordStart records that this worker's attempt has begun.
func (s *State) recordStart(now time.Time) {
	s.fact(Entry{
		Type: event.RunStarted, ID: s.plan.Source.ID(id.Event), At: now, SpanID: s.plan.Span,
		Body: &payload.RunStarted{
			Status: "running", StackID: s.plan.StackID, Attempt: s.plan.Epoch, AgentRevision: s.plan.AgentRevision,
			ToolsOmitted: s.plan.ToolsOmitted, HistoryDropped: s.plan.Window.Dropped, Terms: s.plan.Terms, Moved: s.moved,
		},
	})
}

// hidesInterruption reports whether the journal of a partner's run doesn't show yet that its worker was
// lost. A timeout after that is the seller's failure, and the bill is computed from the journal.
func (s *State) hidesInterruption() bool {
	tookOver := s.attempt > 0 && s.attempt < s.plan.Epoch && !s.parked
	return tookOver && s.plan.ForPartner && s.fatal == nil
}

// hasSellerFailure reports whether a partner's run has already failed for a reason other than its time.
// The deadline may pass before that failure is recorded, and the buyer would pay the fee for a timeout.
func (s *State) hasSellerFailure() bool {
	if !s.plan.ForPartner || s.fatal == nil {
		return false
	}

	// The deadline itself stops calls and closes unsent ones. An error with a cause names a limit or the input.
	return s.fatal.Code != fault.Timeout && !s.fatal.Undelivered() && s.fatal.Cause() == ""
}

// proceed goes on with the run. If it has only recorded something, ok is false.
func (s *State) proceed(now time.Time, running bool) (action Action, ok bool) {
	if s.attempt < s.plan.Epoch {
		s.recordStart(now)
		return Action{}, false
	}
	if s.inherited {
		s.inherited = false
		s.abandonModel(now)
		return Action{}, false
	}
	if c := s.find(func(c *toolCall) bool { return c.open() && c.asks != nil && c.outside == nil }); c != nil {
		return s.registerQuestion(now, c), true
	}
	if c := s.find(func(c *toolCall) bool { return c.open() && c.outside == nil && !c.running && !s.leftToNext(c) }); c != nil {
		return s.adopt(now, c)
	}
	if c := s.find(func(c *toolCall) bool { return c.answer != nil && c.step.id != "" }); c != nil { // the outcome came from outside
		s.closeStep(now, &c.step, c.status)
		return Action{}, false
	}
	if s.moving {
		return s.depart(), true
	}

	next, unanswered := s.startable(), s.find(func(c *toolCall) bool { return c.answer == nil }) != nil
	spent := s.step.id == "" && s.plan.MaxSteps > 0 && s.steps >= s.plan.MaxSteps
	switch {
	case s.mayWait(now):
		s.next = Park
		return s.appendAction(Action{Park: true, Pause: s.waitUntil.Sub(now)}), true
	case now.Before(s.waitUntil):
		return s.pauseUntil(s.waitUntil, unanswered), true
	case s.answer != nil:
		completed := &payload.RunCompleted{Status: "completed", Output: *s.answer, Unrestored: s.unrestored}
		action = s.finish(now, event.RunCompleted, completed)
		action.KeepTurns = len(s.answer.ToolCalls) > 0 && s.turns.size > 0
		return action, true
	case spent && !running && (next != nil || !unanswered):
		s.fatal = s.plan.stepLimit()
		if s.find(func(c *toolCall) bool { return c.Unfit == cutOff }) != nil {
			s.fatal.Message += " The last tool call was truncated at the model's output limit; increase that limit first."
		}
		return Action{}, false
	case next != nil && !spent:
		return s.start(now, next)
	case running:
		return s.pauseUntil(time.Time{}, true), true
	case unanswered && now.Before(s.lingerUntil):
		return s.pauseUntil(s.lingerUntil, true), true
	case unanswered:
		return s.park(now, Action{}), true
	case s.plan.Limited && len(s.settle)+len(s.tasks.updates.Settle) > 0: // what is left depends on what the last call has spent
		return s.appendAction(Action{}), true
	}
	return s.prepare(), true
}

// pauseUntil returns the action for a pause, before which everything that has happened is journaled. calls says whether there are tool calls
// whose outcomes end the pause.
func (s *State) pauseUntil(until time.Time, calls bool) Action {
	switch {
	case len(s.facts) > 0:
		return s.appendAction(Action{})
	case calls && s.find((*toolCall).open) != nil:
		return Action{Kind: Await, Until: until, Outside: s.find(func(c *toolCall) bool { return c.outside != nil }) != nil}
	}
	return Action{Kind: Wait, Until: until, For: s.waits, Limit: s.limit}
}

// adopt continues a tool call whose tool has an answer or whose worker was lost, or records that its outcome is unknown.
func (s *State) adopt(now time.Time, c *toolCall) (Action, bool) {
	if c.unsent {
		return s.resend(now, c)
	}

	switch c.adopted = true; {
	case c.workers == 1 && s.refusal(c) != nil: // the tool or the right to call it went while its question waited
		s.refuse(now, c, s.refusal(c))
		return Action{}, false
	case c.workers != 1 && s.answeredAgent(c):
		s.toolDone(now, c, StatusError, &payload.ToolCallCompleted{Error: unknownOutcome("The answer was not sent again, " +
			"because the agent might take it for the answer to its next question.")})
		return Action{}, false
	case c.workers != 1 && !s.repeatable(c):
		s.toolDone(now, c, StatusError, &payload.ToolCallCompleted{Error: unknownOutcome("The call was not retried, " +
			"because the tool isn't declared idempotent.")})
		return Action{}, false
	case s.ruleWithdrawn(c):
		s.toolDone(now, c, StatusError, &payload.ToolCallCompleted{Error: unknownOutcome("The call was not continued, " +
			"because it now needs a person's approval.")})
		return Action{}, false
	}
	return s.continueCall(c), true
}

// continueCall makes a call that is open in the journal, once everything that has happened is there too.
func (s *State) continueCall(c *toolCall) Action {
	if len(s.facts) == 0 {
		return s.run(c)
	}

	s.next, s.starting = CallTool, c
	return s.appendAction(Action{})
}

// run returns the action that makes a tool call.
func (s *State) run(c *toolCall) Action {
	c.running = true
	c.unsent = false

	exchange := tool.Exchange{Context: s.plan.Contexts[c.ToolID]}
	if s.plan.OnlyCall != nil { // an outside agent stands in for the model
		exchange.Files, exchange.Earlier = s.plan.Files, s.plan.History
	}
	return Action{
		Kind: CallTool, Tool: s.allowed(c.ToolID), Requested: c.requested, EffectID: c.effectID, Span: c.step.span,
		Question: c.asked, Answer: c.reply, Exchange: exchange, Restored: c.Restored, MayMove: c.neverArrived(),
	}
}

// appendAction returns the action that appends what has happened, followed by s.intent.
func (s *State) appendAction(e Action) Action {
	e.Kind = Append
	e.Entries = append(s.facts[:len(s.facts):len(s.facts)], s.intent...)
	e.Settle, e.Turns, e.ModelBack = s.settle, s.turns.unsaved, s.modelBack
	e.Tasks.Settle, e.Tasks.Contexts = s.tasks.updates.Settle, s.tasks.updates.Contexts
	return e
}

func (s *State) appended(in Outcome) (Action, bool) {
	s.last, s.tasks.updates, s.factsFirst = in.Last, service.TaskUpdates{}, false
	s.facts, s.settle, s.turns.unsaved, s.modelBack = s.facts[:0], nil, nil, false
	for i := range s.intent {
		s.fold(&s.intent[i])
	}
	verb, c := s.next, s.starting
	s.intent, s.next, s.starting = nil, Stop, nil
	switch verb {
	case Park:
		return Action{Kind: Stop}, true
	case Register:
		c.asks, c.task = nil, nil
		if c.soon() {
			s.lingerUntil = in.Now.Add(linger)
		}
	case CallModel, Queue:
		return Action{Kind: verb}, true
	case CallTool:
		return s.run(c), true
	}
	return Action{}, false
}

// dropIntent discards what was only intended.
func (s *State) dropIntent() {
	if s.starting != nil && s.next != CallTool {
		s.starting.outside = nil
	}
	s.intent, s.next, s.starting = nil, Stop, nil
}

// finish closes everything that is open and ends the run.
func (s *State) finish(now time.Time, t event.Type, body any) Action {
	s.intent = nil
	for _, c := range s.calls {
		switch {
		case c.answer == nil && c.requested != nil && c.outside != nil:
			s.intent = append(s.intent, s.withdraw(now, c)...) // only if no outcome comes first
		case c.answer == nil && c.requested != nil:
			s.toolDone(now, c, StatusError, &payload.ToolCallCompleted{Error: unknownOutcome("The run ended before the call returned.")})
		case c.step.id != "":
			s.closeStep(now, &c.step, c.status)
		}
	}
	if s.openModelCall != nil {
		s.fact(s.entry(now, event.ModelCompleted, s.lostAnswer()))
	}
	if s.step.id != "" {
		s.closeStep(now, &s.step, StatusError)
	}
	s.intent = append(s.intent, s.entry(now, t, body))
	return s.appendAction(Action{})
}

// fail ends the run by an error. If it leaves behind a tool call with an unknown outcome, which the model has not heard of, the
// run's error says so: whoever repeats the run would repeat that call.
func (s *State) fail(now time.Time, failure *payload.Error) Action {
	uncertain := func(c *toolCall) bool {
		open := c.answer == nil && c.requested != nil
		acts := c.outside == nil || c.outside.Needs == run.NeedsResult || c.outside.Needs == run.NeedsRun

		mayHaveActed := open && acts && !s.repeatable(c)
		return c.awaitsTask() || mayHaveActed
	}
	if s.plan.ForPartner {
		failure = s.plan.forPartner(s.markRefusal(failure))
	}
	if s.unreported || s.find(uncertain) != nil {
		marked := *failure
		cause := strings.TrimSuffix(string(failure.Message), " "+tool.CheckFirst) // the call's own error may end with it
		marked.Message = payload.Text(cause + " A tool call of the run has an unknown outcome. " + tool.CheckFirst)
		marked.Retryable, marked.Details = false, maps.Clone(failure.Details)
		if marked.Details == nil {
			marked.Details = make(map[string]any, 1)
		}
		marked.Details["outcome"] = "unknown"
		failure = &marked
	}
	return s.finish(now, event.RunFailed, &payload.RunFailed{Status: "failed", Error: *failure})
}

func (s *State) closeStep(now time.Time, step *openStep, status string) {
	s.fact(s.stepEnd(now, step, status))
}

func (s *State) stepEnd(now time.Time, step *openStep, status string) Entry {
	took := max(now.Sub(step.since), 0)
	e := s.entryOf(step, now, event.StepCompleted, &payload.StepCompleted{Status: status, DurationMS: took.Milliseconds()})
	if e.stepKind = "tool"; step == &s.step {
		e.stepKind = "model"
	}
	return e
}

// appendRefused handles an append that the store rejected.
func (s *State) appendRefused(in Outcome) {
	intent, verb, c := s.intent, s.next, s.starting
	s.dropIntent()
	err := fault.Of(in.Err)
	switch {
	case err.Code == fault.PayloadTooLarge && len(s.facts) > 0 && len(intent) > 0:
		s.factsFirst = true
	case verb == Stop || verb == Park || verb == Queue || verb == CallTool && len(intent) == 0:
		// The journal accepts neither what has happened nor an end of the run: try once more with a minimal end.
		if s.fatal != nil && len(s.facts) == 0 {
			s.final = true
			return
		}
		s.facts, s.step, s.openModelCall, s.calls, s.turns.unsaved = nil, openStep{}, nil, nil, nil
		s.fatal = errorOf(fault.New(fault.Internal, "append refused").Because(in.Err))
	case verb == CallModel && quota.OnlyReserved(err):
		s.awaitBudget(in)
	case err.Code == fault.RateLimited && in.Now.Add(patience(err)).Before(s.plan.Deadline):
		s.waitUntil = in.Now.Add(patience(err))
		s.waits = run.ForQuota
		s.limit, _ = err.Details["limit"].(string)
	case verb == CallModel:
		s.modelRefused(in, s.ref)
	default:
		s.refuse(in.Now, c, in.Err)
	}
}

// patience returns how long to wait before a rejected append is retried.
func patience(err *fault.Error) time.Duration {
	if err.RetryAfter <= 0 {
		return time.Second
	}
	return err.RetryAfter
}

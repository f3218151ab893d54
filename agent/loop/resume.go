package loop

import (
	"cmp"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// inheritance is what a tool call keeps of its attempts in the sources of a resumed run.
type inheritance struct {
	// inherited is set if the call is from a source's answer, which the origin of a run may lack.
	inherited bool
	// reopened is set if a source began the call, and uncertain if it may have had its effect there.
	reopened, uncertain bool
	// childRunID is the first child run of the call, which is resumed instead of started over.
	childRunID string
}

// Inherit folds the journals of the runs that this one resumes. It must be called before Fold.
func (s *State) Inherit(journals []event.Envelope) error {
	for i := range journals {
		e, err := Decode(&journals[i])
		if body, ok := e.Body.(*payload.ToolCallRequested); ok && s.call(body.CallID) == nil {
			err = fault.New(fault.Conflict, "The run can't be resumed: its agent must still have only_tool.")
		}
		if err != nil {
			s.passEnd()
			return err
		}
		if body, ok := e.Body.(*payload.ToolCallCompleted); ok {
			body.Images = nil // they were deleted at the source's end
		}
		if s.fold(&e); s.final {
			s.passEnd()
		}
	}
	return nil
}

// passEnd keeps the messages and tool calls of a source, and forgets its end, its steps and its worker.
// It depends only on the journal, so every later worker finds the same calls open.
func (s *State) passEnd() {
	misfits := s.misfits
	*s = State{
		plan: s.plan, messages: s.messages, turns: s.turns, calls: s.calls,
		unreported: s.unreported, undecided: s.undecided, answer: s.answer, unrestored: s.unrestored,
		marked:  s.marked,
		context: contextState{Window: s.context.Window, start: s.context.start, summarized: s.context.summarized},
	}
	if n := len(misfits); n == maxMisfits {
		s.correct(misfits[n-1])
	} else if n > 0 {
		s.misfits = misfits[n-1:]
	}
	unanswered := func(c *toolCall) bool { return c.answer == nil }
	wasAnswered := s.find(unanswered) == nil
	for _, c := range s.calls {
		if c.step = (openStep{}); c.unfinished() {
			s.reopen(c)
		} else if s.plan.OnlyCall != nil && s.answer == nil {
			s.foldOnlyOutput(c.outcome)
		}
	}
	if wasAnswered && s.find(unanswered) != nil {
		s.messages = s.messages[:len(s.messages)-len(s.calls)]
	}
}

// unfinished reports whether a call of a source's last answer is work that is left to do. A result,
// a denial, a tool's own refusal and an unknown outcome stand.
func (c *toolCall) unfinished() bool {
	if c.outcome == nil {
		return true
	}
	switch e := c.outcome.Error; {
	case e == nil || c.outcome.Status == StatusDenied:
		return false
	case c.child() != "":
		return true
	default:
		return !e.Uncertain() && (e.Retryable || e.Undelivered() || e.Code == fault.Conflict)
	}
}

// harmless reports whether a failed call has had no effect.
func harmless(e *payload.Error) bool {
	return e.Undelivered() || e.Code == fault.RateLimited
}

// child returns the id of the call's first child run, or "" if none was created.
func (c *toolCall) child() string {
	if c.requested == nil || c.outcome != nil && c.outcome.Error.Undelivered() && c.outcome.By == tenancy.NodePrincipal {
		return c.childRunID
	}
	return cmp.Or(c.childRunID, c.requested.ChildRunID)
}

// reopen makes a call of a source one that has not begun. It keeps its id, its effect id and an
// approver's edit. Approvals are stored with the run that got them, so it needs a new one.
func (s *State) reopen(c *toolCall) {
	if c.inherited = true; c.requested != nil {
		c.reopened, c.childRunID = true, c.child()
		c.uncertain = c.uncertain || c.childRunID != "" || c.reply != nil || c.outcome == nil || !harmless(c.outcome.Error)
		if effect := effectOf(c.ToolID, c.requested.Input); s.undecided[effect] == c.effectID {
			delete(s.undecided, effect)
		}
	}
	if c.decided != nil && c.decided.By == tenancy.NodePrincipal { // it expired: nobody has denied it
		c.decided = &payload.ToolCallDecided{Decision: run.Approve}
	}
	c.requested, c.outcome, c.answer, c.question = nil, nil, nil, question{}
}

// mayRestart reports whether a call that may have had its effect in a source can begin again.
func (s *State) mayRestart(c *toolCall, t *agent.Tool) bool {
	switch {
	case t.Card != nil: // an outside agent would answer with the task that was canceled
		return false
	case c.childRunID != "" || tool.AgentOf(t) != "":
		return c.childRunID != "" && tool.AgentOf(t) != ""
	}
	return t.ID == tool.Ask || t.ID == tool.Wait || s.plan.Repeatable(t, c.Arguments)
}

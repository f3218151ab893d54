package loop

import (
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/model"
)

// Claude ends its turn without content if it has nothing to add to a tool's result. The same request
// would get the same silence, so its repetition asks for the answer.

// reasonEmptyAnswer is the reason of a model call that has returned neither a text nor a tool call.
const reasonEmptyAnswer = "empty_answer"

const reminderText = "Your last reply was empty. Give your final answer now, in full. Don't repeat tool calls that you have made."

func isEmptyAnswer(e *payload.Error) bool {
	return e != nil && e.Details["reason"] == reasonEmptyAnswer
}

// silentAfterTool reports whether a failed model call has answered a tool's result with nothing.
func (s *State) silentAfterTool(e *payload.Error) bool {
	return isEmptyAnswer(e) && !s.context.summarizing && s.messages[len(s.messages)-1].Role == "tool"
}

// reminder returns what the next model call has after the run's messages. It follows from the journal's
// failed call, and is stored nowhere, so no later call, turn or export has it.
func (s *State) reminder() []model.Message {
	if !s.silent {
		return nil
	}
	return []model.Message{{Role: "user", Content: reminderText}}
}

// hasActed reports whether a call with this outcome may have had an effect that a new run would repeat.
func (s *State) hasActed(c *toolCall, outcome *payload.ToolCallCompleted) bool {
	replayed := s.plan.Recording != nil
	undelivered := outcome.Error != nil && outcome.Error.Undelivered()
	refused := undelivered || outcome.Status == StatusDenied
	if replayed || refused || c.ToolID == tool.Ask || c.ToolID == tool.Wait {
		return false
	}

	arguments := c.Arguments
	if c.requested != nil {
		arguments = c.requested.Input
	}

	t := s.allowed(c.ToolID)
	return t == nil || !s.plan.Repeatable(t, arguments)
}

// markActed returns the error of a run. If its model has stayed silent after a tool has acted, it
// doesn't advise to try again, whatever has ended the last attempt.
func (s *State) markActed(failure *payload.Error) *payload.Error {
	const warning = " A tool of the run has already acted, so a new run may repeat its effect."

	if !s.acted {
		return failure
	}

	marked := *failure
	marked.Retryable = false
	switch {
	case isEmptyAnswer(failure):
		marked.Message = "The model returned neither an answer nor a tool call." + warning
	case s.silent:
		marked.Message += " Before that, the model had answered a tool's result with nothing." + warning
	default:
		return failure
	}
	return &marked
}

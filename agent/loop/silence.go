package loop

import (
	"github.com/nexixai/agentos/agent/payload"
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

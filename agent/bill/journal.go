package bill

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
)

// Tokens is a number of input and output tokens.
type Tokens struct {
	Input  int64 `json:"input"`
	Output int64 `json:"output"`
}

// Journal is what a run's events say about its bill.
type Journal struct {
	// InputTokens and OutputTokens are the sums over the journal, which every run keeps anyway. The
	// journal of a partner's run has only tokens that were reported or received.
	InputTokens, OutputTokens int64
	// Estimated are the tokens of the calls whose usage no backend has reported. They are never owed.
	Estimated Tokens

	started bool
	begun   bool // a model or a tool was really called
	// answered says that the model has given its answer. If the run goes on, that doesn't fit the schema.
	answered bool
	// interrupted says that an attempt has ended although the run didn't wait for a call.
	interrupted bool
	// waiting says that the run waits for calls, and the others what these need.
	waiting, needsAnswer, needsApproval bool

	end     event.Type // the last event
	failure *payload.Error
	waived  bool // by the supplier to which the run was passed on
}

// Add applies the journal's next event. For a run that has completed, the final one is enough. A
// payload may come from another organisation; members that can't be decoded count as absent.
func (j *Journal) Add(t event.Type, body []byte) {
	switch {
	case t == event.RunStarted:
		j.interrupted = j.interrupted || j.started && !j.waiting
		j.started, j.waiting = true, false
	case t == event.RunWaiting:
		j.waiting, j.needsAnswer, j.needsApproval = true, false, false
		for _, c := range decode[payload.RunWaiting](body).Calls {
			j.needsAnswer, j.needsApproval = j.needsAnswer || c.Needs == "answer", j.needsApproval || c.Needs == "approval"
		}
	case t == event.ToolCallRequested:
		j.begun = true
	case t == event.ModelCompleted:
		c := decode[payload.ModelCompleted](body)
		j.begun = j.begun || reachedModel(c)
		j.answered = j.answered || c.Output != nil && len(c.Output.ToolCalls) == 0
	case t == event.RunFailed || t == event.RunCanceled:
		final := decode[struct {
			Error  *payload.Error `json:"error"`
			FeeDue *bool          `json:"fee_due"`
		}](body)
		j.failure, j.waived = final.Error, final.FeeDue != nil && !*final.FeeDue
		j.interrupted = j.interrupted || j.end == event.ModelRequested || j.end == event.ToolCallRequested
	}
	j.end = t
}

// reachedModel reports whether a model has answered a call, or was at work on it when the run's
// cancel or deadline stopped it.
func reachedModel(c payload.ModelCompleted) bool {
	if c.Error == nil || c.Usage.InputTokens > 0 || c.Usage.OutputTokens > 0 {
		return true
	}
	return c.Route != nil && (c.Error.Code == fault.Conflict || c.Error.Details["timeout_ms"] != nil)
}

func decode[T any](body []byte) (v T) {
	_ = json.Unmarshal(body, &v)
	return v
}

package loop

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/model"
)

// The loop's constructors of errors, for the table of verdicts.
var (
	ErrorOf        = errorOf
	LostWorker     = lostWorker
	UnknownOutcome = unknownOutcome
	EmptyAnswer    = emptyAnswer
	TimedOut       = (*Plan).timedOut
	StepLimit      = (*Plan).stepLimit
	ErrNoTool      = (*Plan).errNoTool
	ToolFailure    = (*Plan).toolFailure
)

// RefusedAnswer returns the error of a run with a schema whose model has declined to answer.
func RefusedAnswer() error {
	s := &State{plan: &Plan{OutputSchema: []byte("{}")}}
	return s.refusedAnswer(&model.ChatResult{FinishReason: "content_filter"})
}

// Misfit returns the error of a run whose answers don't match its schema.
func Misfit() *payload.Error {
	s := new(State)
	for range maxMisfits {
		s.correct(noJSON)
	}
	return s.fatal
}

// ForPartner returns the error with which a partner's run of plain text ends because of e. onlyTool is that of
// its agent, or "".
func ForPartner(e *payload.Error, onlyTool string) *payload.Error {
	s := &State{plan: &Plan{ForPartner: true, RefinedFees: true, PlainRequest: true, MayInvoke: true}}
	if onlyTool != "" {
		s.plan.OnlyCall = &payload.ToolCall{ToolID: onlyTool}
		s.plan.Tools = []agent.Tool{{ID: onlyTool}}
	}
	return s.plan.forPartner(s.markRefusal(e))
}

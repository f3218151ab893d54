package run

import (
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
)

// CallError is the outcome of a call that somebody lets fail.
type CallError struct {
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`
}

// OutcomeUnknown is the code of an error after which the call may have had its effect all the same.
const OutcomeUnknown = "outcome_unknown"

// checkFirst is what the model is told about a call that may have had its effect.
const checkFirst = " The call may have had its effect: check first whether it did, before you make it again."

// EndedFirst returns the error of a call that has no outcome when its run ends. repeatable is set if the tool recognises a repetition.
func EndedFirst(needs Needs, repeatable bool) *payload.Error {
	f := fault.New(fault.Conflict, "The run ended before the call had an outcome.")
	if needs == NeedsResult && !repeatable {
		f = fault.New(fault.Unavailable, "The run ended before the outcome of the call was known."+checkFirst).Unknown()
	}
	shown := payload.ErrorOf(f)
	return &shown
}

// ForJournal returns the status of a call that failed with e, and the error that the journal has and the model reads. repeatable is set if the
// tool recognises a repetition.
func (e *CallError) ForJournal(needs Needs, repeatable bool) (status string, out *payload.Error) {
	status = "error"
	f := fault.New(fault.InvalidRequest, "%s", e.Message) // making the same call again would not help
	code := fault.Code(e.Code)
	switch {
	case e.Code == OutcomeUnknown:
		f.Code = fault.Unavailable
	case code == fault.Timeout:
		f.Code, status = code, "timeout"
	case code.Retryable() && needs == NeedsResult, code == fault.RateLimited && needs == NeedsRun: // the run wasn't created
		f.Code = code
	}
	if e.Code != "" {
		f = f.With("code", e.Code)
	}
	if uncertain := e.Code == OutcomeUnknown || code == fault.Timeout && needs == NeedsResult; uncertain && !repeatable {
		f.Message += checkFirst
		f = f.Unknown()
	}
	shown := payload.ErrorOf(f)
	return status, &shown
}

package payload

import (
	"maps"
	"regexp"

	"github.com/nexixai/agentos/internal/fault"
)

// The details of an error that a bill depends on. Its code can't say whose failure it is: a model gets
// invalid_request for every call that it should not repeat.
const (
	// DetailCause is set by the code that raises an error if the caller may have caused it. Its value
	// is CauseInput, CauseLimit, or the run option whose limit was reached. A failure without it is the host's.
	DetailCause = "cause"
	// DetailUndelivered is true if the call has not reached its tool or model.
	DetailUndelivered = "undelivered"
)

// Values of DetailCause.
const (
	CauseInput = "input"      // the caller's input or answer was rejected
	CauseLimit = "limit"      // a limit that is not the caller's
	CauseTime  = "timeout_ms" // a child run has used up its parent's time
)

// ServiceWorker is the detail "service" of a call that has lost the worker that made it. Such a failure
// says nothing about the model or the tool.
const ServiceWorker = "worker"

// UnreachableMember is the member of run.failed and run.canceled that is true if the run ended while it
// waited for a tool worker, an outside agent or a child run that was not at work.
const UnreachableMember = "unreachable"

// With returns a copy of the error with one more detail.
func (e *Error) With(key string, value any) *Error {
	out := *e
	out.Details = make(Details, len(e.Details)+1)
	maps.Copy(out.Details, e.Details)
	out.Details[key] = value
	return &out
}

// Cause returns the error's DetailCause, or "".
func (e *Error) Cause() string {
	cause, _ := e.Details[DetailCause].(string)
	return cause
}

// Undelivered reports whether the call that has failed with e never reached its tool or model. e may be nil.
func (e *Error) Undelivered() bool { return e != nil && e.Details[DetailUndelivered] == true }

// RunTimedOut reports whether e says that the run has reached its deadline.
func (e *Error) RunTimedOut() bool { return fault.IsRunTimedOut(e.Code, string(e.Message)) }

// OfHostsLimit reports whether a budget or a quota of the run's host has kept a call back for now. The rate
// limit of a provider or a tool has no detail "limit". e may be nil.
func (e *Error) OfHostsLimit() bool {
	return e != nil && e.Code == fault.RateLimited && e.Details["limit"] != nil
}

// ApprovalExpired reports whether nobody has approved the call in time. e may be nil.
func (e *Error) ApprovalExpired() bool { return e != nil && fault.IsApprovalExpired(string(e.Message)) }

// OfTool reports whether a tool call has failed because the tool is down or refuses the node's
// credentials, rather than because of its input, a rule or the run's end. e may be nil.
func (e *Error) OfTool() bool {
	if e != nil && e.Details["reason"] == "login_required" { // only one person lacks a login
		return false
	}
	return e != nil && e.Cause() == "" && !e.RunTimedOut() && !e.ApprovalExpired() &&
		(e.Code.Retryable() || e.Details["status"] != nil || e.Details["login_required"] != nil)
}

// Acted reports whether e is the error of a run that has acted, or of the call that has created such a run.
func (e *Error) Acted() bool { return e.Details[fault.DetailActed] == true }

// adviceToRetry matches the end of a sentence that advises to repeat a request.
var adviceToRetry = regexp.MustCompile(`; (try again|retry)\b[^.]*`)

// AfterEffect returns e as the error of a run that has acted. An unknown outcome has its own advice.
func (e *Error) AfterEffect() *Error {
	if e.Uncertain() || e.Acted() {
		return e
	}

	marked := e.With(fault.DetailActed, true)
	marked.Retryable = false
	marked.Message = Text(adviceToRetry.ReplaceAllString(string(e.Message), ""))
	marked.Message += " A tool of the run has already acted, so a new run may repeat its effect; resume the run instead."
	return marked
}

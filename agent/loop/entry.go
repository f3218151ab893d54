package loop

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// Entry is one event of a journal, with its payload in decoded form.
type Entry struct {
	Type           event.Type
	ID             string
	StepID, SpanID string
	At             time.Time
	// Body is a pointer to the event's type in package payload.
	Body any

	stepKind string // of the step that ends, for metrics
}

// The outcomes of a step, a model call and a tool call. Only a tool call can time out or be denied.
const (
	StatusOK      = "ok"
	StatusError   = "error"
	StatusTimeout = "timeout"
	StatusDenied  = "denied"
)

// Decode decodes one event of a journal.
func Decode(e *event.Envelope) (Entry, error) {
	out := Entry{Type: e.Type, ID: e.ID, SpanID: e.Trace.SpanID}
	if e.StepID != nil {
		out.StepID = *e.StepID
	}
	var err error
	if out.At, err = time.Parse(time.RFC3339Nano, e.Time); err != nil {
		return out, fmt.Errorf("loop: invalid timestamp in event %s: %w", e.ID, err)
	}
	out.Body, err = e.Decoded()
	return out, err
}

// Limits on the members of an event other than the output, in bytes of JSON for each: an event has room for an output of
// MaxOutput and another 4 KiB.
const (
	maxError = 1 << 10 // for the message and for the details
	maxList  = 512
)

// The messages that tenants see for internal errors; the original ones are for logs only.
const (
	unexpected      = "Internal error; retry the request. If the error persists, give the correlation id to the operator."
	unexpectedAfter = "The call failed with an internal error. " + tool.CheckFirst
)

// errorOf returns the part of err that tenants may see.
func errorOf(err error) *payload.Error {
	e := fault.Of(err)
	switch {
	case e.Code == fault.Internal && e.Uncertain():
		e = fault.New(e.Code, unexpectedAfter).Unknown()
	case e.Code == fault.Internal:
		e = fault.New(e.Code, unexpected)
	}
	out := payload.ErrorOf(e)
	message, _ := tool.CutText(e.Message, maxError)
	out.Message = payload.Text(message)
	if raw, err := json.Marshal(e.Details); err != nil || len(raw) > maxError {
		out.Details = nil
	}
	return &out
}

// unreachable reports whether a model failed only because nobody can reach it, or because it takes no calls for now. An error with a
// reason stays until somebody acts, such as a refused key, or has to do with the request.
func unreachable(e *payload.Error) bool {
	return e != nil && (e.Code == fault.Unavailable || e.Code == fault.RateLimited) && e.Details["reason"] == nil
}

// countsAsAttempt reports whether a model's failure counts towards maxAttempts. An exchange doesn't,
// because the next call goes to another model, which has just answered a probe.
func countsAsAttempt(e *payload.Error) bool {
	exchanged := e != nil && e.Details["reason"] == model.ReasonExchanged
	return !exchanged && !unreachable(e)
}

// policyOutcome returns o as journals have it, or nil if no policy has decided.
func policyOutcome(o *model.PolicyOutcome) *payload.PolicyOutcome {
	if o.Decision == "" {
		return nil
	}
	return &payload.PolicyOutcome{
		Decision: o.Decision, Reasons: payload.Fit(o.Reasons, maxList), Redactions: payload.Fit(o.Redactions, 3*maxList),
		Unrestored: o.Unrestored,
	}
}

// route returns r as journals have it, or nil if no backend was tried.
func route(r model.RouteTaken) *model.RouteTaken {
	if r.Backend == "" && len(r.Attempts) == 0 {
		return nil
	}
	r.Attempts = payload.Fit(r.Attempts, maxList)
	return &r
}

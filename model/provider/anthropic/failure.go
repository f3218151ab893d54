package anthropic

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/model/provider/transport"
)

// apiError is the error in a refusal, or in a stream.
type apiError struct {
	Type    string `json:"type"`
	Message string `json:"message"`
	Details struct {
		ErrorCode string `json:"error_code"`
	} `json:"details"`
}

// errorOf returns the error in the body of a refusal; it is empty if there is none.
func errorOf(r *transport.Refusal) apiError {
	var body struct {
		Error apiError `json:"error"`
	}
	_ = json.Unmarshal(r.Body, &body) // an unreadable body adds nothing to the status
	return body.Error
}

func explain(r *transport.Refusal) transport.Failure {
	f := r.Failure()
	e := errorOf(r)
	if f.Kind == transport.NoModel && e.Type == "" {
		return transport.Failure{Reason: "it has nothing at this path; its URL may be wrong"}
	}
	return e.refine(f)
}

// refine says what the error means, given what the status says.
func (e apiError) refine(f transport.Failure) transport.Failure {
	f.Reason = cmp.Or(f.Reason, e.Message)
	switch e.Type {
	case "billing_error":
		f.Kind = transport.NoCredit
	case "authentication_error", "permission_error":
		f.Kind = transport.KeyRefused
	case "not_found_error":
		f.Kind = transport.NoModel
	case "rate_limit_error":
		f.Kind = transport.Limited
	case "timeout_error":
		f.Kind = transport.TimedOut
	case "overloaded_error", "api_error":
		f.Kind = transport.Failed
	case "invalid_request_error", "request_too_large":
		f.Kind = transport.Invalid
	}
	text := strings.ToLower(e.Message)
	if e.Type == "request_too_large" || f.Kind == transport.Invalid && (strings.Contains(text, "prompt is too long") || strings.Contains(text, "exceed context limit")) {
		f.Kind = transport.TooLong
	}
	if e.Details.ErrorCode == "enforced_spend_limit_reached" || strings.Contains(text, "credit balance") || strings.Contains(text, "usage limits") {
		f.Kind = transport.NoCredit // also with status 400 and 429
	}
	return f
}

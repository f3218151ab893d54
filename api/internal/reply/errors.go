package reply

import (
	"maps"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

var statuses = map[fault.Code]int{
	fault.InvalidRequest:        400,
	fault.ContextLengthExceeded: 400,
	fault.Unauthorized:          401,
	fault.Forbidden:             403,
	fault.PolicyBlocked:         403,
	fault.NotFound:              404,
	fault.MethodNotAllowed:      405,
	fault.Conflict:              409,
	fault.UnsupportedCapability: 409,
	fault.PayloadTooLarge:       413,
	fault.UnsupportedMediaType:  415,
	fault.StepLimit:             422,
	fault.RateLimited:           429,
	fault.QuotaExceeded:         429,
	fault.Internal:              500,
	fault.Unavailable:           503,
	fault.Timeout:               504,
	fault.LoopDetected:          508,
}

// Status returns the HTTP status of an error code.
func Status(c fault.Code) int {
	if s, ok := statuses[c]; ok {
		return s
	}
	return http.StatusInternalServerError
}

// internalMessage is all that a client learns about an unexpected error.
const internalMessage = "Internal error; retry the request. " +
	"If the error persists, give the correlation id to the operator."

// ErrorBody is the error object defined by the API documents.
type ErrorBody struct {
	Code      fault.Code     `json:"code"`
	Message   string         `json:"message"`
	Retryable bool           `json:"retryable"`
	Details   map[string]any `json:"details"`
	// OpenAIErrorFields adds the fields for OpenAI's clients; it is nil on all other routes.
	*OpenAIErrorFields
}

// OpenAIErrorFields contains the fields that OpenAI's clients read from an error in addition to its
// code and message.
type OpenAIErrorFields struct {
	Type  string `json:"type"`
	Param any    `json:"param"` // null when no field is at fault
}

// ProblemDetails is an ErrorBody in the format of RFC 9457.
type ProblemDetails struct {
	Type          string         `json:"type"`
	Title         string         `json:"title"`
	Status        int            `json:"status"`
	Detail        string         `json:"detail"`
	Code          fault.Code     `json:"code"`
	Retryable     bool           `json:"retryable"`
	Details       map[string]any `json:"details"`
	TenantID      string         `json:"tenant_id,omitempty"`
	CorrelationID string         `json:"correlation_id"`
}

// ErrorOf returns err as it is sent to clients, and as a fault. An internal error doesn't reveal its
// cause. If dialect is set, the body also has the fields for OpenAI's clients.
func ErrorOf(err error, dialect bool) (ErrorBody, *fault.Error) {
	f := fault.Of(err)
	b := ErrorBody{Code: f.Code, Message: f.Message, Retryable: f.Retryable(), Details: f.Details}
	if b.Code == fault.Internal || !b.Code.Known() {
		b.Code, b.Message, b.Retryable, b.Details = fault.Internal, internalMessage, true, nil
	}
	if b.Details == nil {
		b.Details = map[string]any{}
	}
	if dialect {
		b.OpenAIErrorFields = &OpenAIErrorFields{Type: OpenAIType(b.Code), Param: b.Details["param"]}
		if b.Param == nil {
			b.Param = b.Details["field"]
		}
		if model.Overflows(err) {
			b = overflowValue(b)
		}
	}
	return b, f
}

// overflowValue rewrites the refusal of an input that is too long so that OpenAI's clients recognise
// the refusal, by its code or by its words, and compact their history instead of retrying.
func overflowValue(b ErrorBody) ErrorBody {
	b.Message = "The prompt is too long (context length exceeded). " + b.Message
	b.Details = maps.Clone(b.Details)
	b.Details["reason"] = fault.ContextLengthExceeded
	if b.Code == fault.QuotaExceeded { // other refusals keep their released code, invalid_request
		b.Code, b.Type = fault.ContextLengthExceeded, OpenAIType(fault.ContextLengthExceeded)
	}
	return b
}

// OpenAIType returns the error type that OpenAI's clients know.
func OpenAIType(c fault.Code) string {
	switch s := Status(c); {
	case c == fault.Unauthorized:
		return "authentication_error"
	case c == fault.Forbidden, c == fault.PolicyBlocked:
		return "permission_error"
	case s == http.StatusTooManyRequests:
		return "rate_limit_error"
	case s >= 500:
		return "server_error"
	}
	return "invalid_request_error"
}

// RetryAfter returns the value of a Retry-After header.
func RetryAfter(d time.Duration) string { return strconv.Itoa(max(int(math.Ceil(d.Seconds())), 1)) }

// Failure is an error as the clients of a model API may see it. It encodes as the error object of
// the OpenAI-compatible routes.
type Failure struct {
	Code      fault.Code     `json:"code"`
	Message   string         `json:"message"`
	Retryable bool           `json:"retryable"`
	Details   map[string]any `json:"details"`
	// Type and Param are OpenAI's error type and the field at fault, or nil.
	Type  string `json:"type"`
	Param any    `json:"param"`
}

// FailureOf returns err as it is sent to the clients of a model API.
func FailureOf(err error) Failure {
	b, _ := ErrorOf(err, true)
	return Failure{b.Code, b.Message, b.Retryable, b.Details, b.Type, b.Param}
}

// ForAnthropic returns f with Anthropic's error type.
func (f Failure) ForAnthropic(correlationID string) AnthropicError {
	f.Type = anthropicType(f.Code)
	return AnthropicError{Type: "error", Error: f, CorrelationID: correlationID}
}

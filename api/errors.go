package api

import (
	"encoding/json"
	"maps"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

var statuses = map[fault.Code]int{
	fault.InvalidRequest: 400, fault.Unauthorized: 401, fault.Forbidden: 403, fault.PolicyBlocked: 403, fault.NotFound: 404,
	fault.MethodNotAllowed: 405, fault.Conflict: 409, fault.UnsupportedCapability: 409, fault.PayloadTooLarge: 413,
	fault.UnsupportedMediaType: 415, fault.RateLimited: 429, fault.QuotaExceeded: 429, fault.Internal: 500,
	fault.Unavailable: 503, fault.Timeout: 504, fault.LoopDetected: 508, fault.StepLimit: 422,
	fault.ContextLengthExceeded: 400,
}

// Status returns the HTTP status of an error code.
func Status(c fault.Code) int {
	if s, ok := statuses[c]; ok {
		return s
	}
	return http.StatusInternalServerError
}

// internalMessage is all that a client learns about an unexpected error.
const internalMessage = "Internal error; retry the request. If the error persists, give the correlation id to the operator."

// errorBody is the error object defined by the API documents.
type errorBody struct {
	Code      fault.Code     `json:"code"`
	Message   string         `json:"message"`
	Retryable bool           `json:"retryable"`
	Details   map[string]any `json:"details"`
	// openAIErrorFields adds the fields for OpenAI's clients; it is nil on all other routes.
	*openAIErrorFields
}

// openAIErrorFields contains the fields that OpenAI's clients read from an error in addition to its code and message.
type openAIErrorFields struct {
	Type  string `json:"type"`
	Param any    `json:"param"` // null when no field is at fault
}

// problemDetails is the same error in the format of RFC 9457.
type problemDetails struct {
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

// errorValue returns err as it is sent to clients; an internal error doesn't reveal its cause.
func errorValue(err error, dialect bool) (errorBody, *fault.Error) {
	f := fault.Of(err)
	b := errorBody{Code: f.Code, Message: f.Message, Retryable: f.Retryable(), Details: f.Details}
	if b.Code == fault.Internal || !b.Code.Known() {
		b.Code, b.Message, b.Retryable, b.Details = fault.Internal, internalMessage, true, nil
	}
	if b.Details == nil {
		b.Details = map[string]any{}
	}
	if dialect {
		b.openAIErrorFields = &openAIErrorFields{Type: openAIType(b.Code), Param: b.Details["param"]}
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
// it, by its code or by its words, and compact their history instead of retrying.
func overflowValue(b errorBody) errorBody {
	b.Message = "The prompt is too long (context length exceeded). " + b.Message
	b.Details = maps.Clone(b.Details)
	b.Details["reason"] = fault.ContextLengthExceeded
	if b.Code == fault.QuotaExceeded { // other refusals keep their released code, invalid_request
		b.Code, b.Type = fault.ContextLengthExceeded, openAIType(fault.ContextLengthExceeded)
	}
	return b
}

// openAIType returns the error type that OpenAI's clients know.
func openAIType(c fault.Code) string {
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

// boundRetry is the Retry-ListAfter, in seconds, for a quota that no time window resets: by then somebody may have raised it, and
// clients that retry automatically do no harm.
const boundRetry = "3600"

// RetryAfter returns the value of a Retry-After header.
func RetryAfter(d time.Duration) string { return strconv.Itoa(max(int(math.Ceil(d.Seconds())), 1)) }

// writeError responds with err and returns the status.
func (c *call) writeError(err error) int {
	b, f := errorValue(err, c.served.OpenAI)
	if c.served.TakesRuns && !c.handed {
		b.Details = maps.Clone(b.Details)
		b.Details["not_taken"] = true
	}
	status := c.responsesStatus(&b, f, Status(b.Code))
	if field := b.Details["field"]; b.Code == fault.Conflict && (field == "If-Match" || field == "If-None-Match") {
		status = http.StatusPreconditionFailed
	}
	h := c.w.Header()
	if f.RetryAfter > 0 {
		h.Set("Retry-After", RetryAfter(f.RetryAfter))
	} else if b.Code == fault.RateLimited || b.Code == fault.Unavailable {
		h.Set("Retry-After", "1")
	} else if b.Code == fault.QuotaExceeded {
		h.Set("Retry-After", boundRetry)
	}
	if b.Code == fault.QuotaExceeded && b.Details["run_error"] != nil { // or SDKs wait for Retry-After
		h.Set("X-Should-Retry", "false")
		if b.openAIErrorFields != nil {
			b.Type = "insufficient_quota" // by which frameworks tell it from a rate limit
		}
	}
	if f.ResponseTooLarge() { // SDKs repeat every 503, and each attempt is paid
		h.Del("Retry-After")
		h.Set("X-Should-Retry", "false")
	}
	c.outHeaders()
	tenantID := ""
	if c.auth != nil {
		tenantID = c.auth.TenantID
	}
	var out []byte
	if acceptsProblem(c.r.Header.Values("Accept")) {
		h.Set("Content-Type", "application/problem+json")
		out, _ = json.Marshal(problemDetails{
			Type: "about:blank", Title: string(b.Code), Status: status, Detail: b.Message, Code: b.Code,
			Retryable: b.Retryable, Details: b.Details, TenantID: tenantID, CorrelationID: c.correlationID,
		})
	} else if c.fromAnthropicClient() {
		h.Set("Content-Type", "application/json")
		out, _ = json.Marshal(c.anthropicError(err, tenantID))
	} else {
		h.Set("Content-Type", "application/json")
		body := map[string]any{"error": b, "correlation_id": c.correlationID}
		if tenantID != "" {
			body["tenant_id"] = tenantID
		}
		out, _ = json.Marshal(body)
	}
	h.Set("Content-Length", strconv.Itoa(len(out)+1))
	c.w.WriteHeader(status)
	if c.r.Method != http.MethodHead {
		_, _ = c.w.Write(append(out, '\n'))
	}
	return status
}

func acceptsProblem(accept []string) bool {
	for _, line := range accept {
		for _, part := range strings.Split(line, ",") {
			if kind, _, _ := strings.Cut(part, ";"); strings.EqualFold(strings.TrimSpace(kind), "application/problem+json") {
				return true
			}
		}
	}
	return false
}

// writeTimeout is the time limit for one write to a client that reads slowly.
const writeTimeout = 15 * time.Second

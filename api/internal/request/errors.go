package request

import (
	"encoding/json"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
)

// boundRetry is the Retry-After, in seconds, for a quota that no time window resets: by then somebody
// may have raised the quota, and clients that retry automatically do no harm.
const boundRetry = "3600"

// WriteError responds with err and returns the status.
func (c *Call) WriteError(err error) int {
	b, f := reply.ErrorOf(err, c.Route.OpenAI)
	if c.Route.TakesRuns && !c.Handed {
		b.Details = maps.Clone(b.Details)
		b.Details["not_taken"] = true
	}
	status := c.responsesStatus(&b, f, reply.Status(b.Code))
	if field := b.Details["field"]; b.Code == fault.Conflict && (field == "If-Match" || field == "If-None-Match") {
		status = http.StatusPreconditionFailed
	}
	h := c.Writer.Header()
	if f.RetryAfter > 0 {
		h.Set("Retry-After", reply.RetryAfter(f.RetryAfter))
	} else if b.Code == fault.RateLimited || b.Code == fault.Unavailable {
		h.Set("Retry-After", "1")
	} else if b.Code == fault.QuotaExceeded {
		h.Set("Retry-After", boundRetry)
	}
	if b.Code == fault.QuotaExceeded && b.Details["run_error"] != nil { // or SDKs wait for Retry-After
		h.Set("X-Should-Retry", "false")
		if b.OpenAIErrorFields != nil {
			b.Type = "insufficient_quota" // by which frameworks tell a quota from a rate limit
		}
	}
	if f.ResponseTooLarge() { // SDKs repeat every 503, and each attempt is paid
		h.Del("Retry-After")
		h.Set("X-Should-Retry", "false")
	}
	c.SetStandardHeaders()
	tenantID := ""
	if c.Auth != nil {
		tenantID = c.Auth.TenantID
	}
	var out []byte
	if acceptsProblem(c.Request.Header.Values("Accept")) {
		h.Set("Content-Type", "application/problem+json")
		out, _ = json.Marshal(reply.ProblemDetails{
			Type: "about:blank", Title: string(b.Code), Status: status, Detail: b.Message, Code: b.Code,
			Retryable: b.Retryable, Details: b.Details, TenantID: tenantID, CorrelationID: c.CorrelationID,
		})
	} else if c.FromAnthropicClient() {
		h.Set("Content-Type", "application/json")
		out, _ = json.Marshal(c.anthropicError(err, tenantID))
	} else {
		h.Set("Content-Type", "application/json")
		body := map[string]any{"error": b, "correlation_id": c.CorrelationID}
		if tenantID != "" {
			body["tenant_id"] = tenantID
		}
		out, _ = json.Marshal(body)
	}
	h.Set("Content-Length", strconv.Itoa(len(out)+1))
	c.Writer.WriteHeader(status)
	if c.Request.Method != http.MethodHead {
		_, _ = c.Writer.Write(append(out, '\n'))
	}
	return status
}

func acceptsProblem(accept []string) bool {
	for _, line := range accept {
		for _, part := range strings.Split(line, ",") {
			kind, _, _ := strings.Cut(part, ";")
			if strings.EqualFold(strings.TrimSpace(kind), "application/problem+json") {
				return true
			}
		}
	}
	return false
}

// AnthropicRequestID is the header from which Anthropic's libraries read the id of a request.
const AnthropicRequestID = "Request-Id"

// FromAnthropicClient reports whether the caller expects Anthropic's forms: on all paths of Messages,
// also unknown paths, and where Anthropic's libraries share a path with OpenAI's.
func (c *Call) FromAnthropicClient() bool {
	path := strings.TrimPrefix(c.Request.URL.Path, StackBPrefix)
	under := func(prefix string) bool { return path == prefix || strings.HasPrefix(path, prefix+"/") }
	onSharedPath := under("/v1/models") && c.Request.Header.Get("Anthropic-Version") != ""
	return under("/v1/messages") || onSharedPath
}

// anthropicError returns the body of an error response for Anthropic's libraries, and sets their
// headers. Without X-Should-Retry, the libraries repeat every 409 and 429, and wait as long as
// Retry-After says.
func (c *Call) anthropicError(err error, tenantID string) reply.AnthropicError {
	body := reply.FailureOf(err).ForAnthropic(c.CorrelationID)
	body.RequestID, body.TenantID = c.RequestID, tenantID
	h := c.Writer.Header()
	h.Set(AnthropicRequestID, c.RequestID)
	if h.Get("X-Should-Retry") == "" {
		h.Set("X-Should-Retry", strconv.FormatBool(body.Error.Retryable))
	}
	return body
}

// Within prefixes the field that an error names with name, which is the enclosing field of the body.
func Within(name string, err error) error {
	if err == nil {
		return nil
	}
	e := fault.Of(err)
	field, ok := e.Details["field"].(string)
	if !ok {
		return err
	}
	inner := *e
	inner.Details = nil
	for key, value := range e.Details {
		inner.With(key, value)
	}
	return inner.With("field", name+"."+field)
}

// longestRetryWait is the longest wait after which a client library should repeat a call by itself.
const longestRetryWait = time.Minute

// responsesStatus adapts an error of POST /v1/responses to its clients, and returns the status.
// The clients decide by the status whether to repeat a call: Codex repeats 403, and all repeat 409 and 5xx.
func (c *Call) responsesStatus(b *reply.ErrorBody, f *fault.Error, status int) int {
	if c.Route.Template != ResponsesPath {
		return status
	}
	if b.Details["reason"] == fault.ContextLengthExceeded {
		b.Code = fault.ContextLengthExceeded
	}

	quotaNeverResets := b.Code == fault.QuotaExceeded && f.RetryAfter == 0
	waitsLong := f.RetryAfter > longestRetryWait || quotaNeverResets
	c.Writer.Header().Set("X-Should-Retry", strconv.FormatBool(b.Retryable && !waitsLong))

	clientsRepeat := b.Code == fault.PolicyBlocked || status == http.StatusConflict || status >= 500
	if b.Retryable || !clientsRepeat {
		return status
	}
	b.Type = reply.OpenAIType(fault.InvalidRequest)
	return http.StatusBadRequest
}

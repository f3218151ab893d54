package reply

import (
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
)

// AnthropicError is an error in the form that Anthropic's libraries read. It also has the fields of
// the API's own form.
type AnthropicError struct {
	Type          string  `json:"type"`
	Error         Failure `json:"error"`
	RequestID     string  `json:"request_id,omitempty"`
	TenantID      string  `json:"tenant_id,omitempty"`
	CorrelationID string  `json:"correlation_id"`
}

func anthropicType(code fault.Code) string {
	switch Status(code) {
	case http.StatusUnauthorized:
		return "authentication_error"
	case http.StatusForbidden:
		return "permission_error"
	case http.StatusNotFound:
		return "not_found_error"
	case http.StatusRequestEntityTooLarge:
		return "request_too_large"
	case http.StatusTooManyRequests:
		return "rate_limit_error"
	case http.StatusServiceUnavailable:
		return "overloaded_error"
	case http.StatusGatewayTimeout:
		return "timeout_error"
	case http.StatusInternalServerError, http.StatusLoopDetected:
		return "api_error"
	}
	return "invalid_request_error"
}

package bedrock

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/model/provider/transport"
)

// messageOf returns the message in the body of a refusal.
func messageOf(r *transport.Refusal) string {
	var body struct {
		Message string `json:"message"`
		Capital string `json:"Message"` // of refusals before a request reaches the service
	}
	_ = json.Unmarshal(r.Body, &body) // an unreadable body adds nothing to the status
	if body.Message == "" {
		return body.Capital
	}
	return body.Message
}

func explain(r *transport.Refusal) transport.Failure {
	kind, _, _ := strings.Cut(r.Header.Get("X-Amzn-Errortype"), ":")
	f := r.Failure()
	if kind == "" && f.Kind == transport.NoModel && messageOf(r) == "" {
		return transport.Failure{Reason: "path not found; the backend's URL may be wrong"}
	}
	return refine(f, kind, messageOf(r))
}

// refine adds an exception to what the status says.
func refine(f transport.Failure, exception, message string) transport.Failure {
	f.Reason, f.Codes = cmp.Or(f.Reason, message), []string{exception}
	return f
}

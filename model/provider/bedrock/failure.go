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
		return transport.Failure{Reason: "it has nothing at this path; its URL may be wrong"}
	}
	return refine(f, kind, messageOf(r))
}

// refine says what an exception means, given what the status says. Its name begins with a small letter in streams.
func refine(f transport.Failure, exception, message string) transport.Failure {
	f.Reason = cmp.Or(f.Reason, message)
	text := strings.ToLower(message)
	switch strings.ToLower(exception) {
	case "throttlingexception", "servicequotaexceededexception":
		f.Kind = transport.Limited
	case "modelnotreadyexception", "modelerrorexception", "modelstreamerrorexception", "internalserverexception", "serviceunavailableexception":
		f.Kind = transport.Failed
	case "modeltimeoutexception":
		f.Kind = transport.TimedOut
	case "resourcenotfoundexception":
		f.Kind = transport.NoModel
	case "accessdeniedexception":
		f.Kind = transport.KeyRefused
		if strings.Contains(text, "access to the model") {
			f.Kind = transport.NoModel
		} else if strings.Contains(text, "prompt caching") {
			f.Kind = transport.Invalid
		}
	case "validationexception":
		f.Kind = transport.Invalid
		switch {
		case strings.Contains(text, "too long"), strings.Contains(text, "context length"):
			f.Kind = transport.TooLong
		case strings.Contains(text, "model identifier"), strings.Contains(text, "on-demand throughput"):
			f.Kind = transport.NoModel
		}
	}
	return f
}

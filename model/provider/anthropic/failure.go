package anthropic

import (
	"cmp"
	"encoding/json"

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
		return transport.Failure{Reason: "path not found; the backend's URL may be wrong"}
	}
	return e.refine(f)
}

// refine adds the error to what the status says.
func (e apiError) refine(f transport.Failure) transport.Failure {
	f.Reason = cmp.Or(f.Reason, e.Message)
	f.Codes = []string{e.Details.ErrorCode, e.Type}
	return f
}

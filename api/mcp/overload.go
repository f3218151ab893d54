package mcp

import (
	"net/http"
	"sync/atomic"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
)

// refusingWriter gives a response the status 429 if its call was refused for overload. The body is
// the tool's result, as for any other failure.
type refusingWriter struct {
	http.ResponseWriter
	refusal atomic.Pointer[fault.Error]
}

// note records err if it is a refusal for overload.
func (w *refusingWriter) note(err error) {
	if run.Overloaded(err) {
		w.refusal.Store(fault.Of(err))
	}
}

// WriteHeader implements http.ResponseWriter. The wrapped writer ignores all calls but the first.
func (w *refusingWriter) WriteHeader(status int) {
	if f := w.refusal.Load(); f != nil {
		w.Header().Set("Retry-After", reply.RetryAfter(f.RetryAfter))
		status = http.StatusTooManyRequests
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *refusingWriter) Write(b []byte) (int, error) {
	if w.refusal.Load() != nil {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(b)
}

package model

import (
	"context"
	"net/http"
)

// Trace is what a provider tells the gateway about a chat call beside its result. The provider sets
// the fields before it calls the sink or returns, from the goroutine that does so.
type Trace struct {
	// Ignored names the parameters that the model doesn't get, as chat completions call them. It is
	// ChatRequest.Extensions unless the provider replaces it.
	Ignored []string
	// Input has the counts of the input, if the backend reports them before the answer.
	Input *Usage
	// Billing is what has arrived so far about the cost of the call.
	Billing Billing
	// Partial is what had arrived of an answer if the call fails without returning a response.
	Partial *ChatResponse
	// ContextTokens is the context of this call if it may be smaller than the model's, or else 0.
	ContextTokens int64
	// Header is that of the latest HTTP response, for its rate limits. It may be nil.
	Header http.Header
	// KeepLimit is set by the gateway if the output limit enforces a run's limits. A provider that would
	// leave it out to fit the account's rate limit sets LimitRefused instead, and returns the refusal.
	KeepLimit, LimitRefused bool
}

type traceKey struct{}

// WithTrace returns a context for a provider call that fills in t.
func WithTrace(ctx context.Context, t *Trace) context.Context {
	return context.WithValue(ctx, traceKey{}, t)
}

// TraceOf returns the trace of a provider call. It is never nil.
func TraceOf(ctx context.Context) *Trace {
	if t, ok := ctx.Value(traceKey{}).(*Trace); ok {
		return t
	}
	return new(Trace)
}

// Extensions names the parameters of r that runs and most providers don't pass on.
func (r *ChatRequest) Extensions() (names []string) {
	for _, p := range [...]struct {
		name string
		set  bool
	}{
		{"top_k", r.TopK != nil},
		{"frequency_penalty", r.FrequencyPenalty != nil},
		{"presence_penalty", r.PresencePenalty != nil},
		{"reasoning_summary", r.ReasoningSummary != "" && r.ReasoningSummary != "none"},
		{"verbosity", r.Verbosity != ""},
		{"prompt_cache_key", r.PromptCacheKey != ""},
	} {
		if p.set {
			names = append(names, p.name)
		}
	}
	return names
}

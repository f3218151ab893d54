//go:build simulation

package lifecycle_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/ratelimit"
)

// A limit on tokens makes the node reduce its output limit, and a long answer is discarded and repeated.
// The model's log has no tokens for that attempt, so the feature billing fails if a buyer pays for it.
var _ = register(feature{
	name:     "discards",
	needs:    []string{"forwarding", "offers"},
	counters: []string{"discarded answers", "discarded answers of a seller", "whole long answers"},
	actions:  []action{{2, askForLongAnswer}},
	onEvent:  checkDiscards,
})

// The offers' cap covers both attempts, and no other answer is as long as the reduced limit.
const (
	reducedTokens    = 2800
	longAnswerTokens = 2900
)

// DefaultOutput makes the gateway treat the model like one that needs an output limit.
func (m loggingModel) DefaultOutput(string) int64 {
	if m.org.w.plan.has("discards") {
		return 128_000
	}
	return 0
}

// limitTokens refuses the first call for a long answer that has the full output limit.
func (m loggingModel) limitTokens(name string, req *model.ChatRequest) error {
	if !m.org.w.plan.has("discards") || req.MaxOutputTokens != nil || m.MaxOutput(name, req) != longAnswerTokens {
		return nil
	}
	if _, before := m.refused.LoadOrStore(req.Messages[len(req.Messages)-1].Content, true); before {
		return nil
	}

	limit := ratelimit.Limit{Unit: ratelimit.Tokens, Tokens: 4 * reducedTokens}
	return ratelimit.Wrap(fault.New(fault.RateLimited, "Too many tokens."), limit)
}

func reachedReducedLimit(req *model.ChatRequest, resp *model.ChatResponse) bool {
	reduced := req.MaxOutputTokens != nil && *req.MaxOutputTokens == reducedTokens
	return reduced && resp != nil && resp.FinishReason == "length"
}

func askForLongAnswer(d *draw) step {
	r := newPlainPurchase(d, fmt.Sprintf("/wait 1s\n/tokens %d", longAnswerTokens))
	r.create.Options.MaxTokens = oneOf(d, nil, nil, new(int64(4000)), new(int64(10_000)))
	if !sells(d) {
		r.host = 0
	}

	return newStep(func(w *world) {
		if r.host != 0 {
			w.acceptTerms(w.orgs[0], w.orgs[1], offeredFee)
			w.prepared()
		}
		w.submit(r)
		w.pass(time.Second)
	}, "ask for a long answer with %v", r)
}

func checkDiscards(w *world, r *modelRun, e *journalEvent) {
	if e.Type != event.ModelCompleted || r.forwarded {
		return
	}

	switch output := e.Payload.Usage.OutputTokens; {
	case strings.HasSuffix(e.Payload.Error.Message, "was discarded."):
		w.tally["discarded answers"]++
		if r.org.index > 0 {
			w.tally["discarded answers of a seller"]++
		}
	case e.Payload.Status != "ok":
	case output == reducedTokens:
		w.violate("a reduced limit shortens no answer", "%v: got %d tokens, want %d", r, output, longAnswerTokens)
	case output == longAnswerTokens:
		w.tally["whole long answers"]++
	}
}

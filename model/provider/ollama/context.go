package ollama

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
)

const (
	// leastContext is the context that every server gives to a model without being asked.
	leastContext = 4096
	// usualOutput is the room for an answer whose bound isn't known.
	usualOutput = 2048
	// mostOutput limits the room for answers with a generous bound, which they rarely use.
	mostOutput = 16_384
	// fewBytes is the least that the tokens of a text have on average.
	fewBytes = 3
)

// staying is how long the server keeps a model in memory after its last use, unless it is told otherwise.
const staying = 5 * time.Minute

// contextSizes are the contexts of a model, in tokens; 0 means unknown.
type contextSizes struct {
	own   int64 // its parameter num_ctx, which applies if a request names no context
	limit int64 // the longest that it can have
}

// unasked returns the context that the model has at least if a request names none.
func (c contextSizes) unasked() int64 { return cmp.Or(c.own, leastContext) }

// window is the context with which a model has been loaded.
type window struct {
	size  int64
	until time.Time // when a smaller one is enough again
}

// imageBytes is the length of a text with about as many tokens as an image.
const imageBytes = 4 << 10

// markupBytes is how many bytes each of the characters <, > and & counts.
const markupBytes = 6

// size returns the length of the request, as far as it says how many tokens there are.
func (r *request) size() (int, error) {
	plain, images := *r, 0
	plain.Messages = slices.Clone(r.Messages)
	for i := range plain.Messages {
		images += len(plain.Messages[i].Images)
		plain.Messages[i].Images = nil
	}
	body, err := jsonbody.Marshal(r.memo, &plain)
	size := body.Len() + images*imageBytes
	for _, piece := range body {
		for _, c := range []string{"<", ">", "&"} { // markup has more tokens than prose
			size += (markupBytes - 1) * bytes.Count(piece, []byte(c))
		}
	}
	return size, err
}

// fit asks for a context that a request fits into, and returns an error if the model can't have one.
func (p *Provider) fit(body *request) error {
	size, err := body.size()
	if err != nil {
		return err
	}
	output := int64(usualOutput)
	if body.Options.NumPredict != nil {
		output = *body.Options.NumPredict
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	sizes := p.contexts[body.Model]
	limit := sizes.limit
	if limit > 0 && int64(size) > limit {
		if least := model.LeastTokens(body.asked); least > limit {
			return p.client.Error(transport.Failure{
				Kind: transport.TooLong, Reason: fmt.Sprintf("the input has at least %d tokens, but the model's context window is %d",
					least, limit), Field: "messages",
			})
		}
	}
	need := sizes.unasked()
	for need < int64(size/fewBytes)+min(output, mostOutput) {
		need *= 2
	}
	if limit > 0 {
		need = min(need, limit)
	}
	p.useWindow(body, need)
	return nil
}

// useWindow sets the context of a request to need, or to the larger one that the model is loaded with.
// It never lowers the model's own setting. The caller holds p.mu.
func (p *Provider) useWindow(body *request, need int64) {
	now := time.Now()
	w := p.windows[body.Model]
	if need >= w.size || now.After(w.until) {
		if len(p.windows) >= maxModels {
			clear(p.windows)
		}
		w = window{need, now.Add(staying)}
		p.windows[body.Model] = w
	}
	if w.size > p.contexts[body.Model].unasked() {
		body.Options.NumCtx = w.size
	}
}

// contextOf returns the context that a request has at least.
func (p *Provider) contextOf(body *request) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()

	sizes := p.contexts[body.Model]
	tokens := max(body.Options.NumCtx, sizes.unasked())
	return min(tokens, cmp.Or(sizes.limit, tokens))
}

// grow doubles the context of a request that the server has refused as too long, up to the model's
// limit, and reports whether it did. The estimate of fit is too low for digits and some scripts.
func (p *Provider) grow(body *request, err error) bool {
	if !model.Overflows(err) {
		return false
	}
	size, err := body.size()
	p.mu.Lock()
	defer p.mu.Unlock()
	sizes := p.contexts[body.Model]
	tried := max(body.Options.NumCtx, sizes.unasked())
	limit := cmp.Or(sizes.limit, int64(size)+leastContext) // a token has at least one byte
	if err != nil || tried >= limit {
		return false
	}
	p.useWindow(body, min(2*tried, limit))
	return true
}

// shrink handles a failure that may be due to the context that was asked for: if the server lacks the memory for it, the request is too
// long, and shorter ones must not fail with it.
func (p *Provider) shrink(body *request, err error) error {
	var refusal *transport.Refusal
	if body.Options.NumCtx == 0 || !errors.As(err, &refusal) || !strings.Contains(messageOf(refusal), "memory") {
		return err
	}
	p.mu.Lock()
	delete(p.windows, body.Model)
	p.mu.Unlock()
	return p.client.Error(transport.Failure{
		Kind: transport.TooLong, Cause: refusal, Field: "messages",
		Reason: fmt.Sprintf("the input needs a context window of %d tokens, but the server reported: %s",
			body.Options.NumCtx, messageOf(refusal)),
	})
}

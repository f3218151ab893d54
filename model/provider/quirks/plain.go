package quirks

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
	"github.com/nexixai/agentos/model/provider/transport"
)

// ChatFunc is model.Provider.Chat.
type ChatFunc = func(context.Context, string, *model.ChatRequest, func(model.Delta) error) (*model.ChatResponse, error)

// Plain is the last resort after a refusal whose wording no adapter knows. The zero value is ready for use.
type Plain struct{ until Cache[time.Time] }

// plainFor is short, because the refusal may have been chance and the parameters change the answers.
const plainFor = time.Minute

// Retry returns chat with one more attempt, without the request's optional parameters. The node then
// applies the stop sequences. Only a success is remembered.
func (p *Plain) Retry(chat ChatFunc) ChatFunc {
	return func(ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
		if time.Now().Before(p.until.Of(ctx, name, req)) {
			return sendPlain(ctx, chat, name, req, sink)
		}
		resp, first := chat(ctx, name, req, sink)
		if _, refused := errors.AsType[*transport.Refusal](first); !refused || resp != nil || !params.MayBeAtFault(first) ||
			len(req.Stop) == 0 && params.Of(req)&params.Optional&^params.Ignored(ctx) == 0 {
			return resp, first
		}
		resp, err := sendPlain(ctx, chat, name, req, sink)
		if err == nil {
			p.until.Keep(ctx, name, req, time.Now().Add(plainFor))
		}
		return resp, err
	}
}

func sendPlain(
	ctx context.Context, chat ChatFunc, name string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	plain := *params.Optional.Omit(req)
	plain.Stop, plain.ParallelToolCalls, plain.Tools = nil, nil, slices.Clone(req.Tools)
	for i := range plain.Tools {
		plain.Tools[i].Strict = false
	}
	return WithStops(req.Stop, sink, func(sink func(model.Delta) error) (*model.ChatResponse, error) {
		return chat((params.Of(req) & params.Optional).Omitted(ctx), name, &plain, sink)
	})
}

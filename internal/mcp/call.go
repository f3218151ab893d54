package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sending"
)

// maxRounds is how often a request is repeated for a server that asks nothing but wants to be called again.
const maxRounds = 10

// Result is what a successful call returns.
type Result struct {
	// Output is JSON: the structured content if the other parts only repeat it, otherwise what the
	// only text says, otherwise the list of all parts. It has no bytes of images or sounds.
	Output json.RawMessage
	// Images has the bytes of the images that Output describes, in its order.
	Images [][]byte
}

// Call calls a tool, whose input is a JSON object. A failure that the tool reports is
// fault.InvalidRequest. After fault.Unavailable and fault.Timeout the call may have had its effect,
// unless the error wraps ErrUnsent. The error is a *Question if the server wants to know something first.
func (s *Session) Call(ctx context.Context, name string, input json.RawMessage) (Result, error) {
	return s.start(ctx, &sdk.CallToolParams{Name: name, Arguments: input})
}

type metaKey struct{}

// WithMeta returns a context in which each call has a member in its _meta.
func WithMeta(ctx context.Context, name string, value json.RawMessage) context.Context {
	return context.WithValue(ctx, metaKey{}, sdk.Meta{name: value})
}

// start makes a call in the background, since it outlives ctx if the server holds it for a question.
func (s *Session) start(ctx context.Context, params *sdk.CallToolParams) (Result, error) {
	if s.Ended() {
		return Result{}, s.errEnded()
	}
	release := s.listen(ctx)
	calling, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c := s.calls.add(cancel)
	s.tasks.Go(func() {
		defer s.calls.finish(c)
		defer release()
		var sent sending.Trace
		c.err = s.withClient(calling, c, func(client *sdk.ClientSession) (err error) {
			c.result, err = s.call(sent.Watch(calling), client, params)
			return err
		})
		if c.err != nil && sent.Unsent() {
			c.err = unsent(c.err)
		}
	})
	return s.await(ctx, c)
}

// await waits for the result of a call or for its next question.
func (s *Session) await(ctx context.Context, c *openCall) (Result, error) {
	select {
	case <-c.done:
	case q := <-c.questions:
		return Result{}, s.hold(c, q)
	case <-ctx.Done():
		c.cancel()
		if <-c.done; errors.Is(c.err, ErrUnsent) {
			return Result{}, unsent(ctx.Err())
		} else if c.err != nil {
			return Result{}, ctx.Err()
		}
	}
	return c.result, c.err
}

// call calls a tool, and repeats that as long as the server asks for nothing else.
func (s *Session) call(ctx context.Context, client *sdk.ClientSession, params *sdk.CallToolParams) (Result, error) {
	listPinned(ctx, client, params.Name)

	for range maxRounds {
		if meta, ok := ctx.Value(metaKey{}).(sdk.Meta); ok {
			params.Meta = maps.Clone(meta) // the SDK adds its own members
		}
		x := &exchange{method: "tools/call"}
		decoded, err := client.CallTool(x.attach(ctx), params)
		// The raw result is usable even if the SDK rejects it for a kind of content that it doesn't know.
		result, ok := decodeResult(x.result.Load())
		switch asks := err == nil && decoded.NeedsInput(); {
		case !x.written.Load() && s.shared != nil && errors.Is(err, sdk.ErrConnectionClosed):
			s.ended.Store(true)
			return Result{}, s.errEnded()
		case !ok:
			return Result{}, s.explain(ctx, x, err, fmt.Sprintf("call %.100s", params.Name))
		case asks && len(decoded.InputRequests) > 0:
			return Result{}, s.question(decoded)
		case asks && decoded.RequestState == "":
			return Result{}, fault.New(fault.RateLimited, "The MCP server %.200s is rate limiting requests.", s.host)
		case asks:
			params = &sdk.CallToolParams{Name: params.Name, Arguments: params.Arguments, RequestState: decoded.RequestState}
		case result.ResultType == "input_required":
			return Result{}, s.errNoForm()
		case result.IsError:
			return Result{}, fault.New(fault.InvalidRequest, "%s", s.credentials.Message(result.failure()))
		default:
			return result.success()
		}
	}
	return Result{}, fault.New(fault.Unavailable,
		"The MCP server %.200s failed to complete the tool call %.100s: too many round trips.", s.host, params.Name).
		With("service", s.host)
}

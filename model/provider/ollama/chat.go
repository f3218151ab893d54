package ollama

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
	"github.com/nexixai/agentos/model/provider/toolnames"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

// Chat implements model.Provider.
func (p *Provider) Chat(ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	if err := p.client.RefusePDFs(name, req); err != nil {
		return nil, err
	}
	return toolnames.Rules{}.Chat(ctx, name, req, sink, p.plain.Retry(p.chat))
}

// lacks are the parameters that the format doesn't have.
const lacks = params.Summary | params.Verbosity | params.CacheKey | params.Parallel | params.Strict | params.CacheControl

func (p *Provider) chat(
	ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	body := encode(name, req)
	if err := p.fit(body); err != nil {
		return nil, err
	}
	resp, err := p.send(ctx, body, req)
	for err != nil && p.grow(body, err) {
		resp, err = p.send(ctx, body, req)
	}
	if err != nil {
		return nil, p.shrink(body, err)
	}
	defer resp.Close()
	(lacks | params.Effort.If(body.Think == nil)).Report(ctx, req)
	model.TraceOf(ctx).ContextTokens = p.contextOf(body)
	a := answer{client: p.client, Answer: turns.Answer{Dialect: dialect, Odd: p.client.Odd, Sink: sink}}
	return a.response(ctx, a.read(resp))
}

// send requests an answer. Models that can't think refuse the request to do so, which is remembered.
func (p *Provider) send(ctx context.Context, body *request, req *model.ChatRequest) (*transport.Response, error) {
	form := p.forms.Of(ctx, body.Model, req)
	if !form.NoEffort {
		body.Think = think(req.ReasoningEffort)
	}
	resp, err := p.client.Do(ctx, transport.Request{Path: "/api/chat", Body: body, Model: body.Model, Memo: req.Memo})
	var refusal *transport.Refusal
	if body.Think == nil || !errors.As(err, &refusal) || refusal.Status != http.StatusBadRequest {
		return resp, err
	}
	if form, _ = form.Learn(messageOf(refusal)); !form.NoEffort {
		return nil, err
	}
	body.Think = nil
	if resp, err = p.client.Do(ctx, transport.Request{Path: "/api/chat", Body: body, Model: body.Model, Memo: req.Memo}); err == nil {
		p.forms.Keep(ctx, body.Model, req, form)
	}
	return resp, err
}

// piece is one line of an answer.
type piece struct {
	Message    message     `json:"message"`
	Done       bool        `json:"done"`
	DoneReason string      `json:"done_reason"`
	Input      turns.Count `json:"prompt_eval_count"`
	Output     turns.Count `json:"eval_count"`
	Error      string      `json:"error"`
}

// answer assembles a streamed answer.
type answer struct {
	turns.Answer
	client *transport.Client
	last   piece
}

// read reads the lines of an answer up to the last one.
func (a *answer) read(resp *transport.Response) error {
	var next piece
	for {
		line, err := resp.Line()
		if errors.Is(err, io.EOF) {
			return a.client.Odd("a truncated response")
		}
		if err != nil {
			return err
		}

		next = piece{}
		if err := resp.DecodeChunk(line, &next); err != nil {
			return err
		}
		if next.Error != "" {
			return a.client.Error(transport.Failure{Reason: next.Error})
		}
		if err := a.add(&next.Message); err != nil {
			return err
		}
		if next.Done {
			if a.last = next; next.DoneReason == "load" || next.DoneReason == "unload" {
				return a.client.Odd("a model load or unload status instead of a completion")
			}
			resp.Drain()
			return nil
		}
	}
}

func (a *answer) add(m *message) error {
	if err := a.Reasoning(m.Thinking); err != nil {
		return err
	}
	if err := a.Text(m.Content); err != nil {
		return err
	}
	for _, c := range m.ToolCalls {
		if err := a.Call(c.ID, c.Function.Name); err != nil {
			return err
		}
		if err := a.EndCall(c.Function.Arguments); err != nil {
			return err
		}
	}
	return nil
}

func (a *answer) response(ctx context.Context, err error) (*model.ChatResponse, error) {
	stop := a.last.DoneReason
	if a.last.Done {
		stop = cmp.Or(stop, "stop") // older servers don't say why
	}
	// Older servers leave out the input if they have the prompt in their cache; the gateway then counts.
	input, output := int64(a.last.Input), int64(a.last.Output)
	resp, err := a.End(ctx, stop, &model.Usage{InputTokens: input, OutputTokens: output, TotalTokens: input + output}, err)
	if resp == nil {
		return nil, err
	}
	m := &resp.Message
	if m.Reasoning != "" && len(m.ToolCalls) > 0 { // after a plain answer nobody needs it any more
		if own, err := json.Marshal(thoughts{m.Reasoning}); err == nil {
			m.Vendor = turns.State(dialect, []turns.Block{{Own: own}, {Text: len(m.Content)}})
		}
	}
	return resp, err
}

// messageOf returns the message in the body of a refusal.
func messageOf(r *transport.Refusal) string {
	var body struct {
		Error string `json:"error"`
	}
	_ = json.Unmarshal(r.Body, &body) // an unreadable body adds nothing to the status
	return body.Error
}

func explain(r *transport.Refusal) transport.Failure {
	f, message := r.Failure(), messageOf(r)
	if message == "" && f.Kind == transport.NoModel {
		return transport.Failure{Reason: "path not found; the backend's URL may be wrong"}
	}
	f.Reason = cmp.Or(message, f.Reason)
	return f
}

// Size implements transport.Chunk.
func (p *piece) Size() int {
	size := len(p.Message.Content) + len(p.Message.Thinking)
	for _, c := range p.Message.ToolCalls {
		size += len(c.Function.Arguments)
	}
	return size
}

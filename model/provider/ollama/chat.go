package ollama

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

// Chat implements model.Provider.
func (p *Provider) Chat(ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	if err := p.client.RefusePDFs(name, req); err != nil {
		return nil, err
	}
	var names turns.Names
	body := encode(name, req, &names)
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
	a := answer{client: p.client, Answer: turns.Answer{Names: &names, Odd: p.client.Odd, Sink: sink}}
	if err = a.read(resp); err != nil && (sink == nil || !a.Begun()) {
		return nil, err // the caller has seen nothing, and may ask another backend
	}
	return a.response(), err
}

// send requests an answer. Models that can't think refuse the request to do so, which is remembered.
func (p *Provider) send(ctx context.Context, body *request, req *model.ChatRequest) (*transport.Response, error) {
	form := p.forms.Of(ctx, body.Model, req)
	if !form.NoEffort {
		body.Think = think(req.ReasoningEffort)
	}
	resp, err := p.client.Do(ctx, transport.Request{Path: "/api/chat", Body: body, Memo: req.Memo})
	var refusal *transport.Refusal
	if body.Think == nil || !errors.As(err, &refusal) || refusal.Status != http.StatusBadRequest {
		return resp, err
	}
	if form, _ = form.Learn(messageOf(refusal)); !form.NoEffort {
		return nil, err
	}
	body.Think = nil
	if resp, err = p.client.Do(ctx, transport.Request{Path: "/api/chat", Body: body, Memo: req.Memo}); err == nil {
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
			return a.client.Odd("an answer that broke off")
		}
		if err != nil {
			return err
		}
		if err := transport.DecodeChunk(resp, line, &next); err != nil {
			return err
		}
		if next.Error != "" {
			return a.client.Error(failure(transport.Failure{}, next.Error))
		}
		if err := a.add(&next.Message); err != nil {
			return err
		}
		if next.Done {
			if a.last = next; next.DoneReason == "load" || next.DoneReason == "unload" {
				return a.client.Odd("no answer, but loaded or unloaded the model")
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

func (a *answer) response() *model.ChatResponse {
	stop := a.last.DoneReason
	if a.last.Done {
		stop = cmp.Or(stop, "stop") // older servers don't say why
	}
	// Older servers leave out the input if they have the prompt in their cache; the gateway then counts.
	input, output := int64(a.last.Input), int64(a.last.Output)
	resp := a.Response(dialect, stop, &model.Usage{InputTokens: input, OutputTokens: output, TotalTokens: input + output})
	m := &resp.Message
	if m.Reasoning != "" && len(m.ToolCalls) > 0 { // after a plain answer nobody needs it any more
		if own, err := json.Marshal(thoughts{m.Reasoning}); err == nil {
			m.Vendor = turns.State(dialect, []turns.Block{{Own: own}, {Text: len(m.Content)}})
		}
	}
	return resp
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
		return transport.Failure{Reason: "it has nothing at this path; its URL may be wrong"}
	}
	return failure(f, message)
}

// failure says what a message of the server means, given what the status says.
func failure(f transport.Failure, message string) transport.Failure {
	if message != "" {
		f.Reason = message
	}
	if exceedsContext(message) {
		f.Kind = transport.TooLong
	}
	return f
}

func exceedsContext(message string) bool {
	return strings.Contains(message, "exceeds the context") || strings.Contains(message, "exceeds maximum context") ||
		strings.Contains(message, "exceeds the available context")
}

// Scan implements transport.Scannable.
func (p *piece) Scan(s *transport.Scanner) {
	*p = piece{}
	for name := range s.Members() {
		switch string(name) {
		case "message":
			p.Message.scan(s)
		case "done":
			p.Done = s.Bool()
		case "done_reason", "prompt_eval_count", "eval_count", "error": // only in the last line
			s.Fail()
		default:
			s.Skip(name)
		}
	}
}

func (m *message) scan(s *transport.Scanner) {
	for name := range s.Members() {
		switch string(name) {
		case "role":
			m.Role = s.Text()
		case "content":
			m.Content = s.Text()
		case "thinking":
			m.Thinking = s.Text()
		case "images", "tool_calls", "tool_name", "tool_call_id":
			if !s.Null() {
				s.Fail()
			}
		default:
			s.Skip(name)
		}
	}
}

package openai

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/toolnames"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

const chatPath = "/chat/completions"

// maxTries limits the forms in which one call is sent to an API. Services name one parameter at a time.
const maxTries = 12

// Chat implements model.Provider. If the service refuses a parameter by name, the call is repeated in the form that it wants, which
// may be through the Responses API.
func (p *Provider) Chat(ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	rules := toolnames.Rules{LetterFirst: p.dialect.Load().name == "gemini" || strings.Contains(name, "gemini"), Properties: isClaude(name)}
	return rules.Chat(ctx, name, req, sink, p.plain.Retry(p.negotiate))
}

// negotiate sends a request until it has a form that the model takes.
func (p *Provider) negotiate(
	ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	req = p.dialect.Load().withFinalFormat(name, req)
	f := p.forms.Of(ctx, name, req)
	api, forced := p.apiOf(name, req, f)
	if api == ResponsesAPI {
		resp, err := p.respond(ctx, name, req, f, sink)
		if forced || resp != nil || !lacksResponses(err) {
			return resp, err
		}
		f = form{api: ChatAPI, learned: true}
	}
	for tries := 1; ; tries++ {
		d := p.dialectOf(f)
		if d.documents == "" {
			if err := p.client.RefusePDFs(name, req); err != nil {
				return nil, err
			}
		}
		body := d.newRequest(name, req, f, sink != nil)
		if f.effortNone {
			body.ReasoningEffort = "none"
		}
		body.dropped.Report(ctx, req)
		var cut *quirks.Stopper
		if body.Stop == nil && len(req.Stop) > 0 {
			cut = &quirks.Stopper{Words: req.Stop}
		}
		resp, err := p.chat(ctx, d, body, cut, sink)
		body.countCache(resp)
		if err == nil {
			p.remember(ctx, name, req, f)
		}
		if err == nil || resp != nil || tries == maxTries {
			return resp, err
		}
		if !forced && f.api == "" && needsResponses(err, body) {
			resp, err := p.respond(ctx, name, req, form{api: ResponsesAPI, learned: true}, sink)
			if resp != nil || !lacksResponses(err) {
				return resp, err
			}
			f.api = ChatAPI
		}
		var ok bool
		if f, ok = f.learn(err, body); !ok || f.defersToGateway(ctx, err) {
			return nil, err
		}
		f.learned = true
	}
}

func (p *Provider) chat(ctx context.Context, d *dialect, body *chatRequest, cut *quirks.Stopper, sink func(model.Delta) error) (*model.ChatResponse, error) {
	resp, err := p.client.Do(ctx, transport.Request{
		Path: chatPath, Body: body, Model: body.Model, Memo: body.memo,
		Close: p.dialect.Load().closesAfterStream, // the server's dialect, whereas d may be the model's
	})
	if err != nil {
		return nil, err
	}
	defer resp.Close()
	// OpenRouter sends the signed thoughts of other models after their tool calls.
	b := &builder{d: d, client: p.client, cut: cut, trace: model.TraceOf(ctx), early: d.name != "openrouter" || isClaude(body.Model)}
	b.trace.Billing = model.Billing{} // an earlier form of the request may have left its own
	if sink == nil || resp.IsJSON() { // some send a failure like this, or can't stream
		err = p.whole(resp, b, sink)
	} else {
		err = p.stream(resp, b, sink)
	}
	if rest := cut.Rest(); err == nil && rest != "" {
		err = b.say(rest, sink)
	}
	if err == nil && sink != nil && b.early && len(b.calls) > 0 {
		if state := b.state(); state != nil && (b.passed == nil || !bytes.Equal(state.Data, b.passed.Data)) {
			err = sink(model.Delta{Vendor: state}) // it came after the calls had begun
		}
	}
	if err != nil {
		return b.partial(), err
	}
	return b.response()
}

// whole reads an answer in one piece.
func (p *Provider) whole(resp *transport.Response, b *builder, sink func(model.Delta) error) error {
	raw, err := resp.Rest()
	if err != nil {
		return err
	}
	var answer chatAnswer
	b.limit.received = len(raw)
	if err := resp.DecodeChunk(raw, &answer); err != nil {
		return err
	}
	p.addBilling(&b.trace.Billing, answer.Model, answer.Usage)
	if err := p.inside(&answer, b.d); err != nil {
		return err
	}
	if len(answer.Choices) == 0 {
		return p.client.Odd("a response with no choices")
	}
	choice := &answer.Choices[0]
	b.finish, b.native, b.usage = choice.FinishReason, choice.Native, answer.Usage
	return b.pass(&choice.Message, true, sink)
}

// stream reads the events of a stream up to its end, and passes its parts to sink.
func (p *Provider) stream(resp *transport.Response, b *builder, sink func(model.Delta) error) error {
	var chunk chatAnswer
	var closed bool // the latest chunk has the usage and nothing of the answer; some servers count in every chunk
	for {
		event, err := resp.Event()
		done := err == nil && string(event.Data) == "[DONE]"
		if done && b.finish == "" && closed { // Snowflake sends no finish reason
			b.finish = "stop"
		}
		if done || errors.Is(err, io.EOF) { // some servers omit [DONE]
			if b.finish == "" {
				return p.client.Odd("a truncated response")
			}
			resp.Drain()
			return nil
		}
		if err != nil {
			return err
		}

		b.limit.received += len(event.Data)
		chunk = chatAnswer{Choices: chunk.Choices[:0]}
		if err := resp.DecodeChunk(event.Data, &chunk); err != nil {
			return err
		}
		p.addBilling(&b.trace.Billing, chunk.Model, chunk.Usage)
		if err := p.inside(&chunk, b.d); err != nil {
			return err
		}

		closed = false
		for _, u := range []*usage{chunk.Usage, chunk.Groq.Usage} {
			if u != nil {
				b.usage, b.trace.Input = u, turns.Plausible(b.d.count(u))
				closed = true
			}
		}
		for i := range chunk.Choices {
			c := &chunk.Choices[i]
			if c.Index != 0 {
				continue
			}

			closed = closed && c.Delta.empty()
			if err := b.pass(&c.Delta, false, sink); err != nil {
				return err
			}
			if c.FinishReason != "" {
				b.finish, b.native = c.FinishReason, c.Native
			}
		}
	}
}

// say adds a text, and passes it on.
func (b *builder) say(text string, sink func(model.Delta) error) error {
	b.text.WriteString(text)
	if text == "" || sink == nil {
		return nil
	}
	return sink(model.Delta{Text: text, Refusal: b.refused})
}

// textOf returns what a message, or a part of one, adds to the text. Another node sends a refusal's
// words as the content, and then once more as the refusal.
func (b *builder) textOf(m *message) string {
	earlier := b.text.String()
	if b.cut != nil {
		earlier = b.uncut.String()
		b.uncut.WriteString(m.Content.text)
	}

	firstRefusal := m.Refusal.text != "" && !b.refused
	if firstRefusal && m.Refusal.text == earlier+m.Content.text {
		return m.Content.text
	}
	return m.Content.text + m.Refusal.text
}

// pass adds a message, or a part of one, and passes it on.
func (b *builder) pass(m *message, whole bool, sink func(model.Delta) error) error {
	if !b.limit.admit(m) {
		return b.client.TooLarge("a response with too many values")
	}

	said := b.textOf(m)
	pieces := b.add(m, whole)
	if text := m.thoughts(); text != "" && sink != nil {
		if err := sink(model.Delta{Reasoning: text}); err != nil {
			return err
		}
	}
	if err := b.say(b.cut.Push(said), sink); err != nil || sink == nil {
		return err
	}
	for i := range pieces {
		d := model.Delta{ToolCall: &pieces[i]}
		if d.ToolCall.Name != "" && b.early {
			if d.ToolCall.Early = true; d.ToolCall.Index == 0 || len(b.callMore[d.ToolCall.Index]) > 0 {
				if !b.limit.admitJoin() {
					return b.client.TooLarge("a response with too many parts")
				}
				d.Vendor = b.state()
				b.passed = d.Vendor
			}
		}
		if err := sink(d); err != nil {
			return err
		}
	}
	return nil
}

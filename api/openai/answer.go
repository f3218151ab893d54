package openai

import (
	"cmp"
	"strings"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	wire "github.com/nexixai/agentos/model/provider/openai"
)

// Dialect implements models.OpenAI.
type Dialect struct {
	// Vocabulary reads tokens that clients send for embedding; without it, they are refused.
	Vocabulary Vocabulary
}

var (
	_ models.OpenAI   = Dialect{}
	_ models.Exchange = (*Chat)(nil)
)

// Chat implements models.OpenAI.
func (Dialect) Chat(body *strictjson.Object) (models.Exchange, error) {
	c, err := ReadChat(body)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Embeddings implements models.OpenAI.
func (d Dialect) Embeddings(body *strictjson.Object, served func(modelRef string) string) (models.OpenAIEmbed, error) {
	e, err := ReadEmbed(body, d.Vocabulary.behind(served))
	if err != nil {
		return nil, err
	}
	return e, nil
}

// extras are the fields that the node adds to OpenAI's own.
type extras struct {
	PolicyOutcome *model.PolicyOutcome `json:"policy_outcome,omitempty"`
	Route         *model.RouteTaken    `json:"route,omitempty"`
	LatencyMS     *int64               `json:"latency_ms,omitempty"`
	CorrelationID string               `json:"correlation_id,omitempty"`
	TenantID      string               `json:"tenant_id,omitempty"`
}

func newExtras(o model.PolicyOutcome, r model.RouteTaken, latencyMS int64, a models.AnswerInfo) extras {
	return extras{PolicyOutcome: &o, Route: &r, LatencyMS: &latencyMS, CorrelationID: a.CorrelationID, TenantID: a.TenantID}
}

type usage struct {
	PromptTokens     int64          `json:"prompt_tokens"`
	CompletionTokens int64          `json:"completion_tokens"`
	TotalTokens      int64          `json:"total_tokens"`
	Input            *inputDetails  `json:"prompt_tokens_details,omitempty"`
	Output           *outputDetails `json:"completion_tokens_details,omitempty"`
}

type inputDetails struct {
	CachedTokens     int64 `json:"cached_tokens"`
	CacheWriteTokens int64 `json:"cache_write_tokens,omitempty"`
}

type outputDetails struct {
	ReasoningTokens int64 `json:"reasoning_tokens"`
}

func newUsage(u model.Usage) *usage {
	w := &usage{PromptTokens: u.InputTokens, CompletionTokens: u.OutputTokens, TotalTokens: u.TotalTokens}
	if u.CachedInputTokens > 0 || u.CacheWriteTokens > 0 {
		w.Input = &inputDetails{u.CachedInputTokens, u.CacheWriteTokens}
	}
	if u.ReasoningTokens > 0 {
		w.Output = &outputDetails{u.ReasoningTokens}
	}
	return w
}

type function struct {
	Name      string `json:"name,omitempty"`
	Arguments string `json:"arguments"`
}

type toolCall struct {
	Index    *int     `json:"index,omitempty"` // in streamed chunks only
	ID       string   `json:"id,omitempty"`
	Type     string   `json:"type,omitempty"`
	Function function `json:"function"`

	more wire.Members // of the model's vendor
}

// MarshalJSON implements json.Marshaler.
func (c toolCall) MarshalJSON() ([]byte, error) {
	type plain toolCall
	return c.more.AddTo(rawjson.MustMarshal(plain(c))), nil
}

type message struct {
	Role      string     `json:"role"`
	Content   *string    `json:"content"`
	Refusal   *string    `json:"refusal"`
	Reasoning string     `json:"reasoning_content,omitempty"`
	ToolCalls []toolCall `json:"tool_calls,omitempty"`

	more wire.Members // of the model's vendor
}

// MarshalJSON implements json.Marshaler.
func (m message) MarshalJSON() ([]byte, error) {
	type plain message
	return m.more.AddTo(rawjson.MustMarshal(plain(m))), nil
}

type choice struct {
	Index        int       `json:"index"`
	Message      message   `json:"message"`
	Logprobs     *struct{} `json:"logprobs"`
	FinishReason string    `json:"finish_reason"`
}

// Whole implements models.Exchange.
func (c *Chat) Whole(r *model.ChatResult, a models.AnswerInfo) []byte {
	more, moreOfCalls := vendorFields(&r.Message, &r.PolicyOutcome)
	m := message{Role: "assistant", Content: &r.Message.Content, Reasoning: r.Message.Reasoning, more: more}
	for _, call := range r.Message.ToolCalls {
		m.ToolCalls = append(m.ToolCalls, toolCall{ID: call.ID, Type: "function", Function: function{call.Name, rawjson.TextOrRaw(call.Arguments)}, more: moreOfCalls[call.ID]})
	}
	if r.Message.Refused {
		m.Refusal = &r.Message.Content
	}
	if len(m.ToolCalls) > 0 && r.Message.Content == "" {
		m.Content = nil
	}
	return rawjson.MustMarshal(struct {
		ID      string   `json:"id"`
		Object  string   `json:"object"`
		Created int64    `json:"created"`
		Model   string   `json:"model"`
		Choices []choice `json:"choices"`
		Usage   *usage   `json:"usage"`
		extras
	}{
		a.ID, "chat.completion", a.Created.Unix(), r.Route.Backend + "/" + r.Route.Model,
		[]choice{{Message: m, FinishReason: finish(r)}},
		newUsage(r.Usage), newExtras(r.PolicyOutcome, r.Route, r.LatencyMS, a),
	})
}

func finish(r *model.ChatResult) string {
	if r.FinishReason == "" {
		return "stop"
	}
	return r.FinishReason
}

// chunkHead holds the fields that are the same in all chunks of a stream.
type chunkHead struct {
	ID      string `json:"id"`
	Object  string `json:"object"`
	Created int64  `json:"created"`
	Model   string `json:"model"`
}

type delta struct {
	Role      string     `json:"role,omitempty"`
	Content   *string    `json:"content,omitempty"`
	Refusal   string     `json:"refusal,omitempty"`
	Reasoning string     `json:"reasoning_content,omitempty"`
	ToolCalls []toolCall `json:"tool_calls,omitempty"`

	more wire.Members // of the model's vendor
}

// MarshalJSON implements json.Marshaler.
func (d delta) MarshalJSON() ([]byte, error) {
	type plain delta
	return d.more.AddTo(rawjson.MustMarshal(plain(d))), nil
}

type pieceChoice struct {
	Index        int     `json:"index"`
	Delta        delta   `json:"delta"`
	FinishReason *string `json:"finish_reason"`
}

// chunk is one chunk of a stream.
type chunk struct {
	chunkHead
	Choices []pieceChoice `json:"choices"`
	extras
}

// chunkWithUsage is a chunk for a client that asked for usage: every chunk then has the member, which is null in all but the
// last.
type chunkWithUsage struct {
	chunk
	Usage *usage `json:"usage"`
}

func (c *Chat) frame(choices []pieceChoice, u *usage, x extras) []byte {
	piece := chunk{chunkHead: c.head, Choices: choices, extras: x}
	if c.includeUsage {
		return event(rawjson.MustMarshal(chunkWithUsage{piece, u}))
	}
	return event(rawjson.MustMarshal(piece))
}

// First implements models.Exchange: the chunk with the role. The answering model isn't known yet, so the chunks contain the
// requested name; the last one contains the route.
func (c *Chat) First(a models.AnswerInfo) []byte {
	c.head = chunkHead{ID: a.ID, Object: "chat.completion.chunk", Created: a.Created.Unix(), Model: c.model}
	empty := ""
	return c.frame([]pieceChoice{{Delta: delta{Role: "assistant", Content: &empty}}}, nil, extras{})
}

// Delta implements models.Exchange. Tool calls that aren't early wait for the end: only then is it known what else clients have
// to return with them, and clients read that from a call's first piece.
func (c *Chat) Delta(d model.Delta) []byte {
	w := delta{Reasoning: d.Reasoning}
	if d.Text != "" {
		w.Content = &d.Text
	}
	c.state = cmp.Or(d.Vendor, c.state)
	if call := d.ToolCall; call != nil && call.Early {
		piece := toolCall{Index: &call.Index, Function: function{Name: call.Name, Arguments: call.Arguments}}
		if call.Index == c.calls {
			_, more := vendorFields(&model.Message{Vendor: c.state, ToolCalls: []model.ToolCall{{ID: call.ID}}}, &model.PolicyOutcome{})
			piece.ID, piece.Type, piece.more = call.ID, "function", more[call.ID]
			c.calls, c.state, c.carried = c.calls+1, nil, c.carried || piece.more != nil
		}
		w.ToolCalls = []toolCall{piece}
	}
	if w.Content == nil && w.Reasoning == "" && w.ToolCalls == nil {
		return nil
	}
	return c.piece(w)
}

func (c *Chat) piece(d delta) []byte { return c.frame([]pieceChoice{{Delta: d}}, nil, extras{}) }

// lateCalls returns the pieces with the tool calls that weren't early, and with what the model's vendor adds to the message.
func (c *Chat) lateCalls(r *model.ChatResult) []byte {
	var b []byte
	late := r.Message
	if c.state != nil && !c.carried && c.calls > 0 && len(late.ToolCalls) > 0 { // it came after the first call had begun
		if _, more := vendorFields(&late, &r.PolicyOutcome); more[late.ToolCalls[0].ID] != nil {
			b = c.piece(delta{ToolCalls: []toolCall{{Index: new(0), more: more[late.ToolCalls[0].ID]}}})
		}
	}
	late.ToolCalls = late.ToolCalls[min(c.calls, len(late.ToolCalls)):]
	more, moreOfCalls := vendorFields(&late, &r.PolicyOutcome)
	if len(more) > 0 {
		b = append(b, c.piece(delta{more: more})...)
	}
	for i, call := range late.ToolCalls {
		i += c.calls
		begin := toolCall{Index: &i, ID: call.ID, Type: "function", Function: function{Name: call.Name}, more: moreOfCalls[call.ID]}
		rest := toolCall{Index: &i, Function: function{Arguments: rawjson.TextOrRaw(call.Arguments)}}
		b = append(append(b, c.piece(delta{ToolCalls: []toolCall{begin}})...), c.piece(delta{ToolCalls: []toolCall{rest}})...)
	}
	return b
}

// Last implements models.Exchange: the tool calls, the finish reason, the usage if requested, and the end of the stream.
func (c *Chat) Last(r *model.ChatResult, a models.AnswerInfo) []byte {
	reason := finish(r)
	end := []pieceChoice{{FinishReason: &reason}}
	x := newExtras(r.PolicyOutcome, r.Route, r.LatencyMS, a)
	b := c.lateCalls(r)
	if r.Message.Refused {
		b = append(b, c.piece(delta{Refusal: r.Message.Content})...)
	}
	if c.includeUsage {
		b = append(append(b, c.frame(end, nil, extras{})...), c.frame([]pieceChoice{}, newUsage(r.Usage), x)...)
	} else {
		b = append(b, c.frame(end, nil, x)...)
	}
	return append(b, "data: [DONE]\n\n"...)
}

// event formats data as one server-sent event. JSON made by encoding/json contains no line breaks.
func event(data []byte) []byte {
	b := make([]byte, 0, len(data)+8)
	b = append(b, "data: "...)
	b = append(b, data...)
	return append(b, "\n\n"...)
}

// KeepAlive implements models.Exchange with a comment, which every reader of server-sent events skips.
func (*Chat) KeepAlive() []byte { return []byte(": keep-alive\n\n") }

// Failed implements models.Exchange. The error ends the stream: "[DONE]" doesn't follow.
//
// It is sent twice, because some clients see an error only in a frame without choices, and others skip
// such frames. The AI SDK gets only the first: it reads on after an error, and would report the error
// twice, or forget it in its finish reason.
func (*Chat) Failed(f reply.Failure, a models.AnswerInfo) []byte {
	frame := struct {
		CorrelationID string        `json:"correlation_id"`
		Error         reply.Failure `json:"error"`
		Choices       []pieceChoice `json:"choices,omitempty"`
	}{CorrelationID: a.CorrelationID, Error: f}

	first := event(rawjson.MustMarshal(frame))
	if mayBeAISDK(a.UserAgent) {
		return first
	}

	frame.Choices = []pieceChoice{{FinishReason: new("error")}}
	return append(first, event(rawjson.MustMarshal(frame))...)
}

// mayBeAISDK reports whether a User-Agent may be that of the AI SDK. Its older versions don't name
// themselves, and browsers don't let it, so the JavaScript runtimes count too.
func mayBeAISDK(userAgent string) bool {
	product, _, _ := strings.Cut(userAgent, "/")

	switch product {
	case "Mozilla", "node", "undici", "Bun", "Deno":
		return true
	}
	return strings.Contains(userAgent, "ai-sdk")
}

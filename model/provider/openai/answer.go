package openai

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

// content is a string, null, or a list of parts.
type content struct {
	text     string
	thoughts string
	parts    []json.RawMessage // those with thoughts, as they came
}

// maxPartValues is the maximum number of JSON values in a content that is a list of parts.
const maxPartValues = 50_000

// UnmarshalJSON implements json.Unmarshaler.
func (c *content) UnmarshalJSON(raw []byte) error {
	if raw[0] != '[' {
		return decodeString(raw, &c.text)
	}
	if rawjson.CountValues(raw, maxPartValues) > maxPartValues {
		return transport.ErrTooManyValues
	}

	var parts []json.RawMessage
	if err := json.Unmarshal(raw, &parts); err != nil {
		return err
	}

	var text, thoughts strings.Builder
	for _, raw := range parts {
		var part struct {
			Type     string
			Text     string
			Thinking []struct{ Text string }
		}
		if err := json.Unmarshal(raw, &part); err != nil {
			return err
		}
		text.WriteString(part.Text)
		if part.Type == thinkingParts {
			c.parts = append(c.parts, raw)
		}
		for _, t := range part.Thinking {
			thoughts.WriteString(t.Text)
		}
	}
	c.text = text.String()
	c.thoughts = thoughts.String()
	return nil
}

// decodeString decodes a valid JSON value, which must be a string or null.
func decodeString(raw []byte, s *string) error {
	switch raw[0] {
	case '"':
		*s = unquote(raw)
		return nil
	case 'n':
		return nil
	}
	return errors.New("openai: expected a string")
}

// unquote returns the value of a JSON string, with U+FFFD in the place of invalid UTF-8.
func unquote(raw []byte) string {
	var short [64]byte
	text, _ := jsontext.AppendUnquote(short[:0], raw) // it reports only what it has replaced
	return string(text)
}

type receivedCall struct {
	Index    *int   `json:"index"`
	ID       string `json:"id"`
	Function struct {
		Name      string    `json:"name"`
		Arguments arguments `json:"arguments"`
	} `json:"function"`

	More Members `json:",embed"`
}

// arguments are JSON in a string; some servers send the object itself.
type arguments string

// UnmarshalJSON implements json.Unmarshaler.
func (a *arguments) UnmarshalJSON(raw []byte) error {
	if raw[0] == '{' {
		*a = arguments(raw)
		return nil
	}
	return decodeString(raw, (*string)(a))
}

// text is a string; a service may have anything else under the same name.
type text string

// UnmarshalJSON implements json.Unmarshaler.
func (t *text) UnmarshalJSON(raw []byte) error {
	if raw[0] == '"' {
		*t = text(unquote(raw))
	}
	return nil
}

// message is an answer, or one part of a streamed answer.
type message struct {
	Content   content        `json:"content"`
	Refusal   content        `json:"refusal"`
	ToolCalls []receivedCall `json:"tool_calls"`

	More Members `json:",embed"`
}

// thoughts returns what the model thinks, as readers see it.
func (m *message) thoughts() string {
	for _, name := range []string{reasoningContent, reasoning} {
		raw := m.More[name]
		if len(raw) > len(`""`) && raw[0] == '"' {
			return unquote(raw)
		}
	}
	return m.Content.thoughts
}

// kept returns the JSON values of a message that become part of the service's state.
func (m *message) kept() []json.RawMessage {
	values := m.More.appendExtra(slices.Clip(m.Content.parts))
	for i := range m.ToolCalls {
		values = m.ToolCalls[i].More.appendExtra(values)
	}
	return values
}

// size returns about how many bytes the message adds to an answer.
func (m *message) size() int {
	size := len(m.Content.text) + len(m.Content.thoughts) + len(m.Refusal.text)
	for i := range m.ToolCalls {
		size += len(m.ToolCalls[i].Function.Arguments)
	}
	for _, value := range m.kept() {
		size += len(value)
	}
	return size
}

// empty reports whether a message has no text, thoughts or tool calls.
func (m *message) empty() bool {
	return m.Content.text == "" && m.Refusal.text == "" && m.thoughts() == "" && len(m.ToolCalls) == 0
}

type choice struct {
	Index        int     `json:"index"`
	Message      message `json:"message"`
	Delta        message `json:"delta"`
	FinishReason string  `json:"finish_reason"`
	Native       string  `json:"native_finish_reason"`
}

type chatAnswer struct {
	Model   text     `json:"model"`
	Choices []choice `json:"choices"`
	Usage   *usage   `json:"usage"`
	Groq    struct {
		Usage *usage `json:"usage"`
	} `json:"x_groq"`
	Error json.RawMessage `json:"error"`
	Code  json.RawMessage `json:"code"` // of an error that is only a text
}

// Size implements transport.Chunk.
func (a *chatAnswer) Size() (size int) {
	for i := range a.Choices {
		size += a.Choices[i].Message.size() + a.Choices[i].Delta.size()
	}
	return size
}

// builder assembles an answer.
type builder struct {
	d        *dialect
	client   *transport.Client
	trace    *model.Trace
	early    bool               // see model.ToolCallDelta
	passed   *model.VendorState // the latest that the sink has got
	text     strings.Builder
	cut      *quirks.Stopper
	uncut    strings.Builder // the content as it came, if there is a cut
	thoughts strings.Builder
	parts    []json.RawMessage
	calls    []model.ToolCall
	more     pieces      // of the message
	callMore []pieces    // of each call
	places   map[int]int // from the server's index of a call to the index in calls
	refused  bool
	finish   string
	native   string
	usage    *usage
	limit    stateLimit
}

// maxCalls is the maximum number of tool calls in one answer.
const maxCalls = 128

// add adds a message but for its text, which is complete or one part of a stream, and returns the deltas of its tool calls with their indexes in calls.
func (b *builder) add(m *message, whole bool) []model.ToolCallDelta {
	b.thoughts.WriteString(m.thoughts())
	b.parts = append(b.parts, m.Content.parts...)
	b.more.add(m.More)
	b.refused = b.refused || m.Refusal.text != ""
	var pieces []model.ToolCallDelta
	for i := range m.ToolCalls {
		c := &m.ToolCalls[i]
		at := i
		if !whole {
			at = b.place(c)
		}
		if at < 0 || at >= maxCalls {
			continue
		}
		for len(b.calls) <= at {
			b.calls = append(b.calls, model.ToolCall{})
			b.callMore = append(b.callMore, nil)
		}
		call := &b.calls[at]
		if len(call.Arguments) == 0 && c.Function.Arguments == "null" { // so that a streaming client gets an object too
			c.Function.Arguments = "{}"
		}
		piece := model.ToolCallDelta{Index: at, Arguments: string(c.Function.Arguments)}
		if call.Name == "" && c.Function.Name != "" {
			if call.ID = c.ID; call.ID == "" {
				call.ID = id.New(id.ToolCall)
			}
			call.Name = c.Function.Name
			piece.ID, piece.Name = call.ID, call.Name
		}
		call.Arguments = append(call.Arguments, c.Function.Arguments...)
		b.callMore[at].add(c.More)
		pieces = append(pieces, piece)
	}
	return pieces
}

// place returns the index in calls of a streamed piece, or -1 if the server's index is mad.
func (b *builder) place(c *receivedCall) int {
	last := len(b.calls) - 1
	if c.Index == nil { // without indexes, a new id or name means a new call
		if c.ID != "" && (last < 0 || b.calls[last].ID != c.ID) || c.ID == "" && c.Function.Name != "" || last < 0 {
			return len(b.calls)
		}
		return last
	}
	if *c.Index < 0 || *c.Index >= maxCalls {
		return -1
	}
	at, known := b.places[*c.Index]
	if !known { // some servers start with 1
		at = len(b.calls)
	}
	// Some servers send the index 0 for all calls.
	if c.ID != "" && at < len(b.calls) && b.calls[at].ID != "" && b.calls[at].ID != c.ID {
		at = len(b.calls)
	}
	if b.places == nil {
		b.places = map[int]int{}
	}
	b.places[*c.Index] = at
	return at
}

// partial returns what had been received when a stream broke off, or nil if that was nothing.
func (b *builder) partial() *model.ChatResponse {
	if b.text.Len() == 0 && len(b.calls) == 0 && b.thoughts.Len() == 0 {
		b.trace.Partial = b.whole()
		return nil
	}
	return b.whole()
}

func (b *builder) whole() *model.ChatResponse {
	return &model.ChatResponse{
		Message:      model.Message{Role: "assistant", Content: b.text.String(), ToolCalls: b.calls, Reasoning: b.thoughts.String(), Vendor: b.state(), Refused: b.refused},
		FinishReason: b.finish, Usage: turns.Plausible(b.d.count(b.usage)),
	}
}

// state returns what the service wants back with the message.
func (b *builder) state() *model.VendorState {
	more := maps.Clone(b.more)
	if len(b.parts) > 0 {
		delete(more, thinkingParts)
		more.add(Members{thinkingParts: encode([]json.RawMessage{joined("", b.parts, maxJoinDepth)})})
	}
	if b.d.thoughts == "" || more[reasoningDetails] != nil { // the latter have the text as well
		delete(more, reasoning)
		delete(more, reasoningContent)
	}
	s := State{Message: more.joined(maxJoinDepth)}
	for i, more := range b.callMore {
		if len(more) > 0 {
			if s.Calls == nil {
				s.Calls = map[string]Members{}
			}
			s.Calls[b.calls[i].ID] = more.joined(maxJoinDepth)
		}
	}
	return s.Vendor(b.d.name)
}

// interrupted reports whether an end reason means that the service itself gave up the answer.
func interrupted(reason string) bool {
	return slices.Contains([]string{"error", "insufficient_system_resource", "abort"}, reason) || strings.Contains(reason, "malformed_function_call")
}

// response returns the complete answer. Tool calls are as the model wrote them, even if their arguments aren't JSON or were cut off.
func (b *builder) response() (*model.ChatResponse, error) {
	reason, native := strings.ToLower(b.finish), strings.ToLower(b.native)
	empty := b.text.Len() == 0 && len(b.calls) == 0
	if !interrupted(reason) && empty && interrupted(native) {
		reason = native
	}
	if turns.Garbled(reason) || turns.Garbled(native) {
		return b.partial(), b.client.Error(transport.Failure{Kind: transport.Garbled, Reason: "the model's response was malformed"})
	}
	if interrupted(reason) {
		return b.partial(), b.client.Error(transport.Failure{Reason: "the server aborted the response: " + reason})
	}
	if empty && b.d.emptyIsTooLong && reason != "length" {
		return nil, b.client.Error(transport.Failure{Kind: transport.TooLong, Reason: "the response is empty, which " +
			"usually means that the prompt is longer than the model's context"})
	}
	for i := range b.calls {
		if b.calls[i].Name == "" {
			return b.partial(), b.client.Odd("a tool call without a name")
		}
		cutOff := i == len(b.calls)-1 && turns.FinishReason(reason, true) == "length"
		if turns.NoArguments(b.calls[i].Arguments) && !cutOff {
			b.calls[i].Arguments = json.RawMessage("{}")
		}
	}
	resp := b.whole()
	if b.cut != nil && b.cut.Done {
		reason = "stop"
	}
	resp.FinishReason = turns.FinishReason(reason, len(b.calls) > 0)
	return resp, nil
}

// usage has the counts of all services under the names that they use.
type usage struct {
	PromptTokens     int64 `json:"prompt_tokens"`
	CompletionTokens int64 `json:"completion_tokens"`
	TotalTokens      int64 `json:"total_tokens"`
	Prompt           struct {
		Cached  int64 `json:"cached_tokens"`
		Written int64 `json:"cache_write_tokens"`
	} `json:"prompt_tokens_details"`
	Completion struct {
		Reasoning int64 `json:"reasoning_tokens"`
	} `json:"completion_tokens_details"`
	// Mistral's names for cached tokens, and DeepSeek's.
	PromptToken struct {
		Cached int64 `json:"cached_tokens"`
	} `json:"prompt_token_details"`
	NumCached int64 `json:"num_cached_tokens"`
	CacheHit  int64 `json:"prompt_cache_hit_tokens"`

	raw []byte // for the cost, which DecodeUsage would round like a count
}

// count returns the usage as the gateway counts it: cached tokens are part of the input, and reasoning is part of the output.
func (d *dialect) count(u *usage) *model.Usage {
	if u == nil {
		return nil
	}
	m := &model.Usage{InputTokens: max(u.PromptTokens, 0), OutputTokens: max(u.CompletionTokens, 0), ReasoningTokens: max(u.Completion.Reasoning, 0)}
	if d.thoughtsBeside {
		m.OutputTokens += m.ReasoningTokens
	}
	// What only the total has was produced as well: Gemini leaves thoughts, and at times all output, out of the other counts.
	m.OutputTokens = max(m.OutputTokens, u.TotalTokens-m.InputTokens)
	m.ReasoningTokens = min(m.ReasoningTokens, m.OutputTokens)
	m.CachedInputTokens = max(u.Prompt.Cached, u.PromptToken.Cached, u.NumCached, u.CacheHit, 0)
	if m.CachedInputTokens > m.InputTokens { // xAI at times counts them beside the prompt
		m.InputTokens += m.CachedInputTokens
	}
	m.CacheWriteTokens = min(max(u.Prompt.Written, 0), m.InputTokens-m.CachedInputTokens)
	m.TotalTokens = m.InputTokens + m.OutputTokens
	return m
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *usage) UnmarshalJSON(raw []byte) error {
	type plain usage
	turns.DecodeUsage(raw, (*plain)(u))
	u.raw = bytes.Clone(raw)
	return nil
}

// ofEmbedding returns the usage of an embedding call, for which some servers report only the total.
func (u *usage) ofEmbedding() *model.Usage {
	if u == nil {
		return nil
	}
	input := max(u.PromptTokens, u.TotalTokens)
	return turns.Plausible(&model.Usage{InputTokens: input, TotalTokens: input})
}

// addBilling adds what a response, or one of its chunks, says about its cost to b.
func (p *Provider) addBilling(b *model.Billing, name text, u *usage) {
	if name != "" { // Azure's first chunk has none
		b.Model = string(name)
	}
	if u != nil && p.dialect.Load().reportsCost {
		b.CostNUSD = turns.OpenRouterCost(u.raw)
	}
}

package anthropic

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

// event is one event of a stream; its type says which fields are set.
type event struct {
	Type    string `json:"type"`
	Message struct {
		Model json.RawMessage `json:"model"`
		Usage usage           `json:"usage"`
	} `json:"message"`
	ContentBlock json.RawMessage `json:"content_block"`
	Delta        struct {
		Text        string `json:"text"`
		Thinking    string `json:"thinking"`
		Signature   string `json:"signature"`
		PartialJSON string `json:"partial_json"`
		StopReason  string `json:"stop_reason"`
		Sequence    string `json:"stop_sequence"`
	} `json:"delta"`
	Usage usage    `json:"usage"`
	Error apiError `json:"error"`
}

// answer assembles a streamed answer.
type answer struct {
	turns.Answer
	client *transport.Client
	trace  *model.Trace
	open   block // the block that is being received
	stop   string
	usage  *model.Usage
	// sequence is the stop sequence that ended the answer, or "".
	sequence string
}

// block is a block that is being received.
type block struct {
	kind                string
	fields              map[string]json.RawMessage // of a block that only the vendor reads
	thinking, signature strings.Builder
	input               json.RawMessage // of a tool call, if it came at once
}

// read reads the events of an answer up to its end.
func (a *answer) read(resp *transport.Response) error {
	var e event
	for {
		frame, err := resp.Event()
		if errors.Is(err, io.EOF) {
			if a.stop == "" {
				return a.client.Odd("a truncated response")
			}
			return nil // some servers omit the last event
		}
		if err != nil {
			return err
		}

		e = event{}
		if err := resp.DecodeChunk(frame.Data, &e); err != nil {
			return err
		}
		if done, err := a.add(&e); err != nil {
			return err
		} else if done {
			resp.Drain()
			return nil
		}
	}
}

// add adds an event to the answer, and reports whether it is the last one.
func (a *answer) add(e *event) (bool, error) {
	switch e.Type {
	case "message_start":
		_ = json.Unmarshal(e.Message.Model, &a.trace.Billing.Model) // an answer can do without the name

		e.Message.Usage.Output = nil // a placeholder, which would pass for the count of an answer that breaks off
		if a.count(e.Message.Usage); turns.Plausible(a.usage) != nil {
			a.trace.Input = new(*a.usage)
		}
	case "content_block_start":
		return false, a.begin(e.ContentBlock)
	case "content_block_delta":
		return false, a.extend(e)
	case "content_block_stop":
		return false, a.end()
	case "message_delta":
		a.count(e.Usage)
		if e.Delta.StopReason == "pause_turn" { // only tools that the service runs itself can lead to this, and none are offered
			return true, a.client.Error(transport.Failure{Reason: "the server interrupted the response"})
		}
		if turns.Garbled(e.Delta.StopReason) {
			return true, a.client.Error(transport.Failure{Kind: transport.Garbled, Reason: "the model's response was malformed: " + e.Delta.StopReason})
		}
		a.stop, a.sequence = cmp.Or(e.Delta.StopReason, a.stop), cmp.Or(e.Delta.Sequence, a.sequence)
	case "message_stop":
		a.stop = cmp.Or(a.stop, "end_turn")
		return true, nil
	case "error":
		return true, a.client.Error(e.Error.refine(transport.Failure{}))
	}
	return false, nil // a ping, or an event of a later version
}

func (a *answer) begin(raw json.RawMessage) error {
	var b struct {
		Type  string          `json:"type"`
		Text  string          `json:"text"`
		ID    string          `json:"id"`
		Name  string          `json:"name"`
		Input json.RawMessage `json:"input"`
	}
	if err := a.client.Decode(raw, &b); err != nil {
		return err
	}
	a.open = block{kind: b.Type, input: b.Input}
	switch b.Type {
	case "text":
		return a.Text(b.Text)
	case "tool_use":
		return a.Call(b.ID, b.Name)
	}
	return a.client.Decode(raw, &a.open.fields)
}

// extend adds a piece to the open block.
func (a *answer) extend(e *event) error {
	d := &e.Delta
	switch a.open.kind {
	case "":
		return a.client.Odd("a response chunk without a start event")
	case "text":
		return a.Text(d.Text)
	case "tool_use":
		return a.Arguments(d.PartialJSON)
	}
	a.open.signature.WriteString(d.Signature)
	a.open.thinking.WriteString(d.Thinking)
	return a.Reasoning(d.Thinking)
}

// end completes the open block.
func (a *answer) end() error {
	open := &a.open
	defer func() { a.open = block{} }()
	switch open.kind {
	case "", "text":
		a.EndText()
		return nil
	case "tool_use":
		return a.EndCall(open.input)
	}
	for name, text := range map[string]*strings.Builder{"thinking": &open.thinking, "signature": &open.signature} {
		if text.Len() > 0 {
			value, err := json.Marshal(text.String())
			if err != nil {
				return err
			}
			open.fields[name] = value
		}
	}
	own, err := json.Marshal(open.fields)
	if err != nil {
		return err
	}
	return a.Own(own)
}

// usage has the counts of an answer so far. Fields that an event leaves out keep their value.
type usage struct {
	Input      *int64 `json:"input_tokens"`
	CacheWrite *int64 `json:"cache_creation_input_tokens"`
	CacheRead  *int64 `json:"cache_read_input_tokens"`
	Output     *int64 `json:"output_tokens"`
	Writes     *struct {
		Long int64 `json:"ephemeral_1h_input_tokens"`
	} `json:"cache_creation"`
	Details *struct {
		Thinking int64 `json:"thinking_tokens"`
	} `json:"output_tokens_details"`
}

// count updates the usage. The service counts cached input beside the rest; the gateway counts it within.
func (a *answer) count(u usage) {
	if u.Input == nil && u.Output == nil {
		return
	}
	if a.usage == nil {
		a.usage = &model.Usage{}
	}
	m := a.usage
	uncached := m.InputTokens - m.CachedInputTokens - m.CacheWriteTokens
	for _, c := range []struct {
		from *int64
		to   *int64
	}{{u.Input, &uncached}, {u.CacheRead, &m.CachedInputTokens}, {u.CacheWrite, &m.CacheWriteTokens}, {u.Output, &m.OutputTokens}} {
		if c.from != nil {
			*c.to = min(max(*c.from, 0), maxTokens)
		}
	}
	if u.Writes != nil {
		m.LongCacheWriteTokens = min(max(u.Writes.Long, 0), m.CacheWriteTokens)
	}
	if u.Details != nil {
		m.ReasoningTokens = min(max(u.Details.Thinking, 0), m.OutputTokens)
	}
	m.InputTokens = uncached + m.CachedInputTokens + m.CacheWriteTokens
	m.TotalTokens = m.InputTokens + m.OutputTokens
}

// maxTokens is more than any model can have in one call.
const maxTokens = 1 << 40

// UnmarshalJSON implements json.Unmarshaler.
func (u *usage) UnmarshalJSON(raw []byte) error {
	type plain usage
	turns.DecodeUsage(raw, (*plain)(u))
	return nil
}

// Size implements transport.Chunk.
func (e *event) Size() int {
	d := &e.Delta
	return len(e.ContentBlock) + len(d.Text) + len(d.Thinking) + len(d.Signature) + len(d.PartialJSON)
}

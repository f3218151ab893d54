package bedrock

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

// event is the payload of a frame, whose type says which fields are set.
type event struct {
	Index int `json:"contentBlockIndex"`
	Start struct {
		ToolUse *toolUse `json:"toolUse"`
	} `json:"start"`
	Delta struct {
		Text      string          `json:"text"`
		ToolUse   *toolDelta      `json:"toolUse"`
		Reasoning *reasoningDelta `json:"reasoningContent"`
	} `json:"delta"`
	StopReason string `json:"stopReason"`
	Usage      *usage `json:"usage"`
	Message    string `json:"message"` // of an exception
}

type toolDelta struct {
	Input string `json:"input"`
}

type reasoningDelta struct {
	Text      string `json:"text"`
	Signature string `json:"signature"`
	Redacted  string `json:"redactedContent"`
}

// answer assembles an answer.
type answer struct {
	turns.Answer
	client *transport.Client
	open   openReasoning
	stop   string
	usage  *usage
}

// openReasoning is reasoning that is being received.
type openReasoning struct{ text, signature, redacted strings.Builder }

// think adds a piece of reasoning.
func (a *answer) think(d reasoningDelta) error {
	a.open.text.WriteString(d.Text)
	a.open.signature.WriteString(d.Signature)
	a.open.redacted.WriteString(d.Redacted)
	return a.Reasoning(d.Text)
}

// readWhole reads an answer in one piece.
func (a *answer) readWhole(resp *transport.Response) error {
	var body struct {
		Output struct {
			Message struct {
				Content []block `json:"content"`
			} `json:"message"`
		} `json:"output"`
		StopReason string `json:"stopReason"`
		Usage      *usage `json:"usage"`
	}
	if err := resp.JSON(&body); err != nil {
		return err
	}
	if a.stop, a.usage = body.StopReason, body.Usage; a.stop == "" {
		return a.client.Odd("an incomplete response")
	}
	for _, b := range body.Output.Message.Content {
		var err error
		switch {
		case b.ToolUse != nil:
			if err = a.Call(b.ToolUse.ID, b.ToolUse.Name); err == nil {
				err = a.Arguments(string(b.ToolUse.Input))
			}
		case b.Reasoning != nil:
			text := cmp.Or(b.Reasoning.Text, &reasoningText{})
			err = a.think(reasoningDelta{Text: text.Text, Signature: text.Signature, Redacted: b.Reasoning.Redacted})
		default:
			err = a.Text(b.Text)
		}
		if err != nil {
			return err
		}
		if err := a.end(); err != nil {
			return err
		}
	}
	return a.judge()
}

// readStream reads the frames of an answer up to the last one, which has the usage.
func (a *answer) readStream(resp *transport.Response) error {
	var e event
	stream := bufio.NewReader(resp)
	var buffer []byte
	for {
		f, err := readFrame(stream, buffer)
		switch {
		case errors.Is(err, io.EOF) && a.stop != "":
			return a.judge()
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return a.client.Odd("a truncated response")
		case errors.Is(err, errFrame):
			return a.client.Odd("a corrupt response chunk")
		case err != nil:
			return err
		}

		buffer = f.Payload
		e = event{}
		if err := resp.DecodeChunk(f.Payload, &e); err != nil {
			return err
		}
		if kind := f.header(":message-type"); kind != "event" {
			return a.client.Error(refine(transport.Failure{}, f.header(":exception-type")+f.header(":error-code"), e.Message+f.header(":error-message")))
		}
		if err := a.add(f.header(":event-type"), &e); err != nil {
			return err
		}
	}
}

// add adds a frame to the answer.
func (a *answer) add(kind string, e *event) error {
	switch kind {
	case "contentBlockStart":
		if e.Start.ToolUse != nil {
			return a.Call(e.Start.ToolUse.ID, e.Start.ToolUse.Name)
		}
	case "contentBlockDelta":
		d := &e.Delta
		switch {
		case d.ToolUse != nil:
			return a.Arguments(d.ToolUse.Input)
		case d.Reasoning != nil:
			return a.think(*d.Reasoning)
		}
		return a.Text(d.Text)
	case "contentBlockStop":
		return a.end()
	case "messageStop":
		a.stop = e.StopReason
	case "metadata":
		a.usage = e.Usage
	}
	return nil
}

// end completes the latest block.
func (a *answer) end() error {
	own := reasoning{Redacted: a.open.redacted.String()}
	if own.Redacted == "" && a.open.signature.Len() > 0 { // without a signature, no model wants it back
		own.Text = &reasoningText{Text: a.open.text.String(), Signature: a.open.signature.String()}
	}
	a.open = openReasoning{}
	if own == (reasoning{}) {
		a.EndText()
		return nil
	}

	raw, err := json.Marshal(block{Reasoning: &own})
	if err != nil {
		return err
	}
	return a.Own(raw)
}

// judge returns an error if the end reason means that the model failed.
func (a *answer) judge() error {
	if turns.Garbled(a.stop) {
		return a.client.Error(transport.Failure{Kind: transport.Garbled, Reason: "the model's response was malformed: " + a.stop})
	}
	return nil
}

// maxTokens is more than any model can have in one call.
const maxTokens = 1 << 40

// usage counts cached tokens beside the others.
type usage struct {
	Input      int64 `json:"inputTokens"`
	Output     int64 `json:"outputTokens"`
	CacheRead  int64 `json:"cacheReadInputTokens"`
	CacheWrite int64 `json:"cacheWriteInputTokens"`
	Writes     []struct {
		TTL    model.CacheTTL `json:"ttl"`
		Tokens int64          `json:"inputTokens"`
	} `json:"cacheDetails"`
}

// model returns the usage as the gateway counts it: cached tokens are part of the input.
func (u *usage) model() *model.Usage {
	if u == nil {
		return nil
	}
	count := func(n int64) int64 { return min(max(n, 0), maxTokens) }
	m := &model.Usage{CachedInputTokens: count(u.CacheRead), CacheWriteTokens: count(u.CacheWrite), OutputTokens: count(u.Output)}
	for _, w := range u.Writes {
		if w.TTL == model.CacheLong {
			m.LongCacheWriteTokens = min(count(w.Tokens), m.CacheWriteTokens)
		}
	}
	m.InputTokens = count(u.Input) + m.CachedInputTokens + m.CacheWriteTokens
	m.TotalTokens = m.InputTokens + m.OutputTokens
	return m
}

// UnmarshalJSON implements json.Unmarshaler.
func (u *usage) UnmarshalJSON(raw []byte) error {
	type plain usage
	turns.DecodeUsage(raw, (*plain)(u))
	return nil
}

// Size implements transport.Chunk.
func (e *event) Size() int {
	size := len(e.Delta.Text)
	if use := e.Delta.ToolUse; use != nil {
		size += len(use.Input)
	}
	if r := e.Delta.Reasoning; r != nil {
		size += len(r.Text) + len(r.Signature) + len(r.Redacted)
	}
	return size
}

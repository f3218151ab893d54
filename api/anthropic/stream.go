package anthropic

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// bytesPerToken estimates the input of a stream that begins before the model's answer does.
const bytesPerToken = 4

// First implements models.Exchange. The message has the requested name of the model, and counts of the
// input that may be estimates. message_delta has the route and the final counts.
func (x *exchange) First(a models.AnswerInfo) []byte {
	const name = "message_start"
	var counts usage
	if a.Input != nil {
		counts = usageOf(*a.Input)
		counts.Output, counts.Details = 0, nil
	} else {
		size := model.Size(x.req.Messages)
		for _, t := range x.req.Tools {
			size += len(t.Description) + len(t.InputSchema)
		}
		counts.Input = int64(size/bytesPerToken + 1)
	}
	return appendEvent(nil, name, struct {
		Type    string  `json:"type"`
		Message message `json:"message"`
	}{name, message{ID: a.ID, Type: "message", Role: "assistant", Model: x.req.ModelRef, Content: []any{}, Usage: counts}})
}

// Delta implements models.Exchange. Tool calls that aren't early wait for the end, because the vendor's state precedes them.
func (x *exchange) Delta(d model.Delta) []byte {
	w := &x.blocks
	if d.Reasoning != "" && x.showThinking {
		w.thinking(d.Reasoning)
	}
	x.state = cmp.Or(d.Vendor, x.state)
	if d.Text != "" {
		if x.endThinking(); d.NewPart {
			w.stop()
		}
		w.text(d.Text)
	}
	if call := d.ToolCall; call != nil && call.Early {
		if call.Index == x.calls {
			x.beginCall(call.ID, call.Name)
		}
		if call.Arguments != "" {
			w.delta("input_json_delta", "partial_json", call.Arguments)
		}
	}
	return w.take()
}

// endThinking ends an open thinking block, whose signature carries the state that waits.
func (x *exchange) endThinking() {
	if w := &x.blocks; w.open == "thinking" {
		w.delta("signature_delta", "signature", signatureOf(x.state))
		w.stop()
		x.state, x.carried = nil, x.carried || x.state != nil
	}
}

// beginCall begins the block of a tool call, after the state that waits.
func (x *exchange) beginCall(id, name string) {
	if x.endThinking(); x.state != nil {
		x.blocks.start("redacted_thinking", stateBlock(x.state))
		x.state, x.carried = nil, true
	}
	x.blocks.start("tool_use", toolUseBlock{"tool_use", id, name, json.RawMessage("{}")})
	x.calls++
}

// KeepAlive implements models.Exchange.
func (*exchange) KeepAlive() []byte { return []byte("event: ping\ndata: {\"type\":\"ping\"}\n\n") }

// Last implements models.Exchange: the vendor's state, the tool calls, the stop reason and the usage.
func (x *exchange) Last(r *model.ChatResult, a models.AnswerInfo) []byte {
	w := &x.blocks
	calls := r.Message.ToolCalls
	if r.FinishReason == "tool_calls" && slices.ContainsFunc(calls[:min(x.calls, len(calls))], malformed) {
		// Libraries would make the call with as much of the arguments as they can parse.
		return x.Failed(reply.Failure{
			Code: fault.Unavailable, Retryable: true, Message: "The model returned a tool call with invalid JSON arguments; " +
				"retry the request.",
		}, a)
	}
	if !x.carried || x.state != nil || w.open == "thinking" {
		x.state = r.ReturnableState()
	}
	x.endThinking()
	for _, call := range calls[min(x.calls, len(calls)):] {
		x.beginCall(call.ID, call.Name)
		w.delta("input_json_delta", "partial_json", string(turns.Arguments(call.Arguments)))
	}
	if x.calls > 0 && x.state != nil { // it came after the calls had begun
		w.start("redacted_thinking", stateBlock(x.state))
	}
	w.stop()
	const name = "message_delta"
	events := appendEvent(w.take(), name, struct {
		Type  string `json:"type"`
		Delta stop   `json:"delta"`
		Usage usage  `json:"usage"`
		*extras
	}{name, stopOf(r), usageOf(r.Usage), extrasOf(r, a)})
	return append(events, "event: message_stop\ndata: {\"type\":\"message_stop\"}\n\n"...)
}

func malformed(call model.ToolCall) bool { return !rawjson.Valid(call.Arguments) }

// Failed implements models.Exchange. The error is the last event: message_stop doesn't follow.
func (*exchange) Failed(f reply.Failure, a models.AnswerInfo) []byte {
	return appendEvent(nil, "error", f.ForAnthropic(a.CorrelationID))
}

func appendEvent(events []byte, name string, data any) []byte {
	events = append(append(events, "event: "...), name...)
	events = append(append(events, "\ndata: "...), rawjson.MustMarshal(data)...)
	return append(events, "\n\n"...)
}

// blockWriter writes the events of content blocks. At most one block is open at a time.
type blockWriter struct {
	events []byte // not yet taken
	index  int    // of the open block, or of the next one
	open   string // the type of the open block, or ""
}

// take returns the events that were written since the last call.
func (w *blockWriter) take() (events []byte) {
	events, w.events = w.events, nil
	return events
}

func (w *blockWriter) text(fragment string) {
	if w.open != "text" {
		w.start("text", textBlock{Type: "text"})
	}
	w.delta("text_delta", "text", fragment)
}

func (w *blockWriter) thinking(fragment string) {
	if w.open != "thinking" {
		w.start("thinking", thinkingBlock{Type: "thinking"})
	}
	w.delta("thinking_delta", "thinking", fragment)
}

// start ends the open block, if there is one, and begins another.
func (w *blockWriter) start(kind string, block any) {
	w.stop()
	w.open = kind
	w.event("content_block_start", `,"content_block":`, string(rawjson.MustMarshal(block)))
}

func (w *blockWriter) delta(kind, member, value string) {
	w.event("content_block_delta", `,"delta":{"type":"`, kind, `","`, member, `":`, string(rawjson.Quote(value)), "}")
}

func (w *blockWriter) stop() {
	if w.open != "" {
		w.event("content_block_stop")
		w.index, w.open = w.index+1, ""
	}
}

// event writes an event of the current block. members is the JSON text that follows its index.
func (w *blockWriter) event(name string, members ...string) {
	const usualSize = 160
	if w.events == nil {
		w.events = make([]byte, 0, usualSize)
	}
	for _, part := range [...]string{"event: ", name, "\ndata: {\"type\":\"", name, `","index":`, strconv.Itoa(w.index)} {
		w.events = append(w.events, part...)
	}
	for _, part := range members {
		w.events = append(w.events, part...)
	}
	w.events = append(w.events, "}\n\n"...)
}

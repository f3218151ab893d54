package anthropic

import (
	"encoding/json"
	"strconv"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// First implements api.Exchange. The answering model and the usage aren't known yet: the message has
// the requested name and zeros, and message_delta has the route and all counts.
func (x *exchange) First(a api.AnswerInfo) []byte {
	const name = "message_start"
	return appendEvent(nil, name, struct {
		Type    string  `json:"type"`
		Message message `json:"message"`
	}{name, message{ID: a.ID, Type: "message", Role: "assistant", Model: x.req.ModelRef, Content: []any{}}})
}

// Delta implements api.Exchange. Tool calls wait for the end, because the vendor's state precedes them.
func (x *exchange) Delta(d model.Delta) []byte {
	w := &x.blocks
	if d.Reasoning != "" && x.showThinking {
		w.thinking(d.Reasoning)
	}
	if d.Text != "" {
		w.text(d.Text)
	}
	return w.take()
}

// KeepAlive implements api.Exchange.
func (*exchange) KeepAlive() []byte { return []byte("event: ping\ndata: {\"type\":\"ping\"}\n\n") }

// Last implements api.Exchange: the vendor's state, the tool calls, the stop reason and the usage.
func (x *exchange) Last(r *model.ChatResult, a api.AnswerInfo) []byte {
	w := &x.blocks
	if w.open == "thinking" {
		w.sign(signatureOf(r))
	} else if block, ok := stateBlock(r); ok {
		w.start(block.Type, block)
	}
	for _, call := range r.Message.ToolCalls {
		w.start("tool_use", toolUseBlock{"tool_use", call.ID, call.Name, json.RawMessage("{}")})
		w.delta("input_json_delta", "partial_json", string(turns.Arguments(call.Arguments)))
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

// Failed implements api.Exchange. The error is the last event: message_stop doesn't follow.
func (*exchange) Failed(f api.Failure, a api.AnswerInfo) []byte {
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

// sign ends the open thinking block.
func (w *blockWriter) sign(signature string) {
	w.delta("signature_delta", "signature", signature)
	w.stop()
}

// start ends the open block, if there is one, and begins another.
func (w *blockWriter) start(kind string, block any) {
	if w.open == "thinking" { // the vendor's state is known only at the end of the answer
		w.sign(ownPrefix)
	}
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

package turns

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
)

// maxBlocks limits the blocks of one answer.
const maxBlocks = 1000

// Answer assembles a model's answer from its pieces, and passes on each piece as it arrives. Names and Odd are required.
type Answer struct {
	Names *Names
	// Sink receives the pieces; nil if the caller wants the answer whole.
	Sink func(model.Delta) error
	// Odd returns the error for an answer that makes no sense.
	Odd func(what string) error

	text, reasoning strings.Builder
	calls           []model.ToolCall
	blocks          []Block
}

func (a *Answer) push(d model.Delta) error {
	if a.Sink == nil {
		return nil
	}
	return a.Sink(d)
}

func (a *Answer) add(b Block) error {
	if len(a.blocks) == maxBlocks {
		return a.Odd("an answer of too many pieces")
	}
	a.blocks = append(a.blocks, b)
	return nil
}

// Text adds a piece of what the model says.
func (a *Answer) Text(piece string) error {
	if piece == "" {
		return nil
	}
	if n := len(a.blocks); n == 0 || a.blocks[n-1].Text == 0 {
		if err := a.add(Block{}); err != nil {
			return err
		}
	}
	a.text.WriteString(piece)
	a.blocks[len(a.blocks)-1].Text += len(piece)
	return a.push(model.Delta{Text: piece})
}

// Reasoning adds a piece of what the model thinks.
func (a *Answer) Reasoning(piece string) error {
	if piece == "" {
		return nil
	}
	a.reasoning.WriteString(piece)
	return a.push(model.Delta{Reasoning: piece})
}

// Call begins a tool call. Servers that don't have ids for calls leave callID empty.
func (a *Answer) Call(callID, name string) error {
	if name == "" {
		return a.Odd("a tool call without a name")
	}
	if callID == "" {
		callID = id.New(id.ToolCall)
	}
	call := model.ToolCall{ID: callID, Name: a.Names.Original(name)}
	a.calls = append(a.calls, call)
	if err := a.add(Block{Call: true}); err != nil {
		return err
	}
	return a.push(model.Delta{ToolCall: &model.ToolCallDelta{Index: len(a.calls) - 1, ID: call.ID, Name: call.Name}})
}

// Arguments adds a piece of the latest tool call's arguments.
func (a *Answer) Arguments(piece string) error {
	if len(a.calls) == 0 {
		return a.Odd("a piece of a tool call without its beginning")
	}
	if piece == "" {
		return nil
	}
	call := &a.calls[len(a.calls)-1]
	call.Arguments = append(call.Arguments, piece...)
	return a.push(model.Delta{ToolCall: &model.ToolCallDelta{Index: len(a.calls) - 1, Arguments: piece}})
}

// EndCall ends the latest tool call. whole are its arguments if they came at once; a call without any gets an empty object.
func (a *Answer) EndCall(whole json.RawMessage) error {
	if len(a.calls) == 0 || len(a.calls[len(a.calls)-1].Arguments) > 0 {
		return nil
	}
	if len(whole) == 0 || string(whole) == "null" {
		whole = json.RawMessage("{}")
	}
	return a.Arguments(string(whole))
}

// Own adds a block that only the vendor reads, and wants back.
func (a *Answer) Own(raw json.RawMessage) error { return a.add(Block{Own: raw}) }

// Begun reports whether anything of the answer has arrived.
func (a *Answer) Begun() bool { return a.text.Len()+a.reasoning.Len()+len(a.calls) > 0 }

// Response returns the answer so far. dialect is the format of the vendor's own blocks, and stop the vendor's word for why the model ended;
// it is empty if the answer broke off.
func (a *Answer) Response(dialect, stop string, usage *model.Usage) *model.ChatResponse {
	resp := &model.ChatResponse{Message: model.Message{
		Role: "assistant", Content: a.text.String(), ToolCalls: a.calls, Reasoning: a.reasoning.String(), Vendor: State(dialect, a.blocks),
	}, Usage: Plausible(usage)}
	if stop != "" {
		resp.FinishReason = FinishReason(stop, len(a.calls) > 0)
	}
	if resp.FinishReason == "content_filter" { // the vendor has stopped the model, perhaps within a call
		resp.Message.ToolCalls = nil
	}
	return resp
}

// Garbled reports whether a vendor's word for why a model ended means that its answer is malformed.
// The tool calls of such an answer must not be executed.
func Garbled(stop string) bool {
	switch strings.ToLower(stop) {
	case "schema_enforcement_failed", "malformed_tool_use", "malformed_model_output":
		return true
	}
	return false
}

// FinishReason translates a vendor's word for why a model ended its answer. After "length", the last tool call may be cut off.
func FinishReason(stop string, calls bool) string {
	switch strings.ToLower(stop) {
	case "length", "model_length", "max_tokens", "model_context_window_exceeded":
		return "length"
	case "content_filter", "safety", "refusal", "guardrail_intervened", "content_filtered":
		return "content_filter"
	}
	if calls { // some vendors say "stop" here, too
		return "tool_calls"
	}
	return "stop"
}

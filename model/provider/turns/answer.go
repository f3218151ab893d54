package turns

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
)

// maxBlocks limits the blocks of one answer.
const maxBlocks = 1000

// MaxPassedState limits the bytes of all the states that one answer passes on while it is streamed.
// Each state repeats the one before.
const MaxPassedState = 64 << 20

// Answer assembles a model's answer from its pieces, and passes on each piece as it arrives. Dialect and Odd are required.
type Answer struct {
	// Dialect is the format of the vendor's own blocks.
	Dialect string
	// Early means that these blocks arrive before the tool calls that they belong to.
	Early bool
	// Sink receives the pieces; nil if the caller wants the answer whole.
	Sink func(model.Delta) error
	// Odd returns the error for an answer that makes no sense.
	Odd func(what string) error

	text, reasoning strings.Builder
	calls           []model.ToolCall
	blocks          []Block
	inText          bool // the latest block is a text that may go on
	unsent          bool // Sink hasn't got the latest own block
	passedState     int  // see MaxPassedState
}

func (a *Answer) push(d model.Delta) error {
	if a.Sink == nil {
		return nil
	}
	if a.unsent && d.Reasoning == "" {
		if a.passedState > MaxPassedState {
			return a.Odd("a response with too many parts")
		}
		d.Vendor, a.unsent = State(a.Dialect, a.blocks), false
		if d.Vendor != nil {
			a.passedState += len(d.Vendor.Data)
		}
	}
	return a.Sink(d)
}

// add begins a block, which ends the one before.
func (a *Answer) add(b Block) error {
	if len(a.blocks) == maxBlocks {
		return a.Odd("a response with too many parts")
	}
	if err := a.fillCall(); err != nil {
		return err
	}
	a.blocks, a.inText = append(a.blocks, b), false
	return nil
}

// Text adds a piece of what the model says.
func (a *Answer) Text(piece string) error {
	if piece == "" {
		return nil
	}
	d := model.Delta{Text: piece, NewPart: !a.inText && a.text.Len() > 0}
	if !a.inText {
		if err := a.add(Block{}); err != nil {
			return err
		}
	}
	a.text.WriteString(piece)
	a.blocks[len(a.blocks)-1].Text += len(piece)
	a.inText = true
	return a.push(d)
}

// EndText says that further text belongs to another block.
func (a *Answer) EndText() { a.inText = false }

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
	if err := a.add(Block{Call: true}); err != nil {
		return err
	}
	a.calls = append(a.calls, model.ToolCall{ID: callID, Name: name})
	return a.push(model.Delta{ToolCall: &model.ToolCallDelta{Index: len(a.calls) - 1, ID: callID, Name: name, Early: a.Early}})
}

// Arguments adds a piece of the latest tool call's arguments.
func (a *Answer) Arguments(piece string) error {
	if len(a.calls) == 0 {
		return a.Odd("a tool call chunk without a start event")
	}
	if piece == "" {
		return nil
	}
	if piece == "null" && a.lacksArguments() { // so that a streaming client gets an object too
		piece = "{}"
	}

	call := &a.calls[len(a.calls)-1]
	call.Arguments = append(call.Arguments, piece...)
	return a.push(model.Delta{ToolCall: &model.ToolCallDelta{Index: len(a.calls) - 1, Arguments: piece}})
}

// EndCall takes the arguments of the latest tool call if they came at once, and no pieces did.
func (a *Answer) EndCall(whole json.RawMessage) error {
	if !a.lacksArguments() || string(whole) == "null" || string(whole) == "{}" {
		return nil
	}
	return a.Arguments(string(whole))
}

func (a *Answer) lacksArguments() bool {
	return len(a.calls) > 0 && len(a.calls[len(a.calls)-1].Arguments) == 0
}

// fillCall gives an empty object to a call without arguments, once it is known that it wasn't cut off.
func (a *Answer) fillCall() error {
	if !a.lacksArguments() {
		return nil
	}
	return a.Arguments("{}")
}

// Own adds a block that only the vendor reads, and wants back.
func (a *Answer) Own(raw json.RawMessage) error {
	err := a.add(Block{Own: raw})
	a.unsent = true
	return err
}

// End returns the result of a call. stop is the vendor's word for why the model ended; it is empty
// if the answer broke off with err.
func (a *Answer) End(ctx context.Context, stop string, usage *model.Usage, err error) (*model.ChatResponse, error) {
	resp := &model.ChatResponse{Usage: Plausible(usage)}
	if stop != "" {
		resp.FinishReason = FinishReason(stop, len(a.calls) > 0)
	}
	if err == nil && resp.FinishReason == "tool_calls" {
		err = a.fillCall()
	}
	for i := range a.calls {
		if string(bytes.TrimSpace(a.calls[i].Arguments)) == "null" { // it came in several pieces
			a.calls[i].Arguments = json.RawMessage("{}")
		}
	}
	resp.Message = model.Message{
		Role: "assistant", Content: a.text.String(), ToolCalls: a.calls, Reasoning: a.reasoning.String(),
		Vendor: State(a.Dialect, a.blocks), Parts: Layout(a.blocks),
	}
	if resp.FinishReason == "content_filter" { // the vendor has stopped the model, perhaps within a call
		resp.Message.ToolCalls = nil
	}
	if err != nil && (a.Sink == nil || a.text.Len()+a.reasoning.Len()+len(a.calls) == 0) {
		model.TraceOf(ctx).Partial = resp
		return nil, err // the caller has seen nothing, and may ask another backend
	}
	return resp, err
}

// Layout returns the parts of an answer, or nil if it has at most one text, before any calls.
func Layout(blocks []Block) (parts []model.Part) {
	end, usual := 0, true
	for _, b := range blocks {
		if b.Call {
			parts = append(parts, model.Part{Kind: model.CallPart})
		} else if b.Text > 0 {
			usual = len(parts) == 0
			parts, end = append(parts, model.Part{Start: end, End: end + b.Text}), end+b.Text
		}
	}
	if usual {
		return nil
	}
	return parts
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

// NoArguments reports whether the arguments of a tool call are empty. Llama at Groq writes null for a
// tool without parameters.
func NoArguments(arguments []byte) bool {
	arguments = bytes.TrimSpace(arguments)
	return len(arguments) == 0 || string(arguments) == "null"
}

package run

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// ChatInput is the feature of organisations that take an input with system or tool messages, client
// tools or parameters. Others would refuse the messages, and ignore the rest.
const ChatInput = "chat_input"

// Limits of the client's part of an input.
const (
	maxClientTools = 512
	maxToolName    = 128
	maxCallID      = 1024
	maxStops       = 16
	maxStopBytes   = 256
)

// ClientTool is a tool that the run's creator executes. A run whose model calls one ends with that call.
type ClientTool struct {
	Name        string          `json:"name"`
	Description string          `json:"description,omitempty"`
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
	Strict      bool            `json:"strict,omitempty"`
}

func (t ClientTool) hasNullSchema() bool { return string(t.InputSchema) == "null" }

// withoutNullSchemas returns tools in which a null schema is omitted. It doesn't modify its argument.
func withoutNullSchemas(tools []ClientTool) []ClientTool {
	if !slices.ContainsFunc(tools, ClientTool.hasNullSchema) {
		return tools
	}

	tools = slices.Clone(tools)
	for i := range tools {
		if tools[i].hasNullSchema() {
			tools[i].InputSchema = nil
		}
	}
	return tools
}

// Parameters are the creator's settings for the run's model calls. The agent's own take precedence.
type Parameters struct {
	Temperature       *float64 `json:"temperature,omitempty"`
	TopP              *float64 `json:"top_p,omitempty"`
	MaxOutputTokens   *int64   `json:"max_output_tokens,omitempty"`
	Stop              []string `json:"stop,omitempty"`
	Seed              *int64   `json:"seed,omitempty"`
	ReasoningEffort   string   `json:"reasoning_effort,omitempty"`
	ParallelToolCalls *bool    `json:"parallel_tool_calls,omitempty"`
}

// NeedsChatInput reports whether the input has anything that needs the feature ChatInput.
func (in *Input) NeedsChatInput() bool {
	return len(in.Tools) > 0 || in.Parameters != nil || slices.ContainsFunc(in.Messages, func(m InputMessage) bool {
		return m.Role == "system" || m.Role == "tool" || len(m.ToolCalls) > 0
	})
}

// Instructions returns the texts of the input's system messages, which add to the agent's instructions.
func (in *Input) Instructions() string {
	var texts []string
	for i := range in.Messages {
		if in.Messages[i].Role == "system" {
			texts = append(texts, in.Messages[i].text())
		}
	}
	return strings.Join(texts, "\n\n")
}

// toolBytes returns the size of the client's tools as JSON.
func (in *Input) toolBytes() int {
	if len(in.Tools) == 0 {
		return 0
	}
	raw, err := json.Marshal(in.Tools)
	if err != nil {
		return MaxMessageBytes
	}
	return len(raw)
}

func (in *Input) validateTools() error {
	if len(in.Tools) > maxClientTools {
		return fault.Invalid("input.tools", "input.tools must contain at most %d tools.", maxClientTools)
	}
	names := make(map[string]bool, len(in.Tools))
	for i, t := range in.Tools {
		field := fmt.Sprintf("input.tools[%d]", i)
		switch {
		case !validToolName(t.Name):
			return fault.Invalid(field+".name", "A tool name must be 1 to %d bytes of printable text.", maxToolName)
		case names[t.Name]:
			return fault.Invalid(field+".name", "Tool names in input.tools must be unique.")
		case !utf8.ValidString(t.Description):
			return fault.Invalid(field+".description", "description must be valid UTF-8.")
		case len(t.InputSchema) > 0 && !t.hasNullSchema() && !isObject(t.InputSchema):
			return fault.Invalid(field+".input_schema", "input_schema must be a JSON object.")
		}
		names[t.Name] = true
	}
	switch choice := in.ToolChoice; {
	case choice == "", choice == "auto", choice == "none", names[choice], choice == "required" && len(names) > 0:
		return nil
	}
	return fault.Invalid("input.tool_choice",
		"tool_choice must be \"auto\", \"none\", \"required\", or the name of a tool in input.tools.")
}

func validToolName(name string) bool {
	return name != "" && len(name) <= maxToolName && Printable(name)
}

func isObject(raw json.RawMessage) bool {
	return bytes.HasPrefix(bytes.TrimSpace(raw), []byte("{")) && json.Valid(raw)
}

func (p *Parameters) validate() error {
	if p == nil {
		return nil
	}
	if err := model.CheckGeneration(p.Temperature, p.TopP, p.MaxOutputTokens); err != nil {
		f := fault.Of(err)
		return fault.Invalid(fmt.Sprint("input.parameters.", f.Details["field"]), "%s", f.Message)
	}
	unfit := func(stop string) bool { return len(stop) > maxStopBytes || !utf8.ValidString(stop) }
	switch {
	case len(p.Stop) > maxStops:
		return fault.Invalid("input.parameters.stop", "input.parameters.stop must contain at most %d sequences.", maxStops)
	case slices.ContainsFunc(p.Stop, unfit):
		return fault.Invalid("input.parameters.stop", "A stop sequence must be at most %d bytes of valid UTF-8.", maxStopBytes)
	case len(p.ReasoningEffort) > maxToolName || !Printable(p.ReasoningEffort):
		return fault.Invalid("input.parameters.reasoning_effort", "reasoning_effort must be an effort level, such as low or high.")
	}
	return nil
}

// validateCalls checks the members of a message that belong to the client's tool calls.
func (m *InputMessage) validateCalls(field string) error {
	validID := func(callID string) bool { return callID != "" && len(callID) <= maxCallID && Printable(callID) }
	switch {
	case len(m.ToolCalls) > 0 && m.Role != "assistant":
		return fault.Invalid(field+".tool_calls", "A message with tool_calls must have the role assistant.")
	case m.Role == "tool" && !validID(m.ToolCallID):
		return fault.Invalid(field+".tool_call_id", "A message with the role tool must have a valid tool_call_id.")
	case m.Role != "tool" && m.ToolCallID != "":
		return fault.Invalid(field+".tool_call_id", "A message with tool_call_id must have the role tool.")
	}
	for i, c := range m.ToolCalls {
		at := fmt.Sprintf("%s.tool_calls[%d]", field, i)
		switch {
		case !validID(c.ID):
			return fault.Invalid(at+".tool_call_id", "tool_call_id must be 1 to %d bytes of printable text.", maxCallID)
		case !validToolName(c.Name):
			return fault.Invalid(at+".name", "A tool call's name must be 1 to %d bytes of printable text.", maxToolName)
		case !json.Valid(c.Arguments):
			return fault.Invalid(at+".arguments", "A tool call's arguments must be valid JSON.")
		}
	}
	return nil
}

// Documents returns what deny rules have to check of the input beside its texts.
func (in *Input) Documents() []json.RawMessage {
	if !in.NeedsChatInput() {
		return nil
	}
	parts := []any{in.Tools, in.Parameters}
	for i := range in.Messages {
		if m := &in.Messages[i]; len(m.ToolCalls) > 0 || m.ToolCallID != "" {
			parts = append(parts, m.ToolCalls, m.ToolCallID)
		}
	}
	raw, _ := json.Marshal(parts) // the input was validated
	return []json.RawMessage{raw}
}

// redactTools replaces the texts in the client's tools and parameters, without modifying what they share.
func (in *Input) redactTools(rules Redactor) {
	in.Tools = slices.Clone(in.Tools)
	for i := range in.Tools {
		t := &in.Tools[i]
		t.Description, t.InputSchema = rules.Redact(t.Description), rules.RedactJSON(t.InputSchema)
	}
	if in.Parameters == nil {
		return
	}
	p := *in.Parameters
	p.Stop = slices.DeleteFunc(slices.Clone(p.Stop), func(stop string) bool { return rules.Redact(stop) != stop })
	in.Parameters = &p
}

// redactCalls returns calls with redacted arguments.
func redactCalls(rules Redactor, calls []payload.ClientCall) []payload.ClientCall {
	calls = slices.Clone(calls)
	for i := range calls {
		calls[i].Arguments = rules.RedactJSON(calls[i].Arguments)
	}
	return calls
}

// AnswerSchema returns the schema that the output in the payload of a run.completed event has to fit.
// It is nil if the run ends with calls of the client's tools, which are no answer yet.
func (r *Request) AnswerSchema(completed []byte) json.RawMessage {
	if len(r.Input.Tools) > 0 && len(r.OutputSchema) > 0 {
		if o, err := DecodeOutcome(completed); err == nil && o.Output != nil && r.Input.Offers(o.Output.ToolCalls) {
			return nil
		}
	}
	return r.OutputSchema
}

// Offers reports whether there are calls, and all are well-formed calls of the client's tools.
func (in *Input) Offers(calls []payload.ClientCall) bool {
	for _, c := range calls {
		if !json.Valid(c.Arguments) || !slices.ContainsFunc(in.Tools, func(t ClientTool) bool { return t.Name == c.Name }) {
			return false
		}
	}
	return len(calls) > 0
}

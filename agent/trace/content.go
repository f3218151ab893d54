package trace

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/truncate"
)

// maxText limits a text in an attribute. Many collectors cut or refuse longer ones.
const maxText = 64 << 10

// message is one of the messages in an attribute with content.
type message struct {
	Role  string `json:"role"`
	Parts []part `json:"parts"`
	// FinishReason is required of an output message; viewers hide one without it.
	FinishReason string `json:"finish_reason,omitempty"`
}

type part struct {
	Type      string          `json:"type"`
	Content   string          `json:"content,omitempty"`
	ID        string          `json:"id,omitempty"`
	Name      string          `json:"name,omitempty"`
	FileID    string          `json:"file_id,omitempty"`
	Response  string          `json:"response,omitempty"`
	Arguments json.RawMessage `json:"arguments,omitempty"`
}

// inputOf returns a run's input as a list of messages. Of a long one, the last messages remain.
func inputOf(in *run.Input) string {
	if in.Type != run.MessagesInput {
		return messages("user", in.Text, "")
	}
	return fit(func(limit int) []byte {
		var list []message
		for _, m := range in.Messages[max(len(in.Messages)-limit-1, 0):] {
			parts := inputParts(&m, limit)
			list = append(list, message{Role: m.Role, Parts: parts[:min(len(parts), limit)]})
		}
		raw, _ := json.Marshal(list) // the run's creation has validated the arguments
		return raw
	})
}

func inputParts(m *run.InputMessage, limit int) []part {
	parts := []part{}
	for _, p := range m.Content {
		switch text := truncate.WithEllipsis(p.Text, limit); {
		case p.Type != run.TextPart:
			parts = append(parts, part{Type: "file", FileID: p.FileID})
		case m.Role == "tool":
			parts = append(parts, part{Type: "tool_call_response", ID: m.ToolCallID, Response: text})
		default:
			parts = append(parts, part{Type: "text", Content: text})
		}
	}
	for _, c := range m.ToolCalls {
		parts = append(parts, part{Type: "tool_call", ID: c.ID, Name: c.Name, Arguments: clipJSON(c.Arguments, limit)})
	}
	return parts
}

// outputOf returns a run's output as a list of messages.
func outputOf(out *run.Output) string {
	var calls []payload.ToolCall
	for _, c := range out.ToolCalls {
		calls = append(calls, payload.ToolCall{CallID: c.ID, Name: payload.Text(c.Name), Arguments: c.Arguments})
	}

	return answerOf(out.Text, out.Truncated, calls)
}

// answerOf returns the answer of a model or an agent as a list of messages.
func answerOf(text string, truncated bool, calls []payload.ToolCall) string {
	finishReason := "stop"
	switch {
	case truncated:
		finishReason = "length"
	case len(calls) > 0:
		finishReason = "tool_call"
	}

	return messages("assistant", text, finishReason, calls...)
}

// messages returns a list of one message as JSON.
func messages(role, text, finishReason string, calls ...payload.ToolCall) string {
	return fit(func(limit int) []byte {
		m := message{Role: role, Parts: []part{}, FinishReason: finishReason}
		if text != "" {
			m.Parts = append(m.Parts, part{Type: "text", Content: truncate.WithEllipsis(text, limit)})
		}
		for _, c := range calls {
			m.Parts = append(m.Parts, part{
				Type: "tool_call", ID: truncate.WithEllipsis(c.CallID, limit), Name: truncate.WithEllipsis(string(c.Name), limit),
				Arguments: clipJSON(c.Arguments, limit),
			})
		}
		raw, _ := json.Marshal([]message{m}) // arguments are JSON, because they come from a journal
		return raw
	})
}

// value returns a JSON value as an attribute.
func value(raw json.RawMessage) string {
	return fit(func(limit int) []byte { return clipJSON(raw, limit) })
}

// fit lowers the limit for the texts inside a JSON document until the document fits into an
// attribute. Cutting the document itself would leave it unreadable.
func fit(encode func(limit int) []byte) string {
	for limit := maxText; ; limit = limit * 3 / 4 {
		if raw := encode(limit); len(raw) <= maxText || limit == 0 {
			return string(raw)
		}
	}
}

// clipJSON returns a value or, if that is longer than limit, its beginning as a JSON string.
func clipJSON(raw json.RawMessage, limit int) json.RawMessage {
	if len(raw) <= limit {
		return raw
	}
	return payload.AppendString(nil, truncate.WithEllipsis(string(raw), limit))
}

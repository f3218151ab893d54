package openai

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
)

type calledFunction struct {
	Name      string `json:"name"`
	Arguments string `json:"arguments"`
}

type sentCall struct {
	ID       string         `json:"id"`
	Type     string         `json:"type"`
	Function calledFunction `json:"function"`

	more Members
}

// MarshalJSON implements json.Marshaler.
func (c sentCall) MarshalJSON() ([]byte, error) {
	type plain sentCall
	return c.more.AddTo(encode(plain(c))), nil
}

type sentMessage struct {
	Role       string          `json:"role"`
	Content    json.RawMessage `json:"content"` // a text, a list of parts, or null
	Name       string          `json:"name,omitempty"`
	ToolCalls  []sentCall      `json:"tool_calls,omitempty"`
	ToolCallID string          `json:"tool_call_id,omitempty"`
	Prefix     bool            `json:"prefix,omitempty"`

	text string
	more Members
}

// MarshalJSON implements json.Marshaler.
func (m sentMessage) MarshalJSON() ([]byte, error) {
	type plain sentMessage
	return m.more.AddTo(encode(plain(m))), nil
}

// history returns a conversation as the service wants it, also if other vendors' models took part.
func (d *dialect) history(messages []model.Message, has func(string) bool) []sentMessage {
	list := make([]sentMessage, 0, len(messages)+2)
	for i := range messages {
		m := &messages[i]
		sent := sentMessage{Role: m.Role, Content: encode(m.Content), text: m.Content, ToolCallID: d.id(m.ToolCallID)}
		if has("name") {
			sent.Name = m.Name
		}
		if m.Role == "assistant" {
			d.addAssistant(&sent, m, has)
		}
		if len(m.Files) > 0 {
			sent.Content = d.parts(m)
		}
		if d.alternates {
			if m.Role == "assistant" && sent.text == "" && len(sent.ToolCalls) == 0 {
				continue // it is refused, and says nothing
			}
			if last := len(list) - 1; last >= 0 && list[last].Role == "tool" && m.Role != "tool" && m.Role != "assistant" {
				list = append(list, sentMessage{Role: "assistant", Content: encode("Done."), text: "Done."})
			}
			sent.Prefix = m.Role == "assistant" && i == len(messages)-1
		}
		list = append(list, sent)
	}
	return list
}

// withOneSystem returns req with its leading system messages joined into one. If everywhere is set,
// later ones are moved there too.
func withOneSystem(req *model.ChatRequest, everywhere bool) *model.ChatRequest {
	isSystem := func(m model.Message) bool { return m.Role == "system" }
	end := len(req.Messages)
	if !everywhere {
		end = 0
		for end < len(req.Messages) && isSystem(req.Messages[end]) {
			end++
		}
	}
	if end < 2 || !slices.ContainsFunc(req.Messages[1:end], isSystem) {
		return req
	}
	joined := *req
	joined.Messages = append(make([]model.Message, 0, len(req.Messages)), model.Message{Role: "system"})
	var texts []string
	for i, m := range req.Messages {
		if i >= end || !isSystem(m) {
			joined.Messages = append(joined.Messages, m)
			continue
		}
		texts = append(texts, m.Content)
		joined.Messages[0].Files = append(joined.Messages[0].Files, m.Files...)
	}
	joined.Messages[0].Content = strings.Join(texts, "\n\n")
	return &joined
}

// refusesSystem reports whether a refusal is about the number or the position of system messages.
func refusesSystem(said refused) bool {
	return said.any([]string{"system message", "system prompt", "system role", "role 'system'", "roles must alternate"}) &&
		said.any([]string{"beginning", "first", "only", "multiple", "more than one", "after", "alternate"})
}

func (d *dialect) id(id string) string {
	if d.callID == nil || id == "" {
		return id
	}
	return d.callID(id)
}

// addAssistant adds what only messages of a model have: tool calls, and what the service wants back.
func (d *dialect) addAssistant(sent *sentMessage, m *model.Message, has func(string) bool) {
	s, known := d.state(m)
	if len(m.ToolCalls) > 0 && m.Content == "" {
		sent.Content = json.RawMessage("null")
	}
	for i, c := range m.ToolCalls {
		call := sentCall{ID: d.id(c.ID), Type: "function", Function: calledFunction{c.Name, asObject(c.Arguments)}, more: s.Calls[c.ID]}
		if d.signature != "" && i == 0 && call.more == nil {
			call.more = Members{"extra_content": encode(map[string]any{"google": map[string]any{"thought_signature": d.signature}})}
		}
		sent.ToolCalls = append(sent.ToolCalls, call)
	}
	sent.more = s.Message
	d.addThoughts(sent, m, known)
	for name := range sent.more {
		if !has(name) {
			delete(sent.more, name)
		}
	}
}

// addThoughts returns the model's thoughts where the service wants them. Those that came from the service itself are in the state.
func (d *dialect) addThoughts(sent *sentMessage, m *model.Message, known bool) {
	set := func(value json.RawMessage) {
		if sent.more == nil {
			sent.more = Members{}
		}
		sent.more[d.thoughts] = value
	}
	switch {
	case d.thoughts == "":
	case d.thoughts == thinkingParts:
		if parts, ok := sent.more[thinkingParts]; ok {
			delete(sent.more, thinkingParts)
			sent.Content = withText(parts, m.Content)
		}
	case sent.more[d.thoughts] != nil || sent.more[reasoningDetails] != nil:
	case known && m.Reasoning != "" && m.Vendor.Dialect != d.name && (d.returns == nil || slices.Contains(d.returns, d.thoughts)):
		set(encode(m.Reasoning))
	case d.thoughtsAlways:
		set(encode(""))
	}
}

// withText returns a list of parts with a text at its end.
func withText(parts json.RawMessage, text string) json.RawMessage {
	var list []json.RawMessage
	if json.Unmarshal(parts, &list) != nil {
		return encode(text)
	}
	if text != "" {
		list = append(list, encode(map[string]string{"type": "text", "text": text}))
	}
	return encode(list)
}

// asObject returns the arguments of a tool call. If the model wrote them wrongly, they are wrapped, because many services refuse a
// conversation with arguments that are no JSON object.
func asObject(arguments json.RawMessage) string {
	arguments = bytes.TrimSpace(arguments)
	switch {
	case len(arguments) == 0:
		return "{}"
	case arguments[0] == '{' && json.Valid(arguments):
		return string(arguments)
	}
	var text string
	if json.Unmarshal(arguments, &text) != nil {
		text = string(arguments)
	}
	return string(encode(map[string]string{"invalid_arguments": text}))
}

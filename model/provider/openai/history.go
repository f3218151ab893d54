package openai

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

type calledFunction struct {
	Name      string           `json:"name"`
	Arguments jsonbody.Encoded `json:"arguments"` // a string
}

type sentCall struct {
	ID       string         `json:"id"`
	Type     string         `json:"type"`
	Function calledFunction `json:"function"`
	More     Members        `json:",inline"`
}

type sentMessage struct {
	Role string `json:"role"`
	// Content is a *string, a list of parts as []markedPart or jsonbody.Encoded, or nil.
	Content    any        `json:"content"`
	Name       string     `json:"name,omitempty"`
	ToolCalls  []sentCall `json:"tool_calls,omitempty"`
	ToolCallID string     `json:"tool_call_id,omitempty"`
	Prefix     bool       `json:"prefix,omitempty"`
	More       Members    `json:",inline"`

	text string
}

// history returns a conversation as the service wants it, also if other vendors' models took part.
func (d *dialect) history(req *model.ChatRequest, has func(string) bool) []sentMessage {
	messages := req.Messages
	list := make([]sentMessage, 0, len(messages)+2)
	for i := range messages {
		m := &messages[i]
		sent := sentMessage{Role: m.Role, Content: &m.Content, text: m.Content, ToolCallID: d.id(m.ToolCallID)}
		if has("name") {
			sent.Name = m.Name
		}
		if m.Role == "assistant" {
			d.addAssistant(req.Memo, &sent, m, has)
		}
		if len(m.Files) > 0 {
			sent.Content = d.parts(req.Memo, m)
		}
		if d.alternates {
			if m.Role == "assistant" && sent.text == "" && len(sent.ToolCalls) == 0 {
				continue // it is refused, and says nothing
			}
			if last := len(list) - 1; last >= 0 && list[last].Role == "tool" && m.Role != "tool" && m.Role != "assistant" {
				list = append(list, sentMessage{Role: "assistant", Content: new("Done."), text: "Done."})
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
func (d *dialect) addAssistant(cache *memo.Memo, sent *sentMessage, m *model.Message, has func(string) bool) {
	s, known := d.state(cache, m)
	if len(m.ToolCalls) > 0 && m.Content == "" {
		sent.Content = nil
	}
	for i, c := range m.ToolCalls {
		called := calledFunction{c.Name, quotedArguments(cache, c.Arguments)}
		call := sentCall{ID: d.id(c.ID), Type: "function", Function: called, More: s.Calls[c.ID]}
		if d.signature != "" && i == 0 && call.More == nil {
			call.More = Members{"extra_content": encode(map[string]any{"google": map[string]any{"thought_signature": d.signature}})}
		}
		sent.ToolCalls = append(sent.ToolCalls, call)
	}
	sent.More = s.Message
	d.addThoughts(cache, sent, m, known)
	for name := range sent.More {
		if !has(name) {
			delete(sent.More, name)
		}
	}
}

// addThoughts returns the model's thoughts where the service wants them. Those that came from the service itself are in the state.
func (d *dialect) addThoughts(cache *memo.Memo, sent *sentMessage, m *model.Message, known bool) {
	set := func(value json.RawMessage) {
		if sent.More == nil {
			sent.More = Members{}
		}
		sent.More[d.thoughts] = value
	}
	switch {
	case d.thoughts == "":
	case d.thoughts == thinkingParts:
		if parts, ok := sent.More[thinkingParts]; ok {
			delete(sent.More, thinkingParts)
			type key struct{ text string }
			sent.Content = memo.Bytes(cache, key{m.Content}, parts, func() any { return withText(parts, m.Content) })
		}
	case sent.More[d.thoughts] != nil || sent.More[reasoningDetails] != nil:
	case known && m.Reasoning != "" && m.Vendor.Dialect != d.name && (d.returns == nil || slices.Contains(d.returns, d.thoughts)):
		set(json.RawMessage(jsonbody.Quote(cache, m.Reasoning)))
	case d.thoughtsAlways:
		set(encode(""))
	}
}

// withText returns a list of parts with a text at its end.
func withText(parts json.RawMessage, text string) any {
	var list []json.RawMessage
	if json.Unmarshal(parts, &list) != nil {
		return new(text)
	}
	if text != "" {
		list = append(list, encode(map[string]string{"type": "text", "text": text}))
	}
	return jsonbody.Encoded(encode(list))
}

// quotedArguments returns the arguments of a tool call as a JSON string.
func quotedArguments(cache *memo.Memo, arguments json.RawMessage) jsonbody.Encoded {
	type key struct{}
	return memo.Bytes(cache, key{}, arguments, func() jsonbody.Encoded { return jsonbody.QuoteBytes(nil, asObject(arguments)) })
}

// asObject returns the arguments of a tool call. If the model wrote them wrongly, they are wrapped, because many services refuse a
// conversation with arguments that are no JSON object.
func asObject(arguments json.RawMessage) []byte {
	arguments = bytes.TrimSpace(arguments)
	switch {
	case len(arguments) == 0:
		return []byte("{}")
	case arguments[0] == '{' && rawjson.Valid(arguments):
		return arguments
	}
	var text string
	if json.Unmarshal(arguments, &text) != nil {
		text = string(arguments)
	}
	return encode(map[string]string{"invalid_arguments": text})
}

// parts returns the content of a message with images or PDFs, which come before the text. It is written piece by piece, because the files may
// be large, and each way around would be another copy of them.
func (d *dialect) parts(cache *memo.Memo, m *model.Message) jsonbody.Encoded {
	size := 2*len(m.Content) + 64
	for i := range m.Files {
		size += base64.StdEncoding.EncodedLen(len(m.Files[i].Data)) + 2*len(m.Files[i].Name) + 256
	}
	b := append(make([]byte, 0, size), '[')
	for i := range m.Files {
		f := &m.Files[i]
		kind := imageParts
		if f.Input() == model.InputFile {
			kind = d.documents
		}
		before, after := `{"url":"`, `"}`
		switch {
		case kind == fileParts:
			before = `{"filename":` + string(encode(f.Name)) + `,"file_data":"`
		case d.name == "mistral":
			before, after = `"`, `"`
		}
		b = append(b, `{"type":"`+kind+`","`+kind+`":`+before+"data:"...)
		mediaType := encode(f.MediaType) // nothing checks the result, so all texts in it are escaped
		b = append(append(b, mediaType[1:len(mediaType)-1]...), ";base64,"...)
		b = append(append(base64.StdEncoding.AppendEncode(b, f.Data), after...), "},"...)
	}
	if m.Content != "" {
		b = append(append(b, `{"text":`...), jsonbody.Quote(cache, m.Content)...)
		b = append(b, `,"type":"text"},`...)
	}
	b[len(b)-1] = ']'
	return b
}

// unsupported returns what a model doesn't take, as far as the service or its list says so.
func (d *dialect) unsupported(m *listed) (inputs []string) {
	var mistral struct {
		Vision *bool `json:"vision"`
	}
	blind := len(m.Architecture.Input) > 0
	for _, kind := range m.Architecture.Input {
		blind = blind && kind != "image"
	}
	if len(m.Capabilities) > 0 && json.Unmarshal(m.Capabilities, &mistral) == nil && mistral.Vision != nil {
		blind = !*mistral.Vision
	}
	if blind {
		inputs = append(inputs, model.InputImage)
	}
	if d.documents == "" {
		inputs = append(inputs, model.InputFile)
	}
	return inputs
}

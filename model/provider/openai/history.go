package openai

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

type calledFunction struct {
	Name      string           `json:"name"`
	Arguments jsonbody.Encoded `json:"arguments"` // a string
}

type sentCall struct {
	ID       string         `json:"id"`
	Type     string         `json:"type"`
	Function calledFunction `json:"function"`
	More     Members        `json:",embed"`
}

type sentMessage struct {
	Role string `json:"role"`
	// Content is a *string, a list of parts as jsonbody.Encoded, or nil.
	Content    any        `json:"content"`
	Name       string     `json:"name,omitempty"`
	ToolCalls  []sentCall `json:"tool_calls,omitempty"`
	ToolCallID string     `json:"tool_call_id,omitempty"`
	Prefix     bool       `json:"prefix,omitempty"`
	More       Members    `json:",embed"`

	text string
}

// history returns a conversation as the service wants it, also if other vendors' models took part.
// lists says whether a message's texts were kept apart.
func (d *dialect) history(req *model.ChatRequest, plan turns.CachePlan, f form) (list []sentMessage, lists bool) {
	messages, has := req.Messages, d.has(f)
	list = make([]sentMessage, 0, len(messages)+2)
	for i := range messages {
		m := &messages[i]
		sent := sentMessage{Role: m.Role, Content: &m.Content, text: m.Content, ToolCallID: d.id(m.ToolCallID)}
		if has("name") {
			sent.Name = m.Name
		}
		if m.Role == "assistant" {
			d.addAssistant(req.Memo, &sent, m, has)
		}
		if _, isList := sent.Content.(jsonbody.Encoded); !isList && (len(m.Files)+len(m.Parts) > 0 || plan.Message(i) != "") {
			plain := *m
			if d.joinsTexts || f.joinsTexts {
				plain.Parts = nil
			}
			if parts := contentOf(plan.Parts(i, &plain)); parts != nil {
				sent.Content, lists = d.parts(req.Memo, parts), lists || len(plain.Parts) > 0
			}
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
	return list, lists
}

// contentOf returns the texts and files among the parts of a message, or nil if a string will do.
func contentOf(parts []turns.Part) []turns.Part {
	kept := parts[:0]
	for _, p := range parts {
		if p.File != nil || strings.TrimSpace(p.Text) != "" { // services refuse blank ones
			kept = append(kept, p)
		} else if last := len(kept) - 1; last >= 0 {
			kept[last].Cache = cmp.Or(kept[last].Cache, p.Cache)
		}
	}
	if len(kept) == 0 || len(kept) == 1 && kept[0].File == nil && kept[0].Cache == "" {
		return nil
	}
	return kept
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
		maps.DeleteFunc(call.More, func(name string, _ json.RawMessage) bool { return !has(name) })
		if d.signature != "" && i == 0 && len(call.More) == 0 {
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
	case turns.NoArguments(arguments):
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

// parts returns a list of texts, images and PDFs. It is written piece by piece, because the files may
// be large, and each way around would be another copy of them.
func (d *dialect) parts(cache *memo.Memo, parts []turns.Part) jsonbody.Encoded {
	size := 0
	for _, p := range parts {
		if size += len(p.Text)*9/8 + 96; p.File != nil {
			size += base64.StdEncoding.EncodedLen(len(p.File.Data)) + 2*len(p.File.Name) + 256
		}
	}
	b := append(make([]byte, 0, size), '[')
	for _, p := range parts {
		if p.File != nil {
			b = d.appendFile(b, p.File)
		} else {
			b = append(append(b, `{"type":"text","text":`...), jsonbody.Quote(cache, p.Text)...)
		}
		if p.Cache != "" {
			b = append(append(b, `,"`+cacheParam+`":`...), encode(turns.NewCacheControl(p.Cache))...)
		}
		b = append(b, "},"...)
	}
	b[len(b)-1] = ']'
	return b
}

// appendFile appends the part for a file, without its closing brace.
func (d *dialect) appendFile(b []byte, f *model.File) []byte {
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
	return append(base64.StdEncoding.AppendEncode(b, f.Data), after...)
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

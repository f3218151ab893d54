// Package toolnames fits the names of tools and of their arguments to what a service allows, and
// restores them in the answer. A name's replacement depends only on the name, so that a conversation
// is sent in the same way each time.
package toolnames

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/schema"
)

// maxName is the length that every service allows.
const maxName = 64

// Rules say what a service demands beyond tool names of letters, digits, '_' and '-'.
type Rules struct {
	// LetterFirst means that a tool's name can't begin with a digit or '-'.
	LetterFirst bool
	// Properties means that the names of arguments are restricted like those of tools, but may have dots.
	Properties bool
}

// ChatFunc is model.Provider's Chat.
type ChatFunc func(context.Context, string, *model.ChatRequest, func(model.Delta) error) (*model.ChatResponse, error)

// Chat calls chat with names that follow r. The arguments of a tool with renamed properties reach
// sink in one piece, at the end.
func (r Rules) Chat(
	ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error, chat ChatFunc,
) (*model.ChatResponse, error) {
	m := mapping{Rules: r}
	if req = m.fit(req); m.tools == nil && m.properties == nil {
		return chat(ctx, name, req, sink)
	}
	held := map[int]bool{} // by the index of the call
	restoring := sink
	if sink != nil {
		restoring = func(d model.Delta) error {
			if d.ToolCall != nil {
				c := *d.ToolCall
				if c.Name = m.original(c.Name); m.properties[c.Name] != nil || held[c.Index] {
					held[c.Index], c.Arguments, c.Early = true, "", false
				}
				d.ToolCall = &c
			}
			return sink(d)
		}
	}
	resp, err := chat(ctx, name, req, restoring)
	if resp == nil {
		return nil, err
	}
	for i := range resp.Message.ToolCalls {
		c := &resp.Message.ToolCalls[i]
		c.Name = m.original(c.Name)
		if names := m.properties[c.Name]; names != nil {
			c.Arguments = renameMembers(c.Arguments, names.original)
		}
		if held[i] && err == nil {
			err = sink(model.Delta{ToolCall: &model.ToolCallDelta{Index: i, Arguments: string(c.Arguments)}})
		}
	}
	return resp, err
}

// mapping has the names that were replaced in one request.
type mapping struct {
	Rules
	tools      map[string]string      // original names by those sent
	properties map[string]*properties // by the tool's original name
}

// properties is a schema whose properties were renamed.
type properties struct {
	schema         json.RawMessage
	sent, original map[string]string
}

func (m *mapping) original(sent string) string {
	if name, ok := m.tools[sent]; ok {
		return name
	}
	return sent
}

// sent returns the name to send for a tool.
func (m *mapping) sent(name string) string {
	badStart := m.LetterFirst && name != "" && (name[0] == '-' || name[0] >= '0' && name[0] <= '9')
	if !badStart && allowed(name, "") {
		return name
	}
	sent := replacement(name)
	if badStart {
		sent = replacement("_" + name)
	}
	if m.tools == nil {
		m.tools = map[string]string{}
	}
	m.tools[sent] = name
	return sent
}

// fit returns req, or a copy with other names.
func (m *mapping) fit(req *model.ChatRequest) *model.ChatRequest {
	for i := range req.Tools {
		t := &req.Tools[i]
		if m.sent(t.Name); !m.Properties {
			continue
		}
		type key struct{}
		if p := memo.Bytes(req.Memo, key{}, t.InputSchema, func() *properties { return fitSchema(t.InputSchema) }); p != nil {
			if m.properties == nil {
				m.properties = map[string]*properties{}
			}
			m.properties[t.Name] = p
		}
	}
	for i := range req.Messages {
		for j := range req.Messages[i].ToolCalls {
			m.sent(req.Messages[i].ToolCalls[j].Name)
		}
	}
	if m.tools == nil && m.properties == nil {
		return req
	}
	return m.renamed(*req)
}

func (m *mapping) renamed(req model.ChatRequest) *model.ChatRequest {
	req.Tools, req.Messages = slices.Clone(req.Tools), slices.Clone(req.Messages)
	for i := range req.Tools {
		t := &req.Tools[i]
		if p := m.properties[t.Name]; p != nil {
			t.InputSchema = p.schema
		}
		if req.ToolChoice == t.Name {
			req.ToolChoice = m.sent(t.Name)
		}
		t.Name = m.sent(t.Name)
	}
	for i := range req.Messages {
		message := &req.Messages[i]
		if message.Role == "tool" && message.Name != "" {
			message.Name = m.sent(message.Name)
		}
		message.ToolCalls = slices.Clone(message.ToolCalls)
		for j := range message.ToolCalls {
			c := &message.ToolCalls[j]
			if p := m.properties[c.Name]; p != nil {
				c.Arguments = renameMembers(c.Arguments, p.sent)
			}
			c.Name = m.sent(c.Name)
		}
	}
	return &req
}

// fitSchema returns nil if a schema can stay as it is.
func fitSchema(raw json.RawMessage) *properties {
	if !hasOddProperty(raw) {
		return nil
	}
	p := &properties{sent: map[string]string{}, original: map[string]string{}}
	p.schema = schema.RenameProperties(raw, func(name string) string {
		if allowed(name, ".") {
			return name
		}
		sent := replacement(name)
		p.sent[name], p.original[sent] = sent, name
		return sent
	})
	if len(p.sent) == 0 {
		return nil
	}
	return p
}

// hasOddProperty finds out in one pass whether a schema may have a property whose name isn't allowed.
func hasOddProperty(raw json.RawMessage) bool {
	var names []string // of the members around a token, by depth
	for t := range rawjson.Tokens(raw) {
		if !t.Name {
			continue
		}
		name := raw[t.From+1 : t.To-1]
		for len(names) <= t.Depth {
			names = append(names, "")
		}
		if names[t.Depth-1] != "" && !allowed(string(name), ".") {
			return true
		}
		if names[t.Depth] = ""; string(name) == "properties" {
			names[t.Depth] = "properties"
		}
	}
	return false
}

// renameMembers returns JSON with the names of its members replaced, at any depth.
func renameMembers(raw json.RawMessage, names map[string]string) json.RawMessage {
	var out []byte
	copied := 0
	for t := range rawjson.Tokens(raw) {
		if !t.Name {
			continue
		}
		if name, ok := names[strictjson.Unquote(raw[t.From:t.To])]; ok {
			out, copied = append(append(out, raw[copied:t.From]...), rawjson.Quote(name)...), t.To
		}
	}
	return append(out, raw[copied:]...)
}

// allowed reports whether name has 1 to maxName ASCII letters, digits, '_', '-' and further characters.
func allowed(name, further string) bool {
	for i := range len(name) {
		if !portable(rune(name[i])) && strings.IndexByte(further, name[i]) < 0 {
			return false
		}
	}
	return name != "" && len(name) <= maxName
}

func portable(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' || r == '-'
}

// replacement returns an allowed name that resembles name, and that no other name gets.
func replacement(name string) string {
	sum := sha256.Sum256([]byte(name))
	suffix := "_" + hex.EncodeToString(sum[:10])
	clean := strings.Map(func(r rune) rune {
		if portable(r) {
			return r
		}
		return '_'
	}, name)
	return clean[:min(len(clean), maxName-len(suffix))] + suffix
}

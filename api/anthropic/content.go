package anthropic

import (
	"strings"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/internal/draft"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

// decodeConversation reads the instructions and the messages.
func (x *exchange) decodeConversation(o *strictjson.Object) {
	count := draft.CountMessages(o)
	x.req.Messages = make([]model.Message, 0, count+1)
	x.decodeSystem(o, "system")
	for m := range o.Objects("messages") {
		role := m.Text("role")
		if m.Kind("content") == 0 {
			m.Fail("content", "%s is missing.", m.Name("content"))
		}
		switch role {
		case "system":
			x.decodeSystem(m, "content")
		case "user":
			x.decodeUser(m)
		case "assistant":
			x.decodeAssistant(m)
		default:
			m.Fail("role", "%s must be user, assistant or system.", m.Name("role"))
		}
		x.ignoreRest(m)
	}
	if count == 0 || len(x.req.Messages) == 0 {
		o.Fail("messages", "messages must contain at least one message.")
		return
	}
	draft.Mark(&x.req.Messages[len(x.req.Messages)-1], x.cacheTTL(o))
}

func paragraphs(role string) draft.Message {
	return draft.Message{Message: model.Message{Role: role}, Separator: "\n\n"}
}

// presentText returns a string member that must be present, and may be empty.
func presentText(o *strictjson.Object, member string) string {
	if o.Kind(member) == 0 {
		o.Fail(member, "%s is missing.", o.Name(member))
	}
	return o.Text(member)
}

// endBlock reads what every block may have, after its own members.
func (x *exchange) endBlock(block *strictjson.Object, m *model.Message) {
	draft.Mark(m, x.cacheTTL(block))
	x.ignoreRest(block)
}

func refuseBlock(block *strictjson.Object, kind, allowed string) {
	block.Fail("type", "Unexpected content block type %.64q; use %s.", kind, allowed)
}

// decodeSystem adds one system message for each text of member.
func (x *exchange) decodeSystem(o *strictjson.Object, member string) {
	if o.Kind(member) == '"' {
		if text := o.Text(member); text != "" {
			x.req.Messages = append(x.req.Messages, model.Message{Role: "system", Content: text})
		}
		return
	}
	for block := range o.Objects(member) {
		if kind := block.Text("type"); kind != "text" {
			refuseBlock(block, kind, "text")
		}
		m := model.Message{Role: "system", Content: presentText(block, "text")}
		x.endBlock(block, &m)
		x.req.Messages = append(x.req.Messages, m)
	}
}

// decodeUser adds a tool message for each tool result, and then a user message with the other blocks.
func (x *exchange) decodeUser(o *strictjson.Object) {
	if o.Kind("content") == '"' {
		x.req.Messages = append(x.req.Messages, model.Message{Role: "user", Content: o.Text("content")})
		return
	}
	d, before := paragraphs("user"), len(x.req.Messages)
	for block := range o.Objects("content") {
		if kind := block.Text("type"); kind == "tool_result" {
			x.req.Messages = append(x.req.Messages, x.decodeResult(block))
		} else if !x.decodeInput(block, kind, &d) {
			refuseBlock(block, kind, "text, image, document or tool_result")
		}
	}
	if !d.Empty() || len(x.req.Messages) == before {
		x.req.Messages = append(x.req.Messages, d.Done())
	}
}

// decodeInput adds a text, an image or a document to d. It returns false for any other kind of block.
func (x *exchange) decodeInput(block *strictjson.Object, kind string, d *draft.Message) bool {
	switch kind {
	case "text":
		d.AddText(presentText(block, "text"), "")
	case "image":
		d.AddFile(x.decodeSource(block.Object("source"), "", true))
	case "document":
		d.AddFile(x.decodeSource(block.Object("source"), block.Text("title"), false))
		d.AddText(block.Text("context"), "")
	default:
		return false
	}
	x.endBlock(block, &d.Message)
	return true
}

func (x *exchange) decodeResult(o *strictjson.Object) model.Message {
	d := paragraphs("tool")
	d.ToolCallID = o.RequiredText("tool_use_id")
	if o.Kind("content") == '"' {
		d.AddText(o.Text("content"), "")
	}
	for block := range o.Objects("content") {
		if kind := block.Text("type"); kind == "tool_reference" {
			name := block.RequiredText("tool_name")
			x.referenced = append(x.referenced, name)
			d.AddText("The tool "+name+" is available now.", "")
			x.endBlock(block, &d.Message)
		} else if !x.decodeInput(block, kind, &d) {
			refuseBlock(block, kind, "text, image, document or tool_reference")
		}
	}
	m := d.Done()
	var failed bool
	if o.Into("is_error", &failed); failed {
		draft.Fail(&m)
	}
	x.endBlock(o, &m)
	return m
}

// decodeAssistant adds an earlier answer, which clients send back as they received it.
func (x *exchange) decodeAssistant(o *strictjson.Object) {
	if o.Kind("content") == '"' {
		x.req.Messages = append(x.req.Messages, model.Message{Role: "assistant", Content: o.Text("content")})
		return
	}
	d := draft.Message{Message: model.Message{Role: "assistant"}}
	var thoughts thoughts
	for block := range o.Objects("content") {
		switch kind := block.Text("type"); kind {
		case "text":
			text := presentText(block, "text")
			d.AddText(text, "")
			thoughts.noteText(len(text))
		case "tool_use":
			d.AddCall(model.ToolCall{
				ID: block.RequiredText("id"), Name: block.RequiredText("name"), Arguments: rawObject(block, "input"),
			})
			thoughts.noteCall()
		case "thinking":
			thoughts.addThinking(block.Text("thinking"), block.Text("signature"))
		case "redacted_thinking":
			thoughts.addRedacted(block.RequiredText("data"))
		default:
			refuseBlock(block, kind, "text, tool_use, thinking or redacted_thinking")
		}
		x.endBlock(block, &d.Message)
	}
	d.Reasoning, d.Vendor = thoughts.result()
	x.req.Messages = append(x.req.Messages, d.Done())
}

// decodeSource reads the source of an image or a document.
func (x *exchange) decodeSource(o *strictjson.Object, name string, image bool) (f model.File) {
	if o.Err() != nil {
		return f
	}
	in := file.Inline{Field: o.Name("data"), Name: name, MediaType: o.Text("media_type"), Image: image}
	var err error
	switch kind := o.Text("type"); {
	case kind == "base64":
		f, err = in.FromBase64(o.Text("data"))
	case kind == "url":
		in.Field = o.Name("url")
		f, err = in.FromURL(o.Text("url"))
	case kind == "file":
		f, err = file.Reference(o.Name("file_id"), o.Text("file_id"))
	case kind == "text" && !image:
		in.MediaType = "text/plain"
		f, err = in.FromBytes([]byte(o.Text("data")))
	case kind == "content" && !image:
		in.Field, in.MediaType = o.Name("content"), "text/plain"
		f, err = in.FromBytes([]byte(x.sourceText(o)))
	default:
		o.Fail("type", "Unsupported source.type %.64q; use \"base64\" or \"file\".", kind)
	}
	if err != nil {
		o.Record(err)
	}
	x.ignoreRest(o)
	return f
}

// sourceText returns the text of a document that is given as content blocks.
func (x *exchange) sourceText(o *strictjson.Object) string {
	if o.Kind("content") == '"' {
		return o.Text("content")
	}
	var texts []string
	for block := range o.Objects("content") {
		if kind := block.Text("type"); kind != "text" {
			refuseBlock(block, kind, "text")
		}
		texts = append(texts, block.Text("text"))
		x.ignoreRest(block)
	}
	return strings.Join(texts, "\n\n")
}

// cacheTTL returns the lifetime of the cache mark of o, or "" if it has none.
func (x *exchange) cacheTTL(o *strictjson.Object) model.CacheTTL {
	if o.Kind("cache_control") == 0 {
		return ""
	}
	mark := o.Object("cache_control")
	if mark.Text("type") != "ephemeral" {
		mark.Fail("type", "%s must be ephemeral.", mark.Name("type"))
	}
	ttl := model.CacheTTL(mark.Text("ttl"))
	switch ttl {
	case "":
		ttl = model.CacheShort
	case model.CacheShort, model.CacheLong:
	default:
		mark.Fail("ttl", "%s must be 5m or 1h.", mark.Name("ttl"))
	}
	x.ignoreRest(mark)
	return ttl
}

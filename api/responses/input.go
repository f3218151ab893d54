package responses

import (
	"cmp"
	"encoding/json"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/internal/draft"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

// inputDecoder turns items into the messages of an exchange.
type inputDecoder struct {
	*exchange
	conversation
	stored *history
}

func (x *exchange) decodeInput(o *object, stored *history) {
	d := inputDecoder{exchange: x, stored: stored}
	if text := o.Text("instructions"); text != "" {
		x.instructed = true
		d.add(model.Message{Role: "system", Content: text})
	}
	if x.previousID = o.Text("previous_response_id"); x.previousID != "" && o.Err() == nil {
		d.continueResponse(o)
	}
	if o.Kind("input") == '"' {
		d.add(model.Message{Role: "user", Content: o.Text("input")})
	}
	for item := range o.Objects("input") {
		d.item(item)
	}
	if o.Err() != nil {
		return
	}
	if x.req.Messages = d.end(); len(x.req.Messages) == 0 {
		o.Fail("input", "input must be a string or an array with at least one message.")
	}
	for i := range x.req.Messages {
		for j := range x.req.Messages[i].ToolCalls {
			if call := &x.req.Messages[i].ToolCalls[j]; x.findTool(call.Name) >= 0 {
				call.ToolID = call.Name
			}
		}
	}
}

// continueResponse adds the conversation and the output of the previous response.
func (d *inputDecoder) continueResponse(o *object) {
	messages, items, err := d.stored.previous(d.previousID)
	if err != nil {
		o.Record(blame(err, "previous_response_id"))
	}
	for _, m := range messages {
		d.add(m)
	}
	for _, raw := range items {
		d.storedItem(o, raw)
	}
}

func (d *inputDecoder) storedItem(o *object, raw []byte) {
	item := strictjson.Read(raw)
	d.item(item)
	o.Record(item.Err())
}

func (d *inputDecoder) item(o *object) {
	kind, itemID := o.Text("type"), o.Text("id")
	if kind == "" && itemID != "" && o.Kind("role") == 0 {
		kind = "item_reference"
	}
	o.Take("status")
	switch kind {
	case "", "message":
		d.message(o)
	case "function_call", "custom_tool_call":
		d.toolCall(o, kind)
	case "function_call_output", "custom_tool_call_output":
		d.toolOutput(o)
	case "reasoning":
		d.reasoning(o)
	case "additional_tools":
		o.Take("role")
		d.decodeTools(o)
	case "item_reference":
		if raw, err := d.stored.item(itemID); err != nil {
			o.Record(blame(err, o.Name("id")))
		} else {
			d.storedItem(o, raw)
		}
	case "web_search_call", "tool_search_call", "tool_search_output": // of a turn with another provider
		d.ignore(o, kind)
		return
	default:
		o.Fail("type", "Item type %.64q is not supported.", kind)
	}
	d.ignoreRest(o)
}

func (d *inputDecoder) message(o *object) {
	m := draft.Message{Message: model.Message{Role: o.Text("role")}, Separator: "\n"}
	switch m.Role {
	case "developer":
		m.Role = "system"
	case "system", "user", "assistant":
	default:
		o.Fail("role", "%s must be system, developer, user or assistant.", o.Name("role"))
	}
	if m.Role != "assistant" {
		d.content(o, "content", &m, "")
		d.add(m.Done())
		return
	}
	phase := o.Text("phase")
	if phase != "" && phase != commentary && phase != finalAnswer {
		o.Fail("phase", "%s must be commentary or final_answer.", o.Name("phase"))
	}
	d.content(o, "content", &d.assistant().Message, phase)
}

func (d *inputDecoder) toolCall(o *object, kind string) {
	call := model.ToolCall{
		ID:   o.RequiredText("call_id"),
		Name: toolOrigin{namespace: o.Text("namespace"), name: o.RequiredText("name")}.modelName(),
	}
	if kind == "custom_tool_call" {
		call.Arguments = rawjson.MustMarshal(customArguments{Input: new(o.Text("input"))})
	} else if text := cmp.Or(o.Text("arguments"), "{}"); json.Valid([]byte(text)) {
		call.Arguments = json.RawMessage(text)
	} else { // the model wrote it so, and the client returns it
		call.Arguments = rawjson.MustMarshal(text)
	}
	d.assistant().AddCall(call)
}

func (d *inputDecoder) toolOutput(o *object) {
	m := draft.Message{Message: model.Message{Role: "tool", ToolCallID: o.RequiredText("call_id")}, Separator: "\n"}
	o.Take("name") // the call has it
	d.content(o, "output", &m, "")
	d.add(m.Done())
}

func (d *inputDecoder) reasoning(o *object) {
	turn := d.assistant()
	hasContent := o.Len("content") > 0
	parts := o.Objects("content")
	summary := o.Objects("summary")
	if !hasContent {
		parts = summary
	}
	for part := range parts {
		turn.thoughts = append(turn.thoughts, part.Text("text"))
	}
	switch state, ok := openState(o.Text("encrypted_content")); {
	case !ok:
		d.ignore(o, "encrypted_content")
	case state != nil:
		turn.Vendor = state
	}
}

// content reads a member that is a text or a list of parts into m.
func (d *inputDecoder) content(o *object, member string, m *draft.Message, phase string) {
	switch o.Kind(member) {
	case 0:
		o.Fail(member, "%s is missing.", o.Name(member))
		return
	case '"':
		m.AddText(o.Text(member), phase)
		return
	}

	var said string // by the latest text part
	for part := range o.Objects(member) {
		switch kind := part.Text("type"); kind {
		case "input_text", "output_text", "text":
			if part.Kind("text") == 0 {
				part.Fail("text", "%s is missing.", part.Name("text"))
			}
			said = part.Text("text")
			m.AddText(said, phase)
			d.hint(part, "annotations", "[]")
			d.hint(part, "logprobs", "[]")
		case "refusal":
			if refusal := part.Text("refusal"); refusal != said { // old stored responses have it twice
				m.AddText(refusal, phase)
			}
		case "input_image", "input_file":
			if m.Role != "user" && m.Role != "tool" {
				part.Fail("type", "Images and files are only allowed in user messages and tool outputs.")
			}
			m.AddFile(d.file(part, kind == "input_image"))
		default:
			part.Fail("type", "Content part type %.64q is not supported; use a text part, input_image or input_file.", kind)
		}
		if d.ignoreRest(part); o.Err() != nil {
			return
		}
	}
}

// file reads a part with an image or a file.
func (d *inputDecoder) file(o *object, image bool) (f model.File) {
	d.hint(o, "detail", `"auto"`)
	name, member := o.Text("filename"), "file_data"
	switch {
	case o.Kind("file_id") != 0:
		member = "file_id"
	case image:
		member = "image_url"
	case o.Kind("file_url") != 0:
		member = "file_url"
	}
	inline, content := file.Inline{Field: o.Name(member), Name: name, Image: image}, o.RequiredText(member)
	var err error
	switch member {
	case "file_id":
		f, err = file.Reference(inline.Field, content)
	case "file_data":
		f, err = inline.FromData(content)
	default:
		f, err = inline.FromURL(content)
	}
	o.Record(err)
	return f
}

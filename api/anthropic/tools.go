package anthropic

import (
	"maps"
	"regexp"
	"slices"

	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

const maxTools = 512

// toolName matches the names that the format allows.
var toolName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,128}$`)

// decodeTools reads the offered tools, and which of them must be used.
func (x *exchange) decodeTools(o *strictjson.Object) {
	count := o.Len("tools")
	if count > maxTools {
		o.Fail("tools", "At most %d tools are allowed.", maxTools)
		return
	}
	names := make(map[string]bool, count)
	deferred := map[string]model.Tool{}
	for tool := range o.Objects("tools") {
		var later bool
		tool.Into("defer_loading", &later)
		t := x.decodeTool(tool)
		if names[t.Name] {
			tool.Fail("name", "Duplicate tool name %q; tool names must be unique.", t.Name)
		}
		if names[t.Name] = true; later {
			deferred[t.Name] = t
		} else {
			x.req.Tools = append(x.req.Tools, t)
		}
	}
	for i := range x.req.Messages {
		for j := range x.req.Messages[i].ToolCalls {
			if call := &x.req.Messages[i].ToolCalls[j]; names[call.Name] {
				call.ToolID, x.referenced = call.Name, append(x.referenced, call.Name)
			}
		}
	}
	if o.Kind("tool_choice") != 0 {
		x.decodeChoice(o.Object("tool_choice"), names)
	}
	x.load(deferred)
}

// load offers the deferred tools that the conversation has referred to or called, after the others.
func (x *exchange) load(deferred map[string]model.Tool) {
	if len(x.req.Tools) == 0 { // no tool could search for them
		x.referenced = slices.Sorted(maps.Keys(deferred))
	}
	for _, name := range append(x.referenced, x.req.ToolChoice) {
		if t, ok := deferred[name]; ok {
			x.req.Tools = append(x.req.Tools, t)
			delete(deferred, name)
		}
	}
}

// decodeTool reads a tool that the client defines. Such a tool has no id, so its name serves as one.
func (x *exchange) decodeTool(o *strictjson.Object) (t model.Tool) {
	if kind := o.Text("type"); kind != "" && kind != "custom" {
		o.Fail("type", "Tool type %.64q is not supported; define the tool with an input_schema.", kind)
	}
	if t.Name = o.Text("name"); !toolName.MatchString(t.Name) {
		o.Fail("name", "The tool name must be 1 to 128 characters of [A-Za-z0-9_-].")
	}
	t.ID, t.Description, t.InputSchema = t.Name, o.Text("description"), rawObject(o, "input_schema")
	o.Into("strict", &t.Strict)
	o.Only("allowed_callers", `["direct"]`)
	t.Cache = x.cacheTTL(o)
	x.ignoreRest(o)
	return t
}

func (x *exchange) decodeChoice(o *strictjson.Object, names map[string]bool) {
	kind, name := o.Text("type"), o.Text("name")
	if name != "" && kind != "tool" {
		x.ignore(o, "name")
	}
	switch kind {
	case "auto", "none":
		x.req.ToolChoice = kind
	case "any":
		if x.req.ToolChoice = "required"; len(names) == 0 {
			o.Fail("type", "tools must not be empty when tool_choice.type is \"any\".")
		}
	case "tool":
		if x.req.ToolChoice = name; !names[name] {
			o.Fail("name", "tool_choice refers to the tool %.128q, which is not defined in tools.", name)
		}
	default:
		o.Fail("type", "tool_choice.type must be auto, any, tool or none.")
	}
	var single bool
	if o.Into("disable_parallel_tool_use", &single); single {
		x.req.ParallelToolCalls = new(false)
	}
	x.ignoreRest(o)
}

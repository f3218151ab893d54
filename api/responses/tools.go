package responses

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

const (
	// maxTools limits the tools of a request, including those in namespaces.
	maxTools = 512
	// maxModelName is the length of the longest tool name that all backends accept.
	maxModelName = 64
	// maxName is the length of the longest name of a tool or a namespace.
	maxName = 128
)

// customSchema describes a custom tool, which takes free text, as a function.
const customSchema = `{"type":"object","properties":{"input":{"type":"string","description":"The tool's raw input."}},` +
	`"required":["input"],"additionalProperties":false}`

// toolOrigin is a tool as the client knows it. Models get every tool as a function.
type toolOrigin struct {
	namespace, name string
	custom          bool
}

// modelName returns the name under which models see the tool. It depends on nothing else in the
// request, so that calls in the history keep their names.
func (t toolOrigin) modelName() string {
	name := t.name
	if t.namespace != "" {
		name = strings.TrimSuffix(t.namespace, "__") + "__" + t.name
	}
	portable := strings.Map(func(r rune) rune {
		if r == '-' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return '_'
	}, name)
	if portable == name && len(name) <= maxModelName {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	suffix := "_" + hex.EncodeToString(sum[:4])
	return portable[max(len(portable)+len(suffix)-maxModelName, 0):] + suffix
}

// findTool returns the position of the tool that models know by name, or -1.
func (x *exchange) findTool(name string) int {
	return slices.IndexFunc(x.req.Tools, func(t model.Tool) bool { return t.Name == name })
}

// decodeTools reads the member tools, of the request or of an item additional_tools.
func (x *exchange) decodeTools(o *object) {
	first := len(x.tools)
	for t := range o.Objects("tools") {
		switch kind := t.Text("type"); {
		case kind == "namespace":
			x.decodeNamespace(t, first)
		case strings.HasPrefix(kind, "web_search"), kind == "tool_search": // clients offer these unasked
			if len(x.ignored) < maxIgnored {
				x.ignored = append(x.ignored, t.Path()+"."+kind)
			}
		default:
			x.decodeTool(t, kind, "", "", first)
		}
	}
}

// decodeNamespace reads the tools of a namespace. Models get its description with the first of them.
func (x *exchange) decodeNamespace(o *object, first int) {
	name, description := toolName(o), o.Text("description")
	for t := range o.Objects("tools") {
		x.decodeTool(t, t.Text("type"), name, description, first)
		description = ""
	}
	x.ignoreRest(o)
}

func toolName(o *object) string {
	name := o.Text("name")
	if name == "" && (o.Kind("function") == '{' || o.Kind("custom") == '{') {
		o.Fail("name",
			"%s must have \"name\" at the same level as \"type\"; the nested format is only for chat completions.", o.Path())
	}
	if name == "" || len(name) > maxName {
		o.Fail("name", "%s must be 1 to %d bytes.", o.Name("name"), maxName)
	}
	return name
}

// decodeTool reads a function or a custom tool. It replaces an earlier definition of the same tool
// if that came before first, where the present list begins.
func (x *exchange) decodeTool(o *object, kind, namespace, preface string, first int) {
	if kind != "function" && kind != "custom" {
		o.Fail("type", "%s must be function, custom or namespace; %.64q is not supported.", o.Name("type"), kind)
	}
	origin := toolOrigin{namespace: namespace, name: toolName(o), custom: kind == "custom"}
	if o.Err() != nil {
		return
	}
	name := origin.modelName()
	t := model.Tool{ID: name, Name: name, Description: paragraphs(preface, o.Text("description"))}
	if origin.custom {
		t.InputSchema, t.Description = json.RawMessage(customSchema), paragraphs(t.Description, grammarOf(o))
	} else {
		o.Into("strict", &t.Strict)
		if t.InputSchema, _ = o.Take("parameters"); t.InputSchema != nil && t.InputSchema[0] != '{' {
			o.Fail("parameters", "%s must be a JSON Schema object.", o.Name("parameters"))
		}
	}
	x.ignoreRest(o)
	switch i := x.findTool(name); {
	case i >= first, i >= 0 && x.tools[i] != origin:
		o.Fail("name", "Duplicate tool name %q; tool names must be unique.", name)
	case i >= 0:
		x.req.Tools[i] = t
	case len(x.tools) == maxTools:
		o.Fail("", "At most %d tools are allowed.", maxTools)
	default:
		x.req.Tools, x.tools = append(x.req.Tools, t), append(x.tools, origin)
	}
}

// grammarOf returns the instruction that describes the input format of a custom tool, or "".
func grammarOf(tool *object) string {
	if tool.Kind("format") == 0 {
		return ""
	}
	o := tool.Object("format")
	switch o.Text("type") {
	case "text":
	case "grammar":
		return "The argument input must match this " + o.RequiredText("syntax") + " grammar:\n" + o.RequiredText("definition")
	default:
		o.Fail("type", "%s must be text or grammar.", o.Name("type"))
	}
	return ""
}

// paragraphs joins two texts, either of which may be empty.
func paragraphs(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "\n\n" + b
}

func (x *exchange) decodeToolChoice(o *object) {
	switch o.Kind("tool_choice") {
	case 0:
	case '"':
		x.decodeMode(o, "tool_choice")
	default:
		choice := o.Object("tool_choice")
		if kind := choice.Text("type"); kind == "allowed_tools" {
			x.keepAllowed(choice)
			x.decodeMode(choice, "mode")
		} else {
			x.req.ToolChoice = x.chosenTool(choice, kind)
		}
	}
	if len(x.tools) == 0 { // some backends refuse these settings without tools
		x.req.ToolChoice, x.req.ParallelToolCalls = "", nil
	}
}

func (x *exchange) decodeMode(o *object, member string) {
	switch x.req.ToolChoice = o.Text(member); x.req.ToolChoice {
	case "", "auto", "none":
	case "required":
		if len(x.tools) == 0 {
			o.Fail(member, "When %s is \"required\", tools must contain a function or a custom tool.", o.Name(member))
		}
	default:
		o.Fail(member, "%s must be auto, none or required.", o.Name(member))
	}
}

// chosenTool returns the name under which models see the tool that o refers to.
func (x *exchange) chosenTool(o *object, kind string) string {
	if kind != "function" && kind != "custom" {
		o.Fail("type", "%s must be function or custom; %.64q is not supported.", o.Name("type"), kind)
	}
	name := toolOrigin{namespace: o.Text("namespace"), name: toolName(o)}.modelName()
	if o.Err() == nil && x.findTool(name) < 0 {
		o.Fail("name", "tool_choice refers to %q, which is not defined in tools.", name)
	}
	return name
}

// keepAllowed removes the tools that a choice of the type allowed_tools doesn't list.
func (x *exchange) keepAllowed(choice *object) {
	allowed := map[string]bool{}
	for t := range choice.Objects("tools") {
		allowed[x.chosenTool(t, t.Text("type"))] = true
	}
	x.req.Tools = slices.DeleteFunc(x.req.Tools, func(t model.Tool) bool { return !allowed[t.Name] })
	x.tools = slices.DeleteFunc(x.tools, func(t toolOrigin) bool { return !allowed[t.modelName()] })
}

// customArguments are the arguments of a custom tool's call, as models see them.
type customArguments struct {
	Input *string `json:"input"`
}

// customInput returns the text that a model has written for a custom tool.
func customInput(arguments json.RawMessage) string {
	var a customArguments
	if json.Unmarshal(arguments, &a) != nil || a.Input == nil {
		return rawjson.TextOrRaw(arguments)
	}
	return *a.Input
}

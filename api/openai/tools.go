package openai

import (
	"cmp"
	"regexp"

	"github.com/nexixai/agentos/model"
)

// decodeTools reads the offered tools, and which of them must be used.
func (c *Chat) decodeTools(o *object) {
	names := map[string]bool{}
	for i, raw := range o.objects("tools") {
		if i == maxTools {
			o.fail("tools", "At most %d tools are allowed.", maxTools)
			return
		}
		t := decodeTool(raw)
		if names[t.Name] {
			raw.fail("function.name", "Two tools are named %q.", t.Name)
		}
		names[t.Name] = true
		c.req.Tools = append(c.req.Tools, t)
	}
	for i := range c.req.Messages {
		for j := range c.req.Messages[i].ToolCalls {
			if call := &c.req.Messages[i].ToolCalls[j]; names[call.Name] {
				call.ToolID = call.Name
			}
		}
	}
	o.into("parallel_tool_calls", &c.req.ParallelToolCalls)
	c.decodeChoice(o, names)
}

// toolName matches the names of functions that models accept.
var toolName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

// decodeTool reads a tool that the client defines. Such a tool has no id, so its name serves as one.
func decodeTool(o *object) (t model.Tool) {
	kind := ""
	if o.into("type", &kind); kind != "function" {
		o.fail("type", "%s is function.", o.name("type"))
	}
	f := o.object("function")
	f.into("name", &t.Name)
	f.into("description", &t.Description)
	f.into("strict", &t.Strict)
	if !toolName.MatchString(t.Name) {
		f.fail("name", "A function's name has 1 to 64 letters, digits, '_' and '-'.")
	}
	t.ID, t.Cache = t.Name, cmp.Or(o.cacheTTL(), f.cacheTTL())
	if parameters, ok := f.take("parameters"); ok {
		if parameters[0] != '{' {
			f.fail("parameters", "%s is a JSON Schema, an object.", f.name("parameters"))
		}
		t.InputSchema = parameters
	}
	return t
}

func (c *Chat) decodeChoice(o *object, names map[string]bool) {
	raw, given := o.take("tool_choice")
	if !given {
		return
	}
	if raw[0] == '"' {
		o.decode("tool_choice", raw, &c.req.ToolChoice)
		switch c.req.ToolChoice {
		case "auto", "none":
		case "required":
			if len(names) == 0 {
				o.fail("tool_choice", "tool_choice required needs tools.")
			}
		default:
			o.fail("tool_choice", "tool_choice must be auto, none or required, or name a function.")
		}
		return
	}
	choice := o.inner("tool_choice", raw)
	choice.only("type", `"function"`)
	f := choice.object("function")
	if f.into("name", &c.req.ToolChoice); !names[c.req.ToolChoice] {
		f.fail("name", "tool_choice names the function %q, which is not among the tools.", c.req.ToolChoice)
	}
}

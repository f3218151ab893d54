package openai

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
)

// decodeTools reads the offered tools, and which of them must be used.
func (c *Chat) decodeTools(o *object) {
	names := map[string]bool{}
	c.req.Tools = slices.Grow(c.req.Tools, min(o.Len("tools"), maxTools))
	for raw := range o.Objects("tools") {
		if len(c.req.Tools) == maxTools {
			o.Fail("tools", "At most %d tools are allowed.", maxTools)
			return
		}
		t := c.decodeTool(raw)
		if names[t.Name] {
			raw.Fail("function.name", "Duplicate tool name %q; tool names must be unique.", t.Name)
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
	o.Into("parallel_tool_calls", &c.req.ParallelToolCalls)
	c.decodeChoice(o, names)
}

// validToolName reports whether models accept name for a function.
func validToolName(name string) bool {
	return len(name) <= 64 && id.Valid(name) && !strings.Contains(name, ".")
}

// decodeTool reads a tool that the client defines. Such a tool has no id, so its name serves as one.
func (c *Chat) decodeTool(o *object) (t model.Tool) {
	if o.Text("type") != "function" {
		o.Fail("type", "%s must be \"function\".", o.Name("type"))
	}
	if o.Kind("function") == 0 && o.Kind("name") != 0 {
		o.Fail("function",
			"%s must nest \"name\" and \"parameters\" under \"function\"; the flat format is only for the Responses API.",
			o.Path())
	}
	f := o.Object("function")
	t.Name = f.Text("name")
	t.Description = f.Text("description")
	f.Into("strict", &t.Strict)
	if !validToolName(t.Name) {
		f.Fail("name", "The function name must be 1 to 64 characters of [A-Za-z0-9_-].")
	}
	t.ID, t.Cache = t.Name, cmp.Or(cacheTTL(o), cacheTTL(f))
	if parameters, ok := f.Take("parameters"); ok {
		if parameters[0] != '{' {
			f.Fail("parameters", "%s must be a JSON Schema object.", f.Name("parameters"))
		}
		t.InputSchema = parameters
	}

	c.ignoreRest(o)
	c.ignoreRest(f)
	return t
}

func (c *Chat) decodeChoice(o *object, names map[string]bool) {
	kind := o.Kind("tool_choice")
	if kind == 0 {
		return
	}
	if kind == '"' {
		c.req.ToolChoice = o.Text("tool_choice")
		switch c.req.ToolChoice {
		case "auto", "none":
		case "required":
			if len(names) == 0 {
				o.Fail("tool_choice", "tools must contain at least one tool when tool_choice is \"required\".")
			}
		default:
			o.Fail("tool_choice", "tool_choice must be auto, none or required, or name a function.")
		}
		return
	}
	choice := o.Object("tool_choice")
	choice.Only("type", `"function"`)
	f := choice.Object("function")
	if f.Into("name", &c.req.ToolChoice); !names[c.req.ToolChoice] {
		f.Fail("name", "tool_choice refers to the function %q, which is not defined in tools.", c.req.ToolChoice)
	}

	c.ignoreRest(choice)
	c.ignoreRest(f)
}

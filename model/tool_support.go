package model

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// InputTools is the kind of input that a model doesn't take if it can't call tools. It is also the
// name in RouteTaken.Ignored if such a model has answered a call with tools.
const InputTools = "tools"

// ReasonNoTools is the details.reason of the error for a call whose tools no model can call.
const ReasonNoTools = "tools_unsupported"

// LacksTools reports whether the model is known to be unable to call tools.
func (m *Info) LacksTools() bool { return slices.Contains(m.UnsupportedInputs, InputTools) }

// offersTools reports whether the model may call a tool.
func (r *ChatRequest) offersTools() bool { return len(r.Tools) > 0 && r.ToolChoice != "none" }

// requiresTool reports whether the answer must be a tool call.
func (r *ChatRequest) requiresTool() bool {
	return r.offersTools() && r.ToolChoice != "" && r.ToolChoice != "auto"
}

// decideWithTools prefers the models that can call the request's tools. Only if there is none, and
// no tool is required, it takes those whose servers answer without the tools.
func (c *chatCall) decideWithTools(q RouteQuery, bound func(Info) (Usage, error)) (Decision, error) {
	if !c.req.offersTools() {
		return c.g.decide(q, bound)
	}

	q.Inputs = append(q.Inputs, InputTools)
	d, err := c.g.decide(q, bound)
	if !fault.Is(err, fault.UnsupportedCapability) || c.req.requiresTool() {
		return d, err
	}

	q.ToolsOptional = true
	return c.g.decide(q, bound)
}

// ignored returns the names of what m doesn't get of its request.
func (t *try) ignored(m *candidate) []string {
	if m.LacksTools() && m.req.offersTools() {
		return append(slices.Clip(t.trace.Ignored), InputTools)
	}
	return t.trace.Ignored
}

package model

import (
	"slices"
)

// InputTools is the kind of input that a model doesn't take if it can't call tools. In old journals, it
// is also the name in RouteTaken.Ignored if such a model has answered a call with tools.
const InputTools = "tools"

// ReasonNoTools is the details.reason of the error for a call whose tools no model can call.
const ReasonNoTools = "tools_unsupported"

// LacksTools reports whether the model is known to be unable to call tools.
func (m *Info) LacksTools() bool { return slices.Contains(m.UnsupportedInputs, InputTools) }

// offersTools reports whether the model may call a tool.
func (r *ChatRequest) offersTools() bool { return len(r.Tools) > 0 && r.ToolChoice != "none" }

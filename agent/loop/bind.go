package loop

import (
	"slices"

	"github.com/nexixai/agentos/agent"
)

// bind fills in a call's bound arguments as soon as the call is known, so that its validation, its
// approval and the journal all have the same input. A replay compares what the model has written.
func (s *State) bind(c *toolCall) {
	if s.plan.Recording == nil {
		s.fillBound(c)
	}
}

// rewritesInput reports whether a call's input may differ from the model's arguments.
func rewritesInput(t *agent.Tool) bool { return len(t.Bind) > 0 || t.Kind == agent.KindREST }

func (s *State) fillBound(c *toolCall) {
	i := slices.IndexFunc(s.plan.Tools, func(t agent.Tool) bool { return t.ID == c.ToolID })
	if i < 0 || !rewritesInput(&s.plan.Tools[i]) {
		return
	}
	t, call := &s.plan.Tools[i], *c.ToolCall // the original belongs to the model's answer
	if call.Arguments = t.ResolveAliases(c.Arguments); len(t.Bind) > 0 {
		call.Arguments, c.unbound = t.Bind.Fill(call.Arguments, s.plan.Caller)
	}
	if c.unbound == nil {
		c.ToolCall = &call
	}
}

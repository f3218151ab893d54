package tool

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
)

// Allowed returns those of an agent's tools that a run may call: the tenant is entitled to them, the request's allowlist contains
// them, and its denymap doesn't. If entitled or allow is nil, it imposes no restriction; if it is empty, no tool is allowed. The
// result has the order of tools, without duplicates. In every list, a server stands for all tools that it offers.
func Allowed(tools []agent.Tool, entitled, allow, deny []string) []agent.Tool {
	out := make([]agent.Tool, 0, len(tools))
	for i := range tools {
		toolID := tools[i].ID
		if excluded(&tools[i], entitled, allow, deny) == "" && !slices.ContainsFunc(out, func(t agent.Tool) bool { return t.ID == toolID }) {
			out = append(out, tools[i])
		}
	}
	return out
}

// excluded returns why a run can't call an agent's tool, or "" if it can.
func excluded(t *agent.Tool, entitled, allow, deny []string) string {
	switch {
	case entitled != nil && !t.In(entitled):
		return NotEntitled
	case allow != nil && !t.In(allow), t.In(deny):
		return NotAllowed
	}
	return ""
}

// Missing returns the ids in wanted for which no tool exists, apart from those that the run couldn't call
// anyway. The arguments are those of Omitted.
func Missing(wanted []string, existing []agent.Tool, entitled, allow, deny []string) (missing []string) {
	for _, toolID := range wanted {
		// A server stands for the tools whose ids begin with its own.
		covers := func(listed string) bool { return listed == toolID || strings.HasPrefix(toolID, listed+".") }
		overlaps := func(listed string) bool { return covers(listed) || strings.HasPrefix(listed, toolID+".") }
		admits := func(list []string) bool { return list == nil || slices.ContainsFunc(list, overlaps) }

		exists := slices.ContainsFunc(existing, func(t agent.Tool) bool { return t.In([]string{toolID}) })
		if !exists && admits(entitled) && admits(allow) && !slices.ContainsFunc(deny, covers) {
			missing = append(missing, toolID)
		}
	}
	return missing
}

// NameOf returns the name by which models know t: its Name or, if that is empty, its id without "tool." and with underscores for
// dots.
func NameOf(t *agent.Tool) string {
	if t.Name != "" {
		return t.Name
	}
	return agent.ToolName(t.ID)
}

// Why a run can't call a tool that its agent or its request names.
const (
	Unknown     = "unknown"      // there is no such tool
	NotEntitled = "not_entitled" // the tenant may not use it
	NotAllowed  = "not_allowed"  // the request's allowlist or denymap excludes it
	NotOfAgent  = "not_of_agent" // the request allows it, but the agent doesn't have it
)

// Omission is a tool that a run can't call, and why.
type Omission struct {
	ToolID string `json:"tool_id"`
	Reason string `json:"reason"`
}

// Omitted returns the tools that Allowed leaves out of an agent's, in the order of their names in wanted and then allow. wanted are the
// ids that the agent names, and existing those of its tools that there are; the other arguments are those of Allowed. A server stands for its
// tools if they are all left out for one reason.
func Omitted(wanted []string, existing []agent.Tool, entitled, allow, deny []string) []Omission {
	var out []Omission
	for i, toolID := range wanted {
		if slices.Contains(wanted[:i], toolID) {
			continue
		}
		var each []Omission
		for j := range existing {
			if t := &existing[j]; t.In([]string{toolID}) {
				each = append(each, Omission{ToolID: t.ID, Reason: excluded(t, entitled, allow, deny)})
			}
		}
		if len(each) == 0 {
			each = []Omission{{Reason: Unknown}}
		}
		if !slices.ContainsFunc(each, func(o Omission) bool { return o.Reason != each[0].Reason }) {
			each = []Omission{{ToolID: toolID, Reason: each[0].Reason}}
		}
		out = append(out, slices.DeleteFunc(each, func(o Omission) bool { return o.Reason == "" })...)
	}
	for i, toolID := range allow {
		known := slices.Contains(wanted, toolID) || slices.ContainsFunc(existing, func(t agent.Tool) bool { return t.In([]string{toolID}) })
		if !known && !slices.Contains(allow[:i], toolID) {
			out = append(out, Omission{ToolID: toolID, Reason: NotOfAgent})
		}
	}
	return out
}

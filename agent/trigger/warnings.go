package trigger

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// namedTools is how many tools a warning names.
const namedTools = 5

// Warnings names the personal logins, and the unapproved tools with effects, that an event's text could
// make an agent or the agents that it calls use. A warning is no reason to fail, so it ignores errors.
func Warnings(r storage.Reader, definitions reach.Definitions, tenantID, agentID string, tooling run.Tooling) []string {
	reached, err := reach.Of(r, definitions, tenantID, agentID)
	if err != nil {
		return nil
	}

	warnings := loginWarnings(agentID, reached.PersonalServers)
	if tooling.ApproveAll {
		return warnings
	}

	var exposed []string
	for _, a := range reached.Agents {
		for _, t := range toolsOf(r, definitions, tenantID, a.ID) {
			if isExposed(&t, &tooling, a.ID == agentID) {
				exposed = append(exposed, t.ID)
			}
		}
	}
	if len(exposed) == 0 {
		return warnings
	}

	slices.Sort(exposed)
	exposed = slices.Compact(exposed)
	if more := len(exposed) - namedTools; more > 0 {
		exposed = append(exposed[:namedTools], fmt.Sprintf("%d more", more))
	}
	return append(warnings, fmt.Sprintf("Whoever writes an event's text may be able to make %s call %s without approval. "+
		"Require approval for tools that are not idempotent, and use auto_approve for routine calls.",
		agentID, fault.Enumerate(exposed)))
}

// loginWarnings also covers idempotent tools, because reading a person's account discloses it.
func loginWarnings(agentID string, personalServers []string) []string {
	if len(personalServers) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The trigger's runs use your personal login at %s. Whoever has the trigger's secret "+
		"or writes an event's text may be able to make %s use your account.",
		fault.Enumerate(personalServers), agentID)}
}

// toolsOf returns an agent's stored tools, and the only built-in tool that has outside effects.
func toolsOf(r storage.Reader, definitions reach.Definitions, tenantID, agentID string) (tools []agent.Tool) {
	a, err := definitions.Agent(r, tenantID, agentID)
	if err != nil {
		return nil
	}

	for _, toolID := range a.ToolIDs {
		stored, _ := definitions.StoredTools(r, tenantID, toolID)
		tools = append(tools, stored...)
		if toolID == tool.HTTPFetch {
			tools = append(tools, agent.Tool{ID: toolID})
		}
	}
	return tools
}

func isExposed(t *agent.Tool, tooling *run.Tooling, ofFirstAgent bool) bool {
	listed := func(ids []string) bool { return slices.Contains(ids, t.ID) || slices.Contains(ids, t.Server) }

	harmless := t.Idempotent || t.Kind == tool.KindAgent // the called agent's tools are checked instead
	needsApproval := t.Approval == agent.Always || listed(tooling.RequireApproval)
	notAllowed := ofFirstAgent && tooling.Allowlist != nil && !listed(tooling.Allowlist)
	return !harmless && !needsApproval && !notAllowed && !listed(tooling.Denymap)
}

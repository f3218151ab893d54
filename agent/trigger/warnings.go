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

// Warnings returns what is likely a mistake in c itself.
func (c *Config) Warnings() []string {
	alwaysHasID := c.Verify == Standard || c.Verify == Slack || c.Verify == Stripe
	if !c.RetryFailed || !alwaysHasID {
		return nil
	}
	return []string{fmt.Sprintf("event.retry_failed has no effect with verify %s, because it applies only to events "+
		"that have no message ID.", c.Verify)}
}

// Warnings names the personal logins, and the unapproved tools with effects, that an event's text could
// make an agent or the agents that it calls use. A warning is no reason to fail, so it ignores errors.
func Warnings(r storage.Reader, definitions reach.Definitions, tenantID, agentID string, req *run.Request) []string {
	reached, err := reach.Of(r, definitions, tenantID, agentID)
	if err != nil {
		return nil
	}

	var exposed []string
	for _, a := range reached.Agents {
		for _, t := range toolsOf(r, definitions, tenantID, a.ID) {
			if !isAllowed(&t, &req.Tooling, a.ID == agentID) {
				continue
			}
			if isExposed(&t, &req.Tooling) {
				exposed = append(exposed, t.ID)
			}
		}
	}

	return append(loginWarnings(agentID, reached.PersonalServers), exposureWarnings(agentID, exposed)...)
}

func exposureWarnings(agentID string, exposed []string) []string {
	if len(exposed) == 0 {
		return nil
	}

	slices.Sort(exposed)
	exposed = slices.Compact(exposed)
	if more := len(exposed) - namedTools; more > 0 {
		exposed = append(exposed[:namedTools], fmt.Sprintf("%d more", more))
	}
	return []string{fmt.Sprintf("Whoever writes an event's text may be able to make %s call %s without approval. "+
		"Require approval for tools that are not idempotent, and use auto_approve for routine calls.",
		agentID, fault.Enumerate(exposed))}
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

func isListed(t *agent.Tool, ids []string) bool {
	return slices.Contains(ids, t.ID) || slices.Contains(ids, t.Server)
}

func isAllowed(t *agent.Tool, tooling *run.Tooling, ofFirstAgent bool) bool {
	leftOut := ofFirstAgent && tooling.Allowlist != nil && !isListed(t, tooling.Allowlist)
	return !leftOut && !isListed(t, tooling.Denymap)
}

func isExposed(t *agent.Tool, tooling *run.Tooling) bool {
	harmless := t.Idempotent || t.Kind == tool.KindAgent // the called agent's tools are checked instead
	needsApproval := t.Approval == agent.Always || tooling.ApproveAll || isListed(t, tooling.RequireApproval)
	return !harmless && !needsApproval
}

package runs

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/model"
)

// maxFunctions is the largest number of functions that OpenAI accepts in a request.
const maxFunctions = 128

// functionWarnings warns of an agent that offers its model too many functions. Other providers
// accept more, so this is not part of warnings.Finder.OfAgent, whose warnings fail 'apply
// --strict'.
func (h Handler) functionWarnings(a *agent.Agent) []string {
	caller, err := h.ModelCaller()
	if err != nil || a.OnlyTool != "" {
		return nil
	}
	tools, err := h.services.Catalog.ToolsOf(h.Context(), a)
	if err != nil {
		return nil
	}

	entitled := caller.Tenant.Entitlements.ToolIDsAllowed
	functions := make(map[string]bool)
	for i := range tools {
		if entitled == nil || tools[i].In(entitled) {
			functions[tools[i].ID] = true
		}
	}
	if len(functions) <= maxFunctions {
		return nil
	}

	return []string{fmt.Sprintf("The agent offers its model %d functions, but OpenAI and some other providers refuse "+
		"more than %d. In tool_ids, name single operations instead of whole servers.", len(functions), maxFunctions)}
}

// agentImpact warns of what a stored agent means for buyers, for members and for the agent's model.
// before may be nil.
func (h Handler) agentImpact(before, after *agent.Agent) []string {
	change := agentChange(before, after)
	found := h.warnings().OfImpact(h.Auth.TenantID, func(k *impact.Checker) []string { return k.OfChange(change) })
	found = append(found, h.toolSupportWarnings(after)...)
	return append(found, h.functionWarnings(after)...)
}

// toolImpact is agentImpact for a tool.
func (h Handler) toolImpact(before, after *agent.Tool) []string {
	change := toolChange(before, after)
	found := h.warnings().OfImpact(h.Auth.TenantID, func(k *impact.Checker) []string { return k.OfChange(change) })
	return append(found, h.loginMemoryWarnings(after)...)
}

func agentChange(before, after *agent.Agent) impact.Change {
	change := impact.Change{AgentID: after.ID}
	if before != nil {
		change.Input = !agent.ExtendsSchema(before.InputSchema, after.InputSchema)
		change.Output = !agent.ExtendsSchema(before.OutputSchema, after.OutputSchema)
	}
	return change
}

func toolChange(before, after *agent.Tool) impact.Change {
	change := impact.Change{ToolID: after.ID}
	if before != nil {
		change.Input = !agent.ExtendsSchema(before.ModelSchema(), after.ModelSchema())
	}
	return change
}

// warnOfSchemas names in a plan the buyers whose schemas a change would outdate.
func (h Handler) warnOfSchemas(change impact.Change) {
	found := h.warnings().OfImpact(h.Auth.TenantID, func(k *impact.Checker) []string { return k.OfSchemas(change) })
	h.BodyWarnings = append(h.BodyWarnings, found...)
}

// toolSupportWarnings warns of an agent that has tools although its model can't call tools. Like
// functionWarnings, it doesn't fail 'apply --strict', because the operator chooses a tier's models.
func (h Handler) toolSupportWarnings(a *agent.Agent) []string {
	caller, err := h.ModelCaller()
	if err != nil || a.OnlyTool != "" || len(a.ToolIDs) == 0 {
		return nil
	}
	caller.AgentID = a.ID

	try := &model.ChatRequest{
		ModelRef: a.ModelRef, Messages: []model.Message{{Role: "user", Content: "?"}},
		Tools: []model.Tool{{Name: "tool"}},
	}
	explained, err := h.services.Models.Explain(h.Context(), caller, try)
	if err != nil {
		return nil
	}

	route := explained.Decision
	if len(route.Candidates) == 0 && slices.ContainsFunc(route.Considered, failsOnTools) {
		return []string{fmt.Sprintf("No model for %s can call tools; runs of this agent will fail.", route.ModelRef)}
	}
	return nil
}

func failsOnTools(c model.Considered) bool {
	return slices.ContainsFunc(c.Reasons, func(r model.Reason) bool {
		return !r.OK && r.Check == "input:"+model.InputTools
	})
}

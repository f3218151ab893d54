package api

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// toollessWarnings warns of those models of one backend that can't call tools.
func toollessWarnings(models []model.Info) []string {
	var ids []string
	for i := range models {
		if models[i].LacksTools() {
			ids = append(ids, models[i].ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("%s can't call tools, which agents with tools need. Unless the tier has a model that can, "+
		"calls with tools fail.", fault.Enumerate(ids))}
}

// toolSupportWarnings warns of an agent with tools whose model can't call them. Like functionWarnings,
// it doesn't fail 'apply --strict', because the operator chooses a tier's models.
func (c *call) toolSupportWarnings(a *agent.Agent) []string {
	caller, err := c.caller()
	if err != nil || a.OnlyTool != "" || len(a.ToolIDs) == 0 {
		return nil
	}
	caller.AgentID = a.ID

	try := &model.ChatRequest{
		ModelRef: a.ModelRef, Messages: []model.Message{{Role: "user", Content: "?"}}, Tools: []model.Tool{{Name: "tool"}},
	}
	explained, err := c.s.o.Models.Explain(c.ctx(), caller, try)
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
	return slices.ContainsFunc(c.Reasons, func(r model.Reason) bool { return !r.OK && r.Check == "input:"+model.InputTools })
}

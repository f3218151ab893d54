package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// agents describes how a tenant's agents are read and written.
func (c *call) agents() resource[agent.Agent, agent.Agent] {
	return resource[agent.Agent, agent.Agent]{
		noun: "agent", plural: "agents", param: "agent_id",
		get: c.s.o.Catalog.GetAgent, list: c.s.o.Catalog.ListAgents,
		put: c.s.o.Catalog.PutAgent, kept: c.keptOfAgent,
		delete: func(ctx context.Context, by tenancy.Actor, agentID string) (uint64, error) {
			index, err := c.s.o.Catalog.DeleteAgent(ctx, by, agentID)
			return index, c.hostedBy(agentID, err)
		},
		updated: func(v *agent.Agent) time.Time { return v.UpdatedAt },
		owner:   func(a *agent.Agent) (id, tenantID *string) { return &a.ID, &a.TenantID },
		check: func(a *agent.Agent) error {
			return c.storedPart("agent.run_defaults", a.RunDefaults, new(agent.RunDefaults), func() json.RawMessage {
				stored, _ := storedOrNil(c, a.ID, c.s.o.Catalog.GetAgent)
				return cmp.Or(stored, new(agent.Agent)).RunDefaults
			})
		},
		warnings: c.agentWarnings, warnsOnGet: true, consequences: c.agentImpact, plan: c.agentPlanner(),
	}
}

// keptOfAgent returns the retention period of an agent, which outlasts even the agent's deletion.
func (c *call) keptOfAgent(agentID string, stored *agent.Agent) (_ any, err error) {
	var kept struct {
		RunRetentionMS *int64 `json:"run_retention_ms,omitempty"`
	}
	if stored != nil {
		kept.RunRetentionMS = stored.RunRetentionMS
	} else {
		kept.RunRetentionMS, err = c.s.o.Catalog.OwnPeriod(c.ctx(), latest(), c.auth.TenantID, agentID)
	}
	return kept, err
}

// agentWarnings returns what an agent names that doesn't exist or that its tenant may not use. These are no errors: an agent may be
// stored before its tools, its policy and its model are there. What can't be found out now is not warned of.
func (c *call) agentWarnings(a *agent.Agent) []string {
	var out []string
	warn := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	caller, err := c.caller()
	if err != nil {
		return nil
	}
	caller.AgentID, caller.PolicyID = a.ID, a.PolicyID
	entitled := caller.Tenant.Entitlements.ToolIDsAllowed
	for _, toolID := range a.ToolIDs {
		t, _, err := c.s.o.Catalog.GetTool(c.ctx(), storage.Read{}, a.TenantID, toolID)
		switch {
		case fault.Is(err, fault.NotFound) && !c.planned.hasTool(toolID):
			warn("Tool %s not found; runs of this agent will fail until the tool is added.", toolID)
		case err == nil && entitled != nil && !t.In(entitled) && !slices.ContainsFunc(t.Offered(), func(o agent.Tool) bool { return o.In(entitled) }):
			warn("The tenant may not use the tool %s; the agent will run without it.", toolID)
		}
	}

	policyID := cmp.Or(a.PolicyID, caller.Tenant.DefaultPolicyID)
	if _, _, err := c.s.o.Rulesets.Get(c.ctx(), storage.Read{}, a.TenantID, policyID); fault.Is(err, fault.NotFound) {
		if !c.planned.hasRuleset(policyID) {
			warn("Ruleset %s not found; runs of this agent will fail until the ruleset is created.", policyID)
		}
		caller.PolicyID = policy.DefaultID // so that only a missing model fails the lookup
	}

	if a.OnlyTool != "" { // it calls no model
		return append(out, c.tokenPriceWarnings(a)...)
	}
	try := &model.ChatRequest{ModelRef: a.ModelRef, Messages: []model.Message{{Role: "user", Content: "?"}}}
	if _, err := c.s.o.Models.Explain(c.ctx(), caller, try); fault.Is(err, fault.NotFound) {
		warn("Model %s not found or not allowed for this tenant; runs of this agent will fail until the model is available.",
			a.ModelRef)
	}
	return out
}

// maxFunctions is the most functions that OpenAI takes in a request.
const maxFunctions = 128

// functionWarnings warns of an agent that offers its model too many functions. It is not part of
// agentWarnings, which fail 'apply --strict', because other providers take more.
func (c *call) functionWarnings(a *agent.Agent) []string {
	caller, err := c.caller()
	if err != nil || a.OnlyTool != "" {
		return nil
	}
	tools, err := c.s.o.Catalog.ToolsOf(c.ctx(), a)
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

// agentMissing reports whether agentID, which may be "", is neither stored, planned nor routed.
func (c *call) agentMissing(agentID string) bool {
	if agentID == "" || c.planned.hasAgent(agentID) {
		return false
	}
	_, _, err := c.s.o.Catalog.GetAgent(c.ctx(), storage.Read{}, c.auth.TenantID, agentID)
	if !fault.Is(err, fault.NotFound) {
		return false
	}
	hosted, err := c.s.o.Placement.RemoteAgent(c.ctx(), c.auth, agentID)
	return err == nil && hosted == nil
}

func (c *call) listRevisions() error {
	agentID, err := c.ident("agent_id")
	if err != nil {
		return err
	}
	return listSome(c, "revisions", func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]agent.Agent, string, uint64, error) {
		return c.s.o.Catalog.ListRevisions(ctx, r, tenantID, agentID, cursor, limit)
	})
}

// revertAgent makes an agent what it was in a former revision.
func (c *call) revertAgent() error {
	agentID, err := c.ident("agent_id")
	if err != nil {
		return err
	}
	var to struct {
		Revision int64 `json:"revision"`
	}
	if err := c.object("revert", &to); err != nil {
		return err
	}

	before, _, _ := c.s.o.Catalog.GetAgent(c.ctx(), storage.Read{}, c.auth.TenantID, agentID) // only for the warnings
	a, index, err := c.s.o.Catalog.RevertAgent(c.ctx(), c.actor(), agentID, to.Revision)
	if err != nil {
		return c.hostedBy(agentID, err)
	}

	found := append(c.agentWarnings(a), c.agentImpact(before, a)...)
	return c.result(index, nil, http.StatusOK, member{"agent", a}, warnings(found))
}

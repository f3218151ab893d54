package warnings

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// OfAgent warns of the objects that an agent names, and that don't exist or that its tenant may not
// use. These are not errors: an agent may be stored before its tools, its policy and its model
// exist. What can't be found out now causes no warning.
func (f Finder) OfAgent(a *agent.Agent) []string {
	var out []string
	warn := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	caller, err := f.ModelCaller()
	if err != nil {
		return nil
	}
	caller.AgentID, caller.PolicyID = a.ID, a.PolicyID

	entitled := caller.Tenant.Entitlements.ToolIDsAllowed
	isEntitled := func(t agent.Tool) bool { return t.In(entitled) }
	for _, toolID := range a.ToolIDs {
		t, _, err := f.services.Catalog.GetTool(f.Context(), storage.Read{}, a.TenantID, toolID)
		switch {
		case fault.Is(err, fault.NotFound) && !f.Planned.HasTool(toolID):
			warn("Tool %s not found; runs of this agent will fail until the tool is added.", toolID)
		case err == nil && entitled != nil && !t.In(entitled) && !slices.ContainsFunc(t.Offered(), isEntitled):
			warn("The tenant may not use the tool %s; the agent will run without it.", toolID)
		}
	}

	policyID := cmp.Or(a.PolicyID, caller.Tenant.DefaultPolicyID)
	_, _, err = f.services.Rulesets.Get(f.Context(), storage.Read{}, a.TenantID, policyID)
	if fault.Is(err, fault.NotFound) {
		if !f.Planned.HasRuleset(policyID) {
			warn("Ruleset %s not found; runs of this agent will fail until the ruleset is created.", policyID)
		}
		caller.PolicyID = policy.DefaultID // so that only a missing model fails the lookup
	}

	if a.OnlyTool != "" { // the agent calls no model
		return append(out, f.tokenPriceWarnings(a)...)
	}
	try := &model.ChatRequest{ModelRef: a.ModelRef, Messages: []model.Message{{Role: "user", Content: "?"}}}
	if _, err := f.services.Models.Explain(f.Context(), caller, try); fault.Is(err, fault.NotFound) {
		warn("Model %s not found or not allowed for this tenant; "+
			"runs of this agent will fail until the model is available.", a.ModelRef)
	}
	return out
}

// AgentMissing reports whether agentID, which may be "", is neither stored, planned nor routed.
func (f Finder) AgentMissing(agentID string) bool {
	if agentID == "" || f.Planned.HasAgent(agentID) {
		return false
	}
	_, _, err := f.services.Catalog.GetAgent(f.Context(), storage.Read{}, f.Auth.TenantID, agentID)
	if !fault.Is(err, fault.NotFound) {
		return false
	}
	hosted, err := f.services.Placement.RemoteAgent(f.Context(), f.Auth, agentID)
	return err == nil && hosted == nil
}

// tokenPriceWarnings warns of the offers that charge only for the tokens of a, which uses no
// tokens. It tells only callers who may read offers.
func (f Finder) tokenPriceWarnings(a *agent.Agent) (out []string) {
	if !f.Auth.Has(tenancy.TenantsAdmin) && !f.Auth.Has(tenancy.PlatformAdmin) {
		return nil
	}
	offers, _ := f.services.Seller.PricedByTokens(f.Context(), a.TenantID, a.ID) // a warning is no reason to fail
	for _, o := range offers[:min(len(offers), 10)] {
		out = append(out, fmt.Sprintf(
			"The offer to %s/%s has only token prices, but %s calls no model, so its runs cost 0 USD; "+
				"set terms.per_run_usd (--per-run).", o.Organization, o.PartnerTenantID, a.ID))
	}
	return out
}

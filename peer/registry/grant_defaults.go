package registry

import (
	"cmp"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// AllAgents stands for every agent of the tenant in a grant that an operator gives. Such a grant is
// stored, and sent to the peer, without a list of agents.
const AllAgents = "*"

// CompleteExports returns the grants that an operator has given for p, in their stored form. Omitted
// scopes, agents and journals keep their stored values, and a new grant gets those of an offer.
func (p *Peering) CompleteExports(given []Grant) ([]Grant, error) {
	exports := slices.Clone(given)
	for i := range exports {
		if err := p.complete(&exports[i], grantField("exports", i, "agents")); err != nil {
			return nil, err
		}
	}
	return exports, nil
}

func (p *Peering) complete(g *Grant, agentsField string) error {
	base, found := p.Export(g.TenantID)
	isNew := !found || base.LocalTenantID != g.LocalTenantID
	if isNew {
		base = Grant{Scopes: OfferScopes(), Agents: []string{}, Journal: JournalWithheld}
	}

	g.Journal = cmp.Or(g.Journal, base.Journal)
	if g.Scopes == nil {
		g.Scopes = base.Scopes
	}

	if g.Quotas != nil && *g.Quotas == (GrantQuotas{}) {
		g.Quotas = nil
	}
	g.completeBudget(base.Budget())

	needsAgents := isNew && slices.Contains(g.Scopes, tenancy.RunsCreate)
	switch {
	case g.Agents == nil && needsAgents:
		return fault.Invalid(agentsField,
			"A new grant must list the agents that the peer may run in \"agents\" (--agents). Use '*' for all agents of "+
				"the tenant, including future ones.")
	case g.Agents == nil:
		g.Agents = base.Agents
	case slices.Equal(g.Agents, []string{AllAgents}):
		g.Agents = nil
	case slices.Contains(g.Agents, AllAgents):
		return fault.Invalid(agentsField, "\"agents\" (--agents) must be either '*' or a list of agent ids, not both.")
	}
	return nil
}

// completeBudget turns lower_cap on if it is omitted, unless the budget is the stored one, which may be nil.
func (g *Grant) completeBudget(stored *quota.GrantBudget) {
	b := g.Budget()
	if b == nil || b.LowerCap != nil {
		return
	}
	if stored != nil && *b == *stored {
		return
	}

	quotas := *g.Quotas
	quotas.Budget = &quota.GrantBudget{MaxCostUSD: b.MaxCostUSD, Window: b.Window, LowerCap: new(true)}
	g.Quotas = &quotas
}

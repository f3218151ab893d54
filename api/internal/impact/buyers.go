package impact

import (
	"fmt"
	"math"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/budget"
)

// OfPrice warns of an offer with a flat price if nothing bounds what its runs cost the seller.
func (c *Checker) OfPrice(o *registry.Offer, a *agent.Agent) []string {
	terms := o.At(time.Now()).Terms
	flat := terms.Fee > 0 && terms.Input == 0 && terms.Output == 0
	if !flat || a.OnlyTool != "" { // a sold tool asks no model
		return nil
	}

	defaults, err := agent.ParseRunDefaults(a.RunDefaults)
	if err != nil || defaults.MaxCostUSD != nil || defaults.MaxTokens != nil {
		return nil
	}

	origin := run.Origin{PeeringID: o.PeeringID, Organization: o.Organization, TenantID: o.PartnerTenantID}
	budgets, err := budget.Read(c.o.Store, o.TenantID, budget.Spender{Exempt: true, BuyerID: origin.BuyerID()}, time.Now())
	if err != nil || budgets.Left().Unspent != math.MaxInt64 {
		return nil
	}

	return []string{fmt.Sprintf("A run of %s earns %v, but nothing limits what it costs you; set the agent's "+
		"run_defaults.max_cost_usd, or use 'agentos budgets put --per buyer'.", o.AgentID, terms.Fee)}
}

// OfBudget warns of a budget for an unknown buyer.
func (c *Checker) OfBudget(b *budget.Budget) []string {
	if b.Per != budget.Buyer || b.ID == "" || !c.lacksBuyer(b.ID) {
		return nil
	}
	return []string{"There is no buyer " + b.ID + ", so the budget has no effect yet. Name a customer or another tenant " +
		"of this cluster by its id, and a partner's tenant as ORGANIZATION/TENANT."}
}

// lacksBuyer reports whether no grant lets the buyer with this id act in the tenant.
func (c *Checker) lacksBuyer(buyerID string) bool {
	peerings, err := registry.ListPeerings(c.o.Store)
	if err != nil {
		return false
	}
	local, err := registry.LocalPeeringsOf(c.o.Store, c.o.TenantID)
	if err != nil {
		return false
	}

	for _, p := range append(peerings, local...) {
		for _, g := range p.Exports {
			origin := run.Origin{PeeringID: p.ID, Organization: p.Organization, TenantID: g.TenantID}
			if g.LocalTenantID == c.o.TenantID && origin.BuyerID() == buyerID {
				return false
			}
		}
	}
	return true
}

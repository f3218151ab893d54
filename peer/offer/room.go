package offer

import (
	"cmp"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/quota"
)

// checkRoom refuses new terms, or a new limit of the grant, under which every run would fail.
func (r *Request) checkRoom(o *registry.Offer, g *registry.Grant, a *agent.Agent) error {
	if r.Terms == nil && r.MaxRunCostUSD == nil {
		return nil
	}
	terms := cmp.Or(r.Terms, &o.Terms)
	price, tokens := bill.Price{Terms: *terms, Limit: terms.Cap}, int64(1)
	if most := g.MaxRunCost(); most != nil {
		price.Limit = min(price.Limit, negotiation.Amount(quota.NUSD(*most)))
	}
	if a.OnlyTool != "" { // it asks no model
		tokens = 0
	}
	if !price.Charge(tokens, tokens, true).Capped {
		return nil
	}
	return fault.Invalid("offer.terms", "No run fits: the agent costs %s, and a run may cost at most %v. Raise --cap or --max-run-cost.",
		terms.Price(), price.Limit)
}

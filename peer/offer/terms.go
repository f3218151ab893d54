package offer

import (
	"reflect"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

func (c *Commands) offeredAgent(r storage.Reader, tenantID, agentID string) (*agent.Agent, error) {
	a, err := c.agents.Agent(r, tenantID, agentID)
	if fault.Is(err, fault.NotFound) {
		return nil, fault.New(fault.NotFound, "The tenant %s has no agent %s. To resell a supplier's agent, "+
			"run 'agentos offers use', create an agent with the same id, and offer it with --subcontracts.",
			tenantID, agentID).With("field", "offer.agent_id")
	}
	return a, err
}

// checkTerms checks that the agent exists, and that new terms earn something and leave room for its runs.
func (w *grantWriter) checkTerms(o, stored *registry.Offer) error {
	offered, err := w.offeredAgent(w.tx, o.TenantID, o.AgentID)
	if err != nil {
		return err
	}

	var known []negotiation.Terms
	if stored != nil {
		known = allTerms(stored.Conditions)
	}

	for _, terms := range allTerms(o.Conditions) {
		if slices.Contains(known, terms) {
			continue
		}
		if terms.Priced() && terms.Fee == 0 && offered.OnlyTool != "" {
			return fault.Invalid("offer.terms.per_run_usd",
				"The offer must have a price per run (--per-run): %s calls no model, so token prices earn nothing.", o.AgentID)
		}
		if err := checkRoom(terms, &w.next, offered, "offer.terms"); err != nil {
			return err
		}
	}
	return nil
}

// allTerms returns the present terms of c, and the announced ones.
func allTerms(c registry.Conditions) []negotiation.Terms {
	if c.Announced == nil {
		return []negotiation.Terms{c.Terms}
	}
	return []negotiation.Terms{c.Terms, c.Announced.Terms}
}

// checkRunLimit refuses a new limit on the cost of a run that leaves no room for one of the grant's
// offers. It is a registry.CheckGrant.
func (c *Commands) checkRunLimit(tx storage.Tx, p *registry.Peering, g *registry.Grant, field string) error {
	former, _ := p.Export(g.TenantID)
	if g.MaxRunCost() == nil || reflect.DeepEqual(g.MaxRunCost(), former.MaxRunCost()) {
		return nil
	}

	offers, err := registry.GrantOffers(tx, p.ID, g)
	if err != nil {
		return err
	}
	for _, o := range offers {
		if !g.Allows(o.AgentID) {
			continue
		}
		offered, err := c.agents.Agent(tx, o.TenantID, o.AgentID)
		if fault.Is(err, fault.NotFound) { // a plan has assumed it
			continue
		} else if err != nil {
			return err
		}

		for _, terms := range allTerms(o.At(tx.Now())) {
			if err := checkRoom(terms, g, offered, field+".quotas.max_run_cost_usd"); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkRoom refuses terms under which every run would fail. A grant's limit of 0 is a deliberate stop.
func checkRoom(terms negotiation.Terms, g *registry.Grant, a *agent.Agent, field string) error {
	price, tokens := bill.Price{Terms: terms, Limit: terms.Cap}, int64(1)
	if most := g.MaxRunCost(); most != nil && *most > 0 {
		price.Limit = min(price.Limit, negotiation.Amount(quota.NUSD(*most)))
	}
	if a.OnlyTool != "" { // it asks no model
		tokens = 0
	}

	if !price.Charge(tokens, tokens, true).Capped {
		return nil
	}
	return fault.Invalid(field,
		"Cannot offer %s at %s: every run would exceed the per-run cost limit of %v. Raise --cap or --max-run-cost.",
		a.ID, terms.Price(), price.Limit)
}

package impact

import (
	"fmt"
	"time"

	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/budget"
)

// strands reports whether runs that reserve so much leave over a tenth of a budget unusable, which
// lower_cap would prevent.
func strands(terms *negotiation.Terms, reserved int64, budgetUSD float64) bool {
	const tolerated = 10
	limit := money.Floor(budgetUSD)
	return terms.Priced() && min(reserved, limit)-negotiation.LeastCap(terms) > limit/tolerated
}

func capWarning(agentID string, reserved int64, which string) string {
	return fmt.Sprintf("Each run of %s reserves its cap of %s, and is refused once less than that is left of %s; "+
		"to use the rest, set the budget with --lower-cap.", agentID, money.Format(reserved), which)
}

// OfGrant warns if the cap of an offered agent is large for the budget of its grant.
func OfGrant(g *registry.Grant, agentID string, terms negotiation.Terms) []string {
	if g.Budget() == nil {
		return nil
	}

	reserved := g.LeastReservation(&terms)
	if !strands(&terms, reserved, g.Budget().MaxCostUSD) {
		return nil
	}
	return []string{capWarning(agentID, reserved, "the budget")}
}

// OfCap is OfGrant for one offer that was put. It also checks a customer's own budgets, because the
// offer has made that customer's route.
func (c *Checker) OfCap(o *registry.Offer) []string {
	p, err := registry.GetPeering(c.o.Store, o.PeeringID)
	if err != nil {
		return nil
	}

	grant, _ := p.Export(o.PartnerTenantID)
	terms := o.At(time.Now()).Terms
	warnings := OfGrant(&grant, o.AgentID, terms)
	if !p.Local.Customer {
		return warnings
	}

	for _, b := range c.budgets(o.PartnerTenantID) {
		if strandsBudget(b, o.AgentID, &terms) {
			warnings = append(warnings, capWarning(o.AgentID, int64(terms.Cap), "the customer's budget "+b.BudgetID))
		}
	}
	return warnings
}

// OfBudget warns of an unknown buyer, and of the bought agents whose caps are large for a budget.
func (c *Checker) OfBudget(b *budget.Budget) (warnings []string) {
	if b.Per == budget.Buyer && b.ID != "" && c.lacksBuyer(b.ID) {
		return []string{"There is no buyer " + b.ID + ", so the budget has no effect yet. Name a customer or another tenant " +
			"of this cluster by its id, and a partner's tenant as ORGANIZATION/TENANT."}
	}

	for _, route := range c.o.Routes {
		warnings = append(warnings, routeCapWarnings(b, route)...)
	}
	return sortedSet(warnings)
}

// OfRoute returns the warnings that the tenant's budgets and offers would get if they were put after
// the route.
func (c *Checker) OfRoute(route *placement.Route) (warnings []string) {
	for _, b := range c.budgets(c.o.TenantID) {
		warnings = append(warnings, routeCapWarnings(b, route)...)
	}
	if route.Match.AgentID != "" {
		warnings = append(warnings, c.OfChange(Change{AgentID: route.Match.AgentID})...)
	}
	return sortedSet(warnings)
}

// budgets returns those of a tenant's budgets that can be read.
func (c *Checker) budgets(tenantID string) []*budget.Budget {
	all, _ := budget.List(c.o.Store, tenantID)
	return all
}

func routeCapWarnings(b *budget.Budget, route *placement.Route) (warnings []string) {
	for _, t := range route.Targets {
		if strandsBudget(b, route.Match.AgentID, t.Terms) {
			warnings = append(warnings, capWarning(route.Match.AgentID, int64(t.Terms.Cap), "the budget "+b.BudgetID))
		}
	}
	return warnings
}

// strandsBudget is strands for a buyer's own budget. terms may be nil.
func strandsBudget(b *budget.Budget, agentID string, terms *negotiation.Terms) bool {
	otherAgent := b.Per == budget.Agent && b.ID != "" && b.ID != agentID
	return terms != nil && !b.LowerCap && !otherAgent && strands(terms, int64(terms.Cap), *b.MaxCostUSD)
}

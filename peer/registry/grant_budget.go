package registry

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Budget returns the grant's budget, or nil if it has none.
func (g *Grant) Budget() *quota.GrantBudget {
	if g.Quotas == nil {
		return nil
	}
	return g.Quotas.Budget
}

// MaxRunCost returns what one run may cost in USD according to the grant's own field, or nil.
func (g *Grant) MaxRunCost() *float64 {
	if g.Quotas == nil {
		return nil
	}
	return g.Quotas.MaxRunCostUSD
}

// validateBudget checks the grant's limits on cost. at returns the path of a field.
func (g *Grant) validateBudget(at func(string) string) error {
	if b := g.Budget(); b != nil {
		if !quota.ValidWindow(b.Window) {
			return fault.Invalid(at("quotas.budget.window"), "quotas.budget.window must be minute, hour, day or month.")
		}
		if err := quota.ValidateUSD(at("quotas.budget.max_cost_usd"), b.MaxCostUSD); err != nil {
			return err
		}
	}
	if perRun := g.MaxRunCost(); perRun != nil {
		return quota.ValidateUSD(at("quotas.max_run_cost_usd"), *perRun)
	}
	return nil
}

// startBudgets counts the earlier sales in the budgets of p's exports that had none in former.
func (p *Peering) startBudgets(tx storage.Tx, former *Peering) error {
	for i := range p.Exports {
		g := &p.Exports[i]
		was, _ := former.Export(g.TenantID)
		if g.Budget() == nil || was.Budget() != nil && was.LocalTenantID == g.LocalTenantID {
			continue
		}
		spend, err := quota.ReadGrantSpend(tx, g.LocalTenantID, p.ID, g.TenantID, tx.Now())
		if err == nil {
			err = spend.CountSales(tx, g.LocalTenantID, p.Organization, g.TenantID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// BudgetStatus is the budget of one exported grant in its current window.
type BudgetStatus struct {
	TenantID string `json:"tenant_id"` // the other side's
	quota.Budget
}

// ReadBudgets sets p.Budgets.
func (p *Peering) ReadBudgets(r storage.Reader, now time.Time) error {
	for i := range p.Exports {
		g := &p.Exports[i]
		if g.Budget() == nil {
			continue
		}
		spend, err := quota.ReadGrantSpend(r, g.LocalTenantID, p.ID, g.TenantID, now)
		if err != nil {
			return err
		}
		status := BudgetStatus{TenantID: g.TenantID, Budget: spend.Status(*g.Budget())}
		status.SellerTenantID = p.Local.SellerID
		p.Budgets = append(p.Budgets, status)
	}
	return nil
}

// ExhaustedBudget says that the grant for a tenant of the caller takes no runs until its budget is
// reset. It leaves out what was spent, which may be the host's own cost.
type ExhaustedBudget struct {
	TenantID string    `json:"tenant_id"`
	ResetsAt time.Time `json:"resets_at"`
}

// ExhaustedBudgets returns the exports whose budget has no room for a run of any of their agents.
// offers are those of the peering.
func (p *Peering) ExhaustedBudgets(r storage.Reader, offers []OfferSummary, now time.Time) (list []ExhaustedBudget, _ error) {
	for i := range p.Exports {
		g := &p.Exports[i]
		if g.Budget() == nil {
			continue
		}
		spend, err := quota.ReadGrantSpend(r, g.LocalTenantID, p.ID, g.TenantID, now)
		if err != nil {
			return nil, err
		}
		lowersCap := g.Budget().LowersCap()
		if fault.Is(spend.Check(*g.Budget(), g.smallestReservation(offers, lowersCap, now)), fault.QuotaExceeded) {
			list = append(list, ExhaustedBudget{TenantID: g.TenantID, ResetsAt: spend.Status(*g.Budget()).ResetsAt})
		}
	}
	return list, nil
}

// MarkUnaffordable sets BudgetResetsAt in those of the peering's offers for which the grant's budget has no
// room. The budget may still have room for a cheaper agent.
func (p *Peering) MarkUnaffordable(r storage.Reader, offers []OfferSummary, now time.Time) error {
	for i := range offers {
		grant, _ := p.Export(offers[i].TenantID)
		grant.Agents = []string{offers[i].AgentID}

		narrowed := Peering{ID: p.ID, Exports: []Grant{grant}}
		exhausted, err := narrowed.ExhaustedBudgets(r, offers[i:i+1], now)
		if err != nil {
			return err
		}
		if len(exhausted) > 0 {
			offers[i].BudgetResetsAt = exhausted[0].ResetsAt
		}
	}
	return nil
}

// smallestReservation returns the least that a run without a limit of its own reserves in the
// grant's budget, in nano-dollars.
func (g *Grant) smallestReservation(offers []OfferSummary, lowersCap bool, now time.Time) int64 {
	most := quota.NUSD(g.Budget().MaxCostUSD)
	unpriced := most / quota.RunsPerBudget
	if perRun := g.MaxRunCost(); perRun != nil {
		unpriced = min(most, quota.NUSD(*perRun))
	}
	var reservations []int64
	for i := range offers {
		if terms := offers[i].At(now).Terms; offers[i].TenantID == g.TenantID && terms.Priced() {
			reservations = append(reservations, g.leastReservation(&terms, lowersCap))
		}
	}
	if g.Agents == nil || len(g.Agents) > len(reservations) || len(reservations) == 0 {
		reservations = append(reservations, unpriced)
	}
	return slices.Min(reservations)
}

// leastReservation returns what must be left of the grant's budget for a priced run without a limit
// of its own, in nano-dollars.
func (g *Grant) leastReservation(terms *negotiation.Terms, lowersCap bool) int64 {
	least := min(int64(terms.Cap), quota.NUSD(g.Budget().MaxCostUSD))
	if lowersCap {
		least = negotiation.LeastCap(terms)
	}
	if perRun := g.MaxRunCost(); perRun != nil {
		least = min(least, quota.NUSD(*perRun))
	}
	return max(least, int64(terms.Fee))
}

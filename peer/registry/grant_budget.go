package registry

import (
	"time"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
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
			return fault.Invalid(at("quotas.budget.window"), "A window must be minute, hour, day or month.")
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

// RequireBudgets refuses grants with limits on cost while a member of the cluster would ignore them.
func RequireBudgets(r storage.Reader, grants []Grant) error {
	for i := range grants {
		if grants[i].Budget() != nil || grants[i].MaxRunCost() != nil {
			return feature.RunLimits.Require(r)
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
		p.Budgets = append(p.Budgets, BudgetStatus{TenantID: g.TenantID, Budget: spend.Status(*g.Budget())})
	}
	return nil
}

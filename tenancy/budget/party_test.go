package budget_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

func (w *world) putAs(budgetID string, b budget.Budget) error {
	b.BudgetID = budgetID
	b.TenantID = tenantID
	return w.commands.Put(w.tx, b)
}

// A sale counts for its buyer and nobody else, and so do corrections of what it has bought.
func TestBuyers(t *testing.T) {
	w := newWorld(t)
	w.must(w.putAs("buyers", budget.Budget{Per: budget.Buyer, MaxCostUSD: new(20.0), Window: "day"}))
	sale := ann
	sale.Exempt = true
	sale.BuyerID = "acme/tnt_sales"

	w.must(w.try(sale, nil, quota.Reservation{CostNUSD: 15e9}))
	wantCode(t, w.try(sale, nil, quota.Reservation{CostNUSD: 15e9}), fault.RateLimited)
	w.must(quota.Rebook(w.tx, tenantID, noon, usage(6), sale))
	wantCode(t, w.try(sale, nil, quota.Reservation{CostNUSD: 15e9}), fault.QuotaExceeded)

	sale.BuyerID = "initech/tnt_sales"
	w.must(w.try(sale, nil, quota.Reservation{CostNUSD: 15e9}))
	w.want(0, 0)
}

func TestSlots(t *testing.T) {
	w := newWorld(t)
	w.must(w.putAs("each", budget.Budget{Per: budget.Principal, MaxConcurrentRuns: new(int64(1))}))
	w.reserve(1) // its amount of 0 is no limit

	slots, err := budget.ReadSlots(w.tx, tenantID, ann.Party())
	w.must(err)
	w.must(slots.Acquire(w.tx, "run_1"))
	w.must(budget.ReleaseSlot(w.tx, tenantID, "run_before_the_budget"))
	wantCode(t, budget.CheckRun(w.tx, tenantID, ann.Party()), fault.RateLimited)

	w.must(w.putAs("ann", budget.Budget{Per: budget.Principal, ID: ann.PrincipalID, MaxConcurrentRuns: new(int64(2))}))
	w.must(budget.CheckRun(w.tx, tenantID, ann.Party()))

	w.must(w.commands.Delete(w.tx, tenantID, "each"))
	w.must(w.commands.Delete(w.tx, tenantID, "ann"))
	w.must(budget.ReleaseSlot(w.tx, tenantID, "run_1"))
	for _, family := range []string{"budget-runs", "budget-slots", "run-limits"} {
		w.wantRecords(family, 0)
	}
}

func TestParties_RefusedBudgets(t *testing.T) {
	one := new(int64(1))
	for name, b := range map[string]budget.Budget{
		"no limit":                   {Per: budget.Buyer, MaxCostUSD: new(0.0), Window: "none"},
		"runs of an agent":           {Per: budget.Agent, MaxConcurrentRuns: one},
		"negative":                   {Per: budget.Buyer, MaxConcurrentRuns: new(int64(-1))},
		"an amount without a window": {Per: budget.Buyer, MaxConcurrentRuns: one, MaxCostUSD: new(1.0)},
		"a window without an amount": {Per: budget.Buyer, MaxConcurrentRuns: one, Window: "day"},
		"a second limit":             {Per: budget.Principal, MaxConcurrentRuns: one, MaxCostUSD: new(1.0), Window: "hour"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.must(w.putAs("each", budget.Budget{Per: budget.Principal, MaxConcurrentRuns: one}))
			wantCode(t, w.putAs("bad", b), fault.InvalidRequest)
		})
	}
}

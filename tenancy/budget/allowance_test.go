package budget_test

import (
	"errors"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Three users of one principal ask for allowances, which a lost node then never closes. Only what was
// granted is charged.
func TestAllowances_Granted(t *testing.T) {
	for name, c := range map[string]struct {
		at      time.Time
		wantUSD float64
	}{
		"together they get at most 1/64": {noon, 2},
		"the window is about to end":     {noon.Add(time.Minute - quota.BlockLife), 0},
	} {
		t.Run(name, func(t *testing.T) {
			tx := storage.NewGroup(empty{}, c.at)

			err := jsonkv.Set(tx, "tenants/"+tenantID, &tenancy.Tenant{ID: tenantID})
			for _, window := range []string{"minute", "day"} {
				b := budget.Budget{BudgetID: window, TenantID: tenantID, Per: budget.Principal, MaxCostUSD: new(128.0), Window: window}
				err = errors.Join(err, budget.Define(storage.NewRegistry()).Put(tx, b))
			}

			var wanted []quota.Allowance
			for _, userID := range []string{"ann", "bob", "cy"} {
				wanted = append(wanted, quota.Allowance{Spender: budget.Spender{PrincipalID: "svc", UserID: userID}, CostNUSD: 1e9})
			}
			block, openErr := quota.OpenBlock(tx, &tenancy.Tenant{ID: tenantID}, "blk_1", quota.Amount{CostNUSD: 5e9}, wanted)

			later := storage.NewGroup(tx, noon.Add(time.Hour))
			_, expireErr := quota.Expire(later, 10)
			counters, readErr := budget.StatusOf(later, tenantID, wanted[0].Spender, later.Now())
			if err := errors.Join(err, openErr, expireErr, readErr); err != nil {
				t.Fatal(err)
			}

			if day := counters[0]; day.Spent != c.wantUSD || day.Reserved != 0 || (block == nil) != (c.wantUSD == 0) {
				t.Errorf("got %+v after the block %+v, want %v USD spent", day, block, c.wantUSD)
			}
		})
	}
}

package quota_test

import (
	"testing"

	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A rebooked cost counts in usage and in the budget, and a negative one takes nothing from other agents.
func TestRebook(t *testing.T) {
	tx, tenant := newTx(), budgeted("month", nil, new(1.0))
	reserve := func(id string, cost int64) error {
		return quota.Reserve(tx, tenant, quota.Reservation{ID: id, CostNUSD: cost, Expires: noon.AddDate(0, 0, 1)})
	}
	rebook := func(principal, agent string, cost int64) {
		u := quota.Usage{PrincipalID: principal, AgentID: agent, Model: "peer/globex", Operation: quota.BoughtRun, CostNUSD: cost}
		must(t, quota.Rebook(tx, tenant.ID, noon, &u, budget.Spender{}))
	}
	must(t, reserve("rsv_1", 1))
	rebook("usr_a", "agt_x", 3e8)
	rebook("usr_b", "agt_x", 3e8)
	rebook("usr_a", "agt_y", 3e8)
	if reserve("rsv_2", 5e8) == nil {
		t.Error("the budget lacks the rebooked costs")
	}
	rebook("ledger", "agt_x", -4e8)
	rebook("ledger", "agt_x", -4e8)
	rows, err := quota.UsageRows(tx, tenant.ID, noon, noon, "month", []string{"window"})
	if must(t, err); len(rows) != 1 || rows[0].CostNUSD != 3e8 {
		t.Errorf("the usage is %+v", rows)
	}
	if reserve("rsv_3", 7e8) == nil || reserve("rsv_4", 6e8) != nil {
		t.Error("the budget doesn't hold what the usage does")
	}
}

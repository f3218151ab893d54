package clients_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// Without it, concurrent first calls or a new leader could take a user beyond its budget.
//
// Requirements: B6.
func TestBudgets_Cluster(t *testing.T) {
	t.Parallel()
	const limitUSD = 0.008 // a token costs 0.000001
	c := harness.NewCluster(t, suite.Binary(t), &harness.Starter{}, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), harness.UnlimitedQuotas())
	tn.PutBudget(t, "users", "user", "", limitUSD)
	tn.PutBudget(t, "principals", "principal", "", 1)
	leader := c.Leader(t)
	urls := leader.URL()
	var survivor *harness.Client
	for _, n := range c.Nodes {
		if n != leader {
			urls, survivor = urls+" "+n.URL(), n.Client(tn.Key)
		}
	}
	c.Equal(t)
	node(t, "openai", "budgets.test.mjs", "AGENTOS_URLS="+urls, "AGENTOS_KEY="+tn.Key,
		fmt.Sprint("AGENTOS_PID=", leader.Pid()), fmt.Sprint("AGENTOS_BUDGET_TOKENS=", limitUSD*1e6))
	leader.Wait(t)
	if spent, reserved := survivor.BudgetCounter(t, "user", "looping"); spent == 0 || spent+reserved > limitUSD*1e9 {
		t.Errorf("got %d spent and %d reserved, want at most %v in all", spent, reserved, limitUSD*1e9)
	}
	survivor.CheckCountersEqualUsage(t, "principal")
}

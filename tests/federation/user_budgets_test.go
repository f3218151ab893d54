package federation_test

import "testing"

// Bought runs count in the buyer's budgets. At the seller only their grant limits them.
//
// Requirements: B6.
func TestBudgets_BoughtRuns(t *testing.T) {
	t.Parallel()
	m := pricedMarket(t, pairUp(t, 1))
	for per, usd := range map[string]float64{"principal": 9, "user": 0.15, "agent": 9} {
		m.seller.PutBudget(t, per, per, "", 0)
		m.buyer.PutBudget(t, per, per, "", usd)
	}
	var runs []string
	for range 64 {
		runs = append(runs, m.buyer.Ask(t, "agt_x", "/say hello", `"context":{"user_id":"ann"}`))
	}
	var want int64
	for _, runID := range runs {
		events := m.buyer.Journal(t, runID)
		if last := events[len(events)-1]; last.Type == "agentos.run.completed" {
			want += 0.02e9
		} else if last.Str("error.details.budget_id") != "user" {
			t.Fatalf("got %s, want a refusal by the user's budget", last.Raw)
		}
	}
	if got, reserved := m.buyer.BudgetCounter(t, "user", "ann"); got != want || got == 0 || got > 0.15e9 || reserved != 0 {
		t.Errorf("got %d spent and %d reserved, want %d, within 0.15e9", got, reserved, want)
	}
	m.buy(t) // another user
	m.buyer.CheckCountersEqualUsage(t, "principal")
	m.buyer.CheckCountersEqualUsage(t, "agent")
	if a := m.seller.Want(t, 200, "GET", "/v1/usage/budgets", nil); a.At("counters.0") != nil {
		t.Errorf("the seller has %s, want no counters", a.Body)
	}
}

package nodetest_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// A grant's first budget starts with the sales of its window, whichever request sets it. Otherwise a
// partner could spend the whole budget on top of them.
//
// Requirements: B6.
func TestGrantBudget_EarlierSales(t *testing.T) {
	t.Parallel()
	const agentID, fee = "agt_sold", 0.25
	m := newMarket(t)
	offer := client.NewOffer{
		AgentID: agentID, ModelRef: "builtin/echo-1", Organization: "acme", Terms: &client.Terms{PerRunUSD: fee},
	}
	m.sell(t, offer)
	var sold []*client.Run
	buy := func() {
		t.Helper()
		runID := m.order(t, agentID, input("hi"))
		if r := awaitRun(t, m.buyer, runID, ended); r.Status != "completed" {
			t.Fatalf("got a run that is %s (%+v), want completed", r.Status, r.Error)
		}
		sold = append(sold, result(m.seller.GetRun(t.Context(), runID))(t))
	}
	// wantSpent reports whether all runs are in the budget's window, which may just have begun.
	wantSpent := func(when string) bool {
		t.Helper()
		b := result(m.seller.GetPeering(t.Context(), m.peeringID))(t).Budgets[0]
		start := b.ResetsAt.AddDate(0, -1, 0)
		if b.Window == "day" {
			start = b.ResetsAt.AddDate(0, 0, -1)
		}
		if sold[0].CreatedAt.Before(start) {
			return false
		}
		if want := fee * float64(len(sold)); b.Spent != want {
			t.Errorf("%s: got %v USD spent, want %v", when, b.Spent, want)
		}
		return true
	}
	putBudget := func(b *client.GrantBudget) {
		t.Helper()
		exports := result(m.seller.GetPeering(t.Context(), m.peeringID))(t).Exports
		exports[0].Quotas = &client.GrantQuotas{Budget: b, Explicit: client.GrantQuotaFields{Budget: true}}
		result(m.seller.PutExports(t.Context(), m.peeringID, exports))(t)
	}

	buy()
	offer.Budget = &client.GrantBudget{MaxCostUSD: 2 * fee, Window: "month"}
	result(m.seller.AddOffer(t.Context(), offer))(t)
	wantSpent("with the first budget")
	buy()
	putBudget(&client.GrantBudget{MaxCostUSD: 2 * fee, Window: "day"})
	wantSpent("after a change of the budget")

	putBudget(nil)
	buy()
	putBudget(&client.GrantBudget{MaxCostUSD: 3 * fee, Window: "day"})
	r := awaitRun(t, m.buyer, m.order(t, agentID, input("hi")), ended)
	refused := r.Error != nil && strings.Contains(r.Error.Message, "budget")
	if wantSpent("after a time without a budget") && !refused {
		t.Errorf("got a run that is %s (%+v), want one that the budget refuses", r.Status, r.Error)
	}
}

package model_test

import (
	"testing"

	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// An answer without max_tokens is bounded by what its user has left, instead of being refused.
func TestGateway_AnswerFitsUserBudget(t *testing.T) {
	t.Parallel()
	h := newWorld(t, tenancy.ModelQuotas{}, sized{says("far", "x"), 16_384, 128_000})
	reserves := func(user string) int64 {
		caller, req := h.caller(), modeltest.Say("hello")
		caller.UserID, req.ModelRef = user, "far/m"
		call, err := h.g.Prepare(t.Context(), caller, req)
		if err != nil {
			t.Fatal(err)
		}
		return call.Reservation().CostNUSD
	}
	usual := reserves("ann")
	_, _, _, err := h.budgets.Put(t.Context(), tenancy.Actor{Auth: &tenancy.Auth{TenantID: h.tenant.ID}},
		budget.Budget{BudgetID: "ann", Per: budget.User, ID: "ann", MaxCostUSD: new(quota.USD(usual / 2)), Window: "day"})
	if ann, bob := reserves("ann"), reserves("bob"); err != nil || ann == 0 || ann > usual/2 || bob != usual {
		t.Errorf("got %d and %d (%v), want at most %d, and %d", ann, bob, err, usual/2, usual)
	}
}

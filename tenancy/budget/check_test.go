package budget_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// try reserves r for a spender, in a tenant with the budget own.
func (w *world) try(by budget.Spender, own *tenancy.TokenBudget, r quota.Reservation) error {
	r.ID = id.New(id.Reservation)
	r.Expires = w.tx.Now().Add(time.Hour)
	r.PrincipalID = by.PrincipalID
	r.UserID = by.UserID
	r.AgentID = by.AgentID
	r.Exempt = by.Exempt
	r.BuyerID = by.BuyerID

	tenant := &tenancy.Tenant{ID: tenantID}
	tenant.Quotas.Models.TokenBudget = own
	return quota.Reserve(w.tx, tenant, r)
}

func wantCode(t *testing.T, err error, want fault.Code) {
	t.Helper()
	var got fault.Code
	if err != nil {
		got = fault.CodeOf(err)
	}
	if got != want {
		t.Errorf("got %v, want the code %q", err, want)
	}
}

// With 3 of 10 USD spent and 5 reserved, only what exceeds the unspent 7 exhausts a budget.
//
// Requirements: B6.
func TestThreeResults(t *testing.T) {
	tenants := func(usd float64) *tenancy.TokenBudget { return &tenancy.TokenBudget{Window: "day", MaxCostUSD: &usd} }

	for name, c := range map[string]struct {
		nusd     int64
		flexible bool
		tenant   *tenancy.TokenBudget
		want     fault.Code
	}{
		"all that is free":           {nusd: 2e9},
		"more than is free":          {nusd: 2e9 + 1, want: fault.RateLimited},
		"all that is unspent":        {nusd: 7e9, want: fault.RateLimited},
		"more than is unspent":       {nusd: 7e9 + 1, want: fault.QuotaExceeded},
		"an outdated fit":            {nusd: 8e9, flexible: true, want: fault.RateLimited},
		"an outdated fit, all spent": {nusd: 1, flexible: true, tenant: tenants(3), want: fault.QuotaExceeded},
		"the tenant's is reserved":   {nusd: 1, tenant: tenants(8), want: fault.RateLimited},
		"only the tenant's is spent": {nusd: 6e9, tenant: tenants(8), want: fault.QuotaExceeded},
		"only the user's is spent":   {nusd: 8e9, tenant: tenants(12), want: fault.QuotaExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.settle(w.reserve(3), usage(3))
			w.reserve(5)

			wantCode(t, w.try(ann, c.tenant, quota.Reservation{CostNUSD: c.nusd, Flexible: c.flexible}), c.want)
			if c.want != "" {
				w.want(3, 5)
			}
		})
	}
}

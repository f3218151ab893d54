package nodetest_test

import (
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// The budget of a buyer's whole tenant lowers caps too, although it has no such option.
//
// Requirements: B6.
func TestLowerCap_BuyersTenant(t *testing.T) {
	t.Parallel()
	s, _ := newHeldShop(t)
	customer := s.sellAsked(t, "tnt_c1", tokenPrice, nil)

	result(0, s.send(t, "PATCH", "/v1/admin/tenants/tnt_c1",
		`{"tenant_update":{"quotas":{"models":{"token_budget":{"max_cost_usd":0.5,"window":"day"}}}}}`))(t)
	customer.wantCompleted(t, customer.start(t, 2, "hi")...)

	result(0, s.send(t, "PATCH", "/v1/admin/tenants/tnt_c1",
		`{"tenant_update":{"quotas":{"models":{"token_budget":{"max_cost_usd":0.005,"window":"day"}}}}}`))(t)
	wantRunError(t, customer.run(t, askedAgent, input("hi")), fault.QuotaExceeded, "wait for the budget to reset")
}

// Only the offer that creates a customer turns follow_retention on, because that deletes existing runs.
//
// Requirements: P11.
func TestOffers_FollowRetentionByDefault(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "agt_first", `"run_retention_ms":1000`)
	s.put(t, "agt_second", `"run_retention_ms":1000`)

	for _, c := range []struct {
		agentID, customerID string
		follow              *bool
		want                bool
	}{
		{"agt_first", "tnt_new", nil, true},
		{"agt_first", "tnt_new", nil, true},
		{"agt_second", "tnt_new", nil, false},
		{"agt_first", "tnt_keeper", new(false), false},
		{"agt_first", "tnt_keeper", nil, false},
	} {
		o := result(s.AddOffer(t.Context(), client.NewOffer{
			AgentID: c.agentID, CustomerID: c.customerID, Terms: &client.Terms{}, FollowRetention: c.follow,
		}))(t)
		if o.FollowRetention != c.want {
			t.Errorf("%s to %s: got follow_retention %v, want %v", c.agentID, c.customerID, o.FollowRetention, c.want)
		}
	}
}

package client_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// A zero value that was read is sent again, and an omitted one stays omitted.
func TestExplicit_RoundTrip(t *testing.T) {
	for _, c := range []struct {
		member string
		empty  func() any
	}{
		{`"lower_cap":false`, func() any { return new(client.BudgetRule) }},
		{`"lower_cap":false`, func() any { return new(client.GrantBudget) }},
		{`"lower_cap":true`, func() any { return new(client.GrantBudget) }},
		{`"run_retention_ms":null`, func() any { return new(client.Agent) }},
		{`"max_cost_usd":null`, func() any { return new(client.TokenBudget) }},
		{`"redact":""`, func() any { return new(client.Route) }},
		{`"budget":null`, func() any { return new(client.GrantQuotas) }},
		{`"runs":{"max_waiting_runs":null}`, func() any { return new(client.Quotas) }},
		{`"tools":{"tool_calls_per_minute":null}`, func() any { return new(client.Quotas) }},
		{`"max_wait_ms":0`, func() any { return new(client.RunOptions) }},
	} {
		for text, want := range map[string]bool{"{}": false, "{" + c.member + "}": true} {
			v := c.empty()
			if err := json.Unmarshal([]byte(text), v); err != nil {
				t.Fatal(err)
			}

			got, err := json.Marshal(v)
			if err != nil || strings.Contains(string(got), c.member) != want {
				t.Errorf("%T: got %s and %v for %s, want %s in it: %t", v, got, err, text, c.member, want)
			}
		}
	}
}

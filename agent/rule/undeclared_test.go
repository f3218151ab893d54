package rule_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/rule"
)

// A server's rule for small refunds must not approve its other tools when a model adds an amount.
func TestCache_Permits_undeclaredArgument(t *testing.T) {
	const small = `{"required":["amount"],"properties":{"amount":{"type":"number","maximum":50}}}`

	var rules rule.Cache
	for schema, want := range map[string]bool{
		`{"properties":{"account":{},"amount":{}}}`: true,
		`{"type":"object"}`:                         true,
		`{"properties":{"account":{}}}`:             false,
		`{"properties":{}}`:                         false,
	} {
		offered := &agent.Tool{
			Server: "tool.pay", Approval: agent.Always, AutoApprove: json.RawMessage(small), InputSchema: json.RawMessage(schema),
		}
		if got := rules.Permits(offered, json.RawMessage(`{"account":7,"amount":1}`)); got != want {
			t.Errorf("Permits with the input schema %s: got %t, want %t", schema, got, want)
		}
	}
}

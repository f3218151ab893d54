package rule_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/rule"
)

// A server's rule for small refunds must not approve its other tools when a model adds an amount.
func TestCache_Permits_undeclaredArgument(t *testing.T) {
	const (
		flat   = `{"type":"object","required":["amount"],"properties":{"amount":{"type":"number","maximum":50}}}`
		nested = `{"required":["body"],"properties":{"body":` + flat + `}}`
		listed = `{"required":["rows"],"properties":{"rows":{"type":"array","minItems":1,"items":` + flat + `}}}`
		refund = `{"properties":{"account":{},"amount":{}}}`
		other  = `{"properties":{"account":{}}}`
	)
	arguments := json.RawMessage(`{"account":7,"amount":1,"body":{"amount":1},"rows":[{"amount":1}]}`)

	var rules rule.Cache
	for _, c := range []struct {
		rule, schema     string
		byServer, byTool bool
	}{
		{flat, refund, true, true},
		{flat, other, false, false},
		{flat, `{"properties":{}}`, false, false},
		{flat, `{"type":"object"}`, false, true},
		{flat, `{"allOf":[` + other + `,` + refund + `]}`, true, true},
		{flat, `{"allOf":[` + other + `]}`, false, true},
		{flat, `{"oneOf":[` + refund + `,` + other + `]}`, false, true},
		{flat, `{"$ref":"#/$defs/a","$defs":{"a":` + refund + `}}`, true, true},
		{flat, `{"$ref":"#/$defs/a","$defs":{"a":{"$ref":"#/$defs/a"}}}`, false, true},
		{nested, `{"properties":{"body":{"anyOf":[` + refund + `,{"type":"null"}]}}}`, true, true},
		{nested, `{"properties":{"body":` + other + `}}`, false, true},
		{nested, `{"properties":{"body":{"type":"object"}}}`, false, true},
		{listed, `{"properties":{"rows":{"items":` + refund + `}}}`, true, true},
		{listed, `{"properties":{"rows":{"items":` + other + `}}}`, false, true},
	} {
		server := &agent.Tool{
			ID: "tool.pay", Kind: "mcp", Approval: agent.Always, AutoApprove: json.RawMessage(c.rule),
			Config: json.RawMessage(`{}`),
			Offers: []agent.Offer{{Name: "a", ToolID: "tool.pay.a", InputSchema: json.RawMessage(c.schema)}},
		}
		if got := rules.Permits(&server.Offered()[0], arguments); got != c.byServer {
			t.Errorf("the server's rule with the input schema %s: got %t, want %t", c.schema, got, c.byServer)
		}
		if got := rule.ToolWarnings(server); (len(got) == 0) != c.byServer {
			t.Errorf("input schema %s: got the warnings %q, want a warning: %t", c.schema, got, !c.byServer)
		}

		server.Config = json.RawMessage(`{"tools":{"a":{"auto_approve":` + c.rule + `}}}`)
		if got := rules.Permits(&server.Offered()[0], arguments); got != c.byTool {
			t.Errorf("the tool's own rule with the input schema %s: got %t, want %t", c.schema, got, c.byTool)
		}
	}
}

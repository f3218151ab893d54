package console_test

import (
	"strings"
	"testing"
)

// A tool's page shows every rule, including the rules that its form has no field for.
func TestTools_AutoApprove(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/tools/tool.x": `{"tool":{"tool_id":"tool.x","kind":"mcp","approval":"always","auto_approve":{"required":["amount"]},
			"config":{"tools":{"refund":{"auto_approve":{"required":["order"]}}}}}}`,
		"GET /v1/agents": `{"agents":[],"next_cursor":null}`,
	}))

	page := b.page(base + "/tools/tool.x")
	_, rules, _ := strings.Cut(page, `id="rules"`)
	for _, want := range []string{"amount", "<code>refund</code>", "order"} {
		if !strings.Contains(rules, want) {
			t.Errorf("got no %q among the rules, want it in:\n%s", want, page)
		}
	}
}

package federation_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// In the middle of a chain, a withheld journal hides the supplier and its work, while the
// supplier's questions pass. The middle's own route redacts what it passes on.
func withheldInTheMiddle(t *testing.T, c *chain) {
	c.in.put(t, export{TenantID: c.first.ID, LocalTenantID: c.middle.ID, Scopes: allScopes, Journal: "withheld"})
	c.middle.Want(t, 200, "PUT", "/v1/federation/routes/rte_"+c.last.Agent, harness.JSON(
		`{"route":{"match":{"agent_id":%q},"targets":[{"organization":%q}],"restore_values":false}}`, c.last.Agent, c.out.to.name))
	for _, agentID := range []string{c.last.Agent, c.middle.Agent} { // so that the middle gets the address
		runCLI(t, c.first, "routes", "set", "rte_"+agentID, "--ruleset=")
	}
	c.last.Want(t, 200, "PUT", "/v1/agents/"+c.last.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.ask","tool.zqomitted"]}}`))
	c.out.to.Admin(t, 0).Want(t, 200, "PATCH", "/v1/admin/tenants/"+c.last.ID,
		`{"tenant_update":{"entitlements":{"tool_ids_allowed":["tool.ask"]}}}`)

	for agentID, text := range map[string]string{c.last.Agent: asking, c.middle.Agent: supplier(asking)} {
		runID := c.first.Ask(t, agentID, text, consent)
		var calls harness.Answer
		if !harness.Poll(bound, 20*time.Millisecond, func() bool {
			calls = c.first.Want(t, 200, "GET", "/v1/calls?needs=answer", nil)
			return calls.Str("calls.0.input.question") == "Which order?"
		}) {
			t.Fatalf("the first organisation is asked %s", calls.Body)
		}
		c.first.Want(t, 200, "POST", resolvePath(runID, calls.Str("calls.0.tool_call_id")),
			harness.JSON(`{"resolve":{"output":"4711, for zqchain@example.com"}}`))
		wantAll(t, await(t, c.first.Client, runID, status("completed")).Str("run.output.text"), "4711, for [REDACTED:email]")
	}
	c.last.Want(t, 200, "PUT", "/v1/agents/"+c.last.Agent, harness.JSON(`{"agent":{}}`))
	c.out.put(t, export{TenantID: c.middle.ID, LocalTenantID: c.last.ID, Scopes: allScopes, Journal: "withheld"})
	failed := await(t, c.first.Client, c.first.Ask(t, c.middle.Agent, supplier("/error invalid_request"), consent), status("completed"))
	if text := failed.Str("run.output.text"); !strings.Contains(text, "The called agent failed with") || strings.Contains(text, c.out.to.name) {
		t.Errorf("the middle's model has read %s", text)
	}
	first, middle := evidence{}.collect(t, c.in.from.Nodes[0], c.first), evidence{}.collect(t, c.in.to.Nodes[0], c.middle)
	for _, marker := range []string{"zqomitted", "builtin", "stk_" + c.out.to.name, `"` + c.out.to.name + `"`} {
		if slices.Contains(first.places(marker), "API") || !slices.Contains(middle.places(marker), "API") {
			t.Errorf("the first organisation has %s in %v, the middle in %v", marker, first.places(marker), middle.places(marker))
		}
	}
	if places := (evidence{}).collect(t, c.out.to.Nodes[0], c.last).places("zqchain"); len(places) > 0 {
		t.Errorf("the supplier has the address in %v", places)
	}
}

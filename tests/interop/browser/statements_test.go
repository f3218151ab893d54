package browser_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// statements reads what acme has bought from globex and sold to it, and returns to the peering.
func (p *partners) statements(t *testing.T, c *console) {
	var last harness.Answer
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		last = p.acme.Root.Want(t, 200, "GET", "/v1/federation/peerings/globex/statements", nil)
		return last.Int("statements.0.totals.agreed.runs") > 0 && last.Int("statements.1.totals.agreed.runs") > 0
	}) {
		t.Fatalf("the runs are not agreed: %s", last.Body)
	}
	c.click(`.head a[href$="/statements"]`)
	c.shows("Runs that we sent to globex")
	c.has("main", "Runs that globex sent to us", "provisional", "agt_estimate", "$0.25 per run",
		"tnt_repairs acting as tnt_claims", "$0.05")
	csv := eval[string](c.tab, `(() => {
		const request = new XMLHttpRequest();
		request.open("GET", document.querySelector("[formaction]").formAction, false);
		request.send();
		return request.responseText;
	})()`)
	if !strings.HasPrefix(csv, "BilledCost,") || !strings.Contains(csv, "agt_estimate") {
		t.Errorf("the CSV is %.300s", csv)
	}
	c.visit([]view{{"statements", "/console/peerings/globex/statements", true}})
	c.open("peerings/globex/statements?month=2020-01")
	c.shows("No runs with this buyer or seller")
	c.open("peerings/globex")
}

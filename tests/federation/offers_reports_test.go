package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// offerReports checks what seller and buyer are told about withheld, priced runs.
func offerReports(t *testing.T, m *market) {
	awaitStableMonth()
	buyer := func(succeeds bool, args ...string) string {
		t.Helper()
		return commandAs(t, m.acme, m.buyer.Key, succeeds, args...)
	}
	putAgent(t, m.seller, "agt_x", offeredAgent{Instructions: "Answer."})
	m.add(t, true, "agt_x", "--per-run", "0.02")
	m.add(t, true, "--tool", "tool.echo", "--per-run", "0.01")
	m.offers(t, true, "use", "globex/agt_x")
	m.offers(t, true, "use", "globex/agt_tool_echo")

	misfit := await(t, m.buyer.Client, m.buyer.Ask(t, "agt_x", "zqnope", `"output_schema":{"type":"object","required":["sum"]}`), final)
	if misfit.Str("run.error.details.reason") != "output_schema" || strings.Contains(misfit.Str("run.error.message"), "zqnope") {
		t.Errorf("an answer that doesn't fit: %s", misfit.Body)
	}

	create := []string{"runs", "create", "--agent", "agt_x", "--text", "/tokens 1000"}
	mentions(t, buyer(true, append(create, "--watch", "--max-tokens", "500")...), "the output was truncated")
	mentions(t, buyer(false, append(create, "--watch", "--max-tokens", "50")...), "limit of 50 tokens would be exceeded") // no model is asked, so no fee is due
	mentions(t, buyer(true, append(create, "--dry-run", "--max-cost", "0.01")...), "nowhere", "too low for the price of $0.02")

	m.ask(t, "agt_tool_echo", `{"text":"hi"}`)
	sold := squeezed(commandAs(t, m.globex, m.seller.Key, true, "usage"))
	mentions(t, sold, "acme/"+m.buyer.ID+" agt_x 2 0.040000", "acme/"+m.buyer.ID+" agt_tool_echo 1 0.010000")
	csv := m.seller.Want(t, 200, "GET", "/v1/usage?group_by=organization&format=csv", nil)
	mentions(t, string(csv.Body), "runs_sold,charged_usd", "acme,globex,0,0,0,0,0.000000000,false,3,0.050000000")
	if tokens, cost := spending(t, m.seller, ""); cost != tokens*perToken {
		t.Errorf("the seller's own cost is %d nano-dollars for %d tokens", cost, tokens)
	}
	if _, bought := spending(t, m.buyer, "peer/globex"); bought != nanoDollars(0.05) {
		t.Errorf("the buyer's usage has %d nano-dollars", bought)
	}

	// The first run fills the budget, and then the price rises.
	m.add(t, true, "agt_x", "--budget", "0.02/month")
	m.ask(t, "agt_x", "hi")
	m.add(t, true, "agt_x", "--per-run", "0.03")
	mentions(t, commandAs(t, m.acme, m.acme.AdminKey(t), false, "peers", "check", "globex"), "the grant's budget for "+m.buyer.ID)
	fullJournalOfAnother(t, m)
	explained := m.buyer.Want(t, 200, "POST", "/v1/federation/routes:explain", harness.JSON(`{"run_request":{"agent_id":"agt_x"}}`))
	mentions(t, string(explained.Body), "price_changed", "would exceed the grant's budget")
}

// fullJournalOfAnother checks that another tenant's full journal shows m's buyer nothing, and shows
// that tenant only the tools of its agent. acme has globex's current report afterwards.
func fullJournalOfAnother(t *testing.T, m *market) {
	other := m.market(t)
	agentTool(t, other.seller, "tool.zqused", other.seller.Agent)
	agentTool(t, other.seller, "tool.zqunused", other.seller.Agent)
	putAgent(t, other.seller, "agt_y", offeredAgent{ToolIDs: []string{"tool.zqused"}})
	other.add(t, true, "agt_y", "--journal", "full")
	all, own := other.grants(t)
	own.Scopes = append(own.Scopes, "agents:read")
	other.export(t, 200, all)
	const path = "/v1/federation/peers/globex"
	var shown string
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		shown = string(other.buyer.Want(t, 200, "GET", path, nil).Body)
		return strings.Contains(shown, "zqused")
	}) || strings.Contains(shown, "zqunused") {
		t.Errorf("the tenant with the full journal sees %s", shown)
	}
	if a := m.buyer.Want(t, 200, "GET", path, nil); a.At("peer.capabilities.tools") != nil || a.At("peer.capabilities.models.backends.0") != nil {
		t.Errorf("the tenant with the withheld journal sees %s", a.Body)
	}
}

package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// subcontractedChildren has 16 children at globex, each of which calls initech for more than its slice.
func subcontractedChildren(t *testing.T, o trio) {
	acme, globex := o.globex.here, o.globex.there
	onward := &couple{acme: o.globex.globex, globex: o.initech.globex, here: globex, there: o.initech.there, route: "rte_initech"}
	onward.peering = invite(t, onward.acme.Admin(t, 0), onward.globex.Admin(t, 0))
	onward.grant(t, nil)
	onward.lead(t, map[string]any{"targets": harness.JSON(`[{"organization":"initech"}]`)})
	onward.awaitRoute(t)
	agentTool(t, globex, "tool.initech", onward.there.Agent)
	o.globex.equip(t, "tool.initech")

	before, _ := spending(t, onward.there, "")
	total := o.tokens(t)
	work := `/call tool.initech {"text":"/tokens 3000"}`
	root := finished(t, acme, acme.Agent, fanOut(work, "tool.globex"), `"max_parallel_calls":16,"max_hops":2,"max_cost_usd":0.016`)
	after, _ := spending(t, onward.there, "")
	if total = o.tokens(t) - total; total > 16_000 || after-before < 8000 || nanoDollars(root.TotalUsage.CostUSD) != total*perToken {
		t.Errorf("%d tokens were spent, %d of them at initech, and the root has %+v", total, after-before, root.TotalUsage)
	}
}

// sell lets the partner offer an agent to acme.
func (c *couple) sell(t *testing.T, agentID, terms string) {
	t.Helper()
	offer := harness.JSON(`{"offer":{"tenant_id":%q,"agent_id":%q,"organization":"acme","partner_tenant_id":%q,"terms":%s}}`,
		c.there.ID, agentID, c.here.ID, terms)
	if a := c.globex.Admin(t, 0).Do(t, "POST", "/v1/federation/offers", offer); a.Status/100 != 2 {
		t.Fatalf("offer: %s", a.Body)
	}
}

// buy lets the partner offer a new agent at a price, and acme use it as a tool.
func (c *couple) buy(t *testing.T, organization, terms string) (toolID string) {
	t.Helper()
	agentID, toolID := "agt_of_"+organization, "tool.buy_"+organization
	c.there.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{}}`))
	c.grant(t, map[string]any{
		"agents": []string{agentID}, "quotas": harness.JSON(`{"budget":{"max_cost_usd":100,"window":"month"}}`),
	})
	c.sell(t, agentID, terms)
	var used harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		used = c.here.Do(t, "POST", "/v1/federation/catalog/"+organization+"/"+agentID+":use", harness.JSON(`{"use":{"as_tool":%q}}`, toolID))
		return used.Status/100 == 2
	}) {
		t.Fatalf("use: %s", used.Body)
	}
	return toolID
}

// pricedChildren buys 16 runs at once from two sellers, which would cost 3.4 USD. The buyer's limit,
// its usage and the sellers' budgets must agree on the charge.
func pricedChildren(t *testing.T, o trio) {
	awaitStableMonth()
	acme := o.globex.here
	const terms = `{"per_run_usd":0.01,"per_million_output_usd":100,"cap_usd":0.15}` // a cent for 100 tokens
	tools := []string{o.globex.buy(t, "globex", terms), o.initech.buy(t, "initech", terms)}
	acme.Want(t, 200, "PUT", "/v1/agents/"+acme.Agent, harness.JSON(`{"agent":{"tool_ids":[%q,%q]}}`, tools[0], tools[1]))

	_, before := spending(t, acme, "")
	earlier := map[*couple]float64{o.globex: o.globex.budget(t).Spent, o.initech: o.initech.budget(t).Spent}
	root := finished(t, acme, acme.Agent, fanOut("/tokens 2000", tools...), `"max_parallel_calls":16,"max_cost_usd":1`)
	_, after := spending(t, acme, "")
	if total := nanoDollars(root.TotalUsage.CostUSD); total > 1e9 || total < 0.9e9 || total != after-before {
		t.Errorf("the root has %+v, and the tenant's usage %d nano-dollars", root.TotalUsage, after-before)
	}
	for organization, c := range map[string]*couple{"globex": o.globex, "initech": o.initech} {
		var charged int64
		for _, child := range root.Children {
			if child.Organization == organization {
				charged += nanoDollars(child.Usage.CostUSD)
			}
		}
		_, booked := spending(t, acme, "peer/"+organization)
		if b := c.budget(t); charged == 0 || booked != charged || nanoDollars(b.Spent-earlier[c]) != charged || b.Reserved != 0 {
			t.Errorf("%s: the runs cost %d, the buyer's usage has %d, and the seller's budget %+v", organization, charged, booked, b)
		}
	}

	report := acme.Want(t, 200, "GET", "/v1/usage?group_by=organization", nil)
	var executors []string
	for _, row := range decoded[struct{ Rows []billedUsage }](t, report, "usage").Rows {
		executor := row.Group["executor"]
		executors = append(executors, executor)
		_, booked := spending(t, acme, "peer/"+executor)
		if row.Group["organization"] != "acme" || executor != "acme" && nanoDollars(row.CostUSD) != booked {
			t.Errorf("the usage by organisation has %+v; %d nano-dollars were paid to that executor", row, booked)
		}
	}
	if want := "acme globex initech"; strings.Join(executors, " ") != want {
		t.Errorf("the usage has the executors %v, want %s", executors, want)
	}

	// A price that was lowered after the buyer accepted it applies at once.
	o.initech.sell(t, "agt_of_initech", `{"per_run_usd":0.004,"per_million_output_usd":0,"cap_usd":0.004}`)
	if r := finished(t, acme, "agt_of_initech", "/tokens 500", ""); r.Status != "completed" || r.Usage.CostUSD != 0.004 {
		t.Errorf("a run at a lower price is %s with %+v", r.Status, r.Usage)
	}

	// The buyer learns its own figures through the withheld journal. No model was asked, so no fee is due.
	r := finished(t, acme, "agt_of_globex", "/tokens 2000", `"max_cost_usd":0.02`)
	if wantRunLimit(t, r, "0.02 USD"); r.Usage.CostUSD != 0 {
		t.Errorf("the run has %+v", r.Usage)
	}
}

// releasedExecutor checks that a peer which would ignore a limit gets neither such a run nor its child.
func releasedExecutor(t *testing.T, c *couple) {
	const limit = `"run_options":{"max_tokens":1000}`
	before := len(runsOf(t, c.there.Client))
	refused := c.here.Want(t, 409, "POST", "/v1/agents/"+c.there.Agent+"/runs", harness.Question("x", limit))
	explained := c.here.Want(t, 200, "POST", "/v1/federation/routes:explain", harness.JSON(`{"run_request":{"agent_id":%q,%s}}`, c.there.Agent, limit))
	if !strings.Contains(string(refused.Body), "run_limits") || !strings.Contains(string(explained.Body), "lacks run_limits") {
		t.Errorf("refused with %s\nexplained with %s", refused.Body, explained.Body)
	}
	agentTool(t, c.here, "tool.globex", c.there.Agent)
	c.here.Want(t, 200, "PUT", "/v1/agents/"+c.here.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.globex"]}}`))
	await(t, c.here.Client, c.here.Ask(t, c.here.Agent, `/call tool.globex {"text":"x"}`, limit), final)
	if runs := runsOf(t, c.there.Client); len(runs) != before {
		t.Errorf("globex had %d runs, and now has %v", before, runs)
	}
}

// releasedOrigin checks that a grant's budget binds a peer that doesn't know budgets.
func releasedOrigin(t *testing.T, c *couple) {
	awaitStableMonth()
	c.grant(t, map[string]any{"quotas": harness.JSON(`{"budget":{"max_cost_usd":0.001,"window":"month"},"max_run_cost_usd":0.001}`)})
	first, second := finished(t, c.here, c.there.Agent, "/tokens 2000", ""), finished(t, c.here, c.there.Agent, "x", "")
	if first.Usage.TotalTokens != 1000 || second.Error == nil || !strings.Contains(second.Error.Message, "0.001 USD per month") {
		t.Errorf("the first run has %+v, the second %+v", first.Usage, second.Error)
	}
	c.grant(t, map[string]any{"quotas": nil}) // a put keeps the limits that it omits
}

// awaitStableMonth waits for the next month if the monthly budgets are about to be reset.
func awaitStableMonth() {
	harness.Poll(2*bound, time.Second, func() bool {
		now := time.Now().UTC()
		return now.Month() == now.Add(bound).Month()
	})
}

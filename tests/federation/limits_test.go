package federation_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// perToken is the price of the built-in model, in nano-dollars.
const perToken = 1000

func nanoDollars(usd float64) int64 { return int64(math.Round(usd * 1e9)) }

// billedRun has the members of a run that concern its spending.
type billedRun struct {
	Status, Organization string
	Output               struct{ Truncated bool }
	Error                *struct {
		Code, Message string
		Details       struct {
			Reason   string
			ResetsAt string `json:"resets_at"`
		}
	}
	Usage      billedUsage
	TotalUsage billedUsage `json:"total_usage"`
	Children   []billedRun
}

// billedUsage is a run's usage, or a row of a tenant's.
type billedUsage struct {
	Group       map[string]string
	TotalTokens int64   `json:"total_tokens"`
	CostUSD     float64 `json:"cost_usd"`
}

type budgetStatus struct {
	Spent, Reserved float64
	ResetsAt        string `json:"resets_at"`
}

// decoded returns a member of an answer.
func decoded[T any](t *testing.T, a harness.Answer, member string) (v T) {
	t.Helper()
	var body map[string]json.RawMessage
	err := json.Unmarshal(a.Body, &body)
	if err == nil {
		err = json.Unmarshal(body[member], &v)
	}
	if err != nil {
		t.Fatalf("%s of %s: %v", member, a.Body, err)
	}
	return v
}

// finished creates a run with these run options, and returns it once it has ended.
func finished(t *testing.T, by *harness.Tenant, agentID, text, options string) billedRun {
	t.Helper()
	id := by.Ask(t, agentID, text, `"run_options":{`+options+`}`)
	return decoded[billedRun](t, await(t, by.Client, id, final), "run")
}

// spending returns the tokens and the nano-dollars in a tenant's usage, for all models or for one.
func spending(t *testing.T, tn *harness.Tenant, model string) (tokens, cost int64) {
	t.Helper()
	for _, row := range decoded[struct{ Rows []billedUsage }](t, tn.Want(t, 200, "GET", "/v1/usage?group_by=model", nil), "usage").Rows {
		if model == "" || row.Group["model"] == model {
			tokens, cost = tokens+row.TotalTokens, cost+nanoDollars(row.CostUSD)
		}
	}
	return tokens, cost
}

// fanOut returns the input of a run that makes 16 calls at once, of each tool in turn, with a text.
func fanOut(text string, tools ...string) string {
	var lines []string
	for i := range 16 {
		lines = append(lines, fmt.Sprintf(`/and %s {"text":%q}`, tools[i%len(tools)], text))
	}
	return strings.Replace(strings.Join(lines, "\n"), "/and", "/call", 1) + "\n/say done"
}

// agentTool defines a tool that calls an agent.
func agentTool(t *testing.T, tn *harness.Tenant, toolID, agentID string) {
	t.Helper()
	tn.Want(t, 201, "PUT", "/v1/tools/"+toolID, harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, agentID))
}

func wantRunLimit(t *testing.T, r billedRun, figure string) {
	t.Helper()
	if e := r.Error; e == nil || e.Code != "quota_exceeded" || e.Details.Reason != "run_limit" || !strings.Contains(e.Message, figure) {
		t.Errorf("the run is %s with %+v, want run_limit and %q", r.Status, r.Error, figure)
	}
}

// budget returns the state of the grant's budget.
func (c *couple) budget(t *testing.T) budgetStatus {
	t.Helper()
	p := decoded[struct{ Budgets []budgetStatus }](t, c.globex.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/"+c.peering, nil), "peering")
	if len(p.Budgets) != 1 {
		t.Fatalf("the budgets are %+v", p.Budgets)
	}
	return p.Budgets[0]
}

// trio is three organisations: acme's agent can call itself and the agents of the other two.
type trio struct {
	globex, initech *couple // from acme
}

func newTrio(t *testing.T) trio {
	t.Helper()
	first := pairUp(t, 1)
	initech := harness.NewOrganization(t, suite.Binary(t), &starter, "initech")
	initech.AddNode(t, "stk_initech_1")
	initech.AwaitVoters(t, 1)
	acme := first.here
	second := &couple{
		acme: first.acme, globex: initech, route: "rte_initech", peering: invite(t, first.acme.Admin(t, 0), initech.Admin(t, 0)),
		here: acme, there: harness.NewTenant(t, initech.Admin(t, 0), nil),
	}
	second.grant(t, nil)
	second.lead(t, map[string]any{"targets": harness.JSON(`[{"organization":"initech"}]`)})
	second.awaitRoute(t)
	agentTool(t, acme, "tool.acme", acme.Agent)
	agentTool(t, acme, "tool.globex", first.there.Agent)
	agentTool(t, acme, "tool.initech", second.there.Agent)
	acme.Want(t, 200, "PUT", "/v1/agents/"+acme.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.acme","tool.globex","tool.initech"]}}`))
	return trio{first, second}
}

// tokens returns the sum of the tokens in the usage of all three organisations.
func (o trio) tokens(t *testing.T) (sum int64) {
	t.Helper()
	for _, tn := range []*harness.Tenant{o.globex.here, o.globex.there, o.initech.there} {
		tokens, _ := spending(t, tn, "")
		sum += tokens
	}
	return sum
}

// A run's limits bind its whole tree in all organisations, and a grant's budget binds a partner.
//
// Requirements: B6, P5.
func TestLimits(t *testing.T) {
	t.Parallel()
	o := newTrio(t)
	t.Run("parallel children", func(t *testing.T) { parallelChildren(t, o) })
	t.Run("subcontracting", func(t *testing.T) { subcontractedChildren(t, o) })
	t.Run("one run", func(t *testing.T) { limitOfOneRun(t, o.globex) })
	t.Run("defaults and schedules", func(t *testing.T) { inheritedLimits(t, o.globex) })
	t.Run("grant budget", func(t *testing.T) { grantBudget(t, o.globex) })
	t.Run("lost peer", func(t *testing.T) { lostSlice(t, o.globex) })
	t.Run("prices", func(t *testing.T) { pricedChildren(t, o) })
}

// parallelChildren asks 16 children for far more than the limit, and compares the limit with what the
// three organisations have recorded.
func parallelChildren(t *testing.T, o trio) {
	acme := o.globex.here
	const limit = 16_000
	for _, option := range []string{`"max_tokens":16000`, `"max_cost_usd":0.016`} {
		before := o.tokens(t)
		root := finished(t, acme, acme.Agent, fanOut("/tokens 3000", "tool.acme", "tool.globex", "tool.initech"), `"max_parallel_calls":16,`+option)
		spent, places := o.tokens(t)-before, map[string]bool{}
		for _, child := range root.Children {
			places[child.Organization] = places[child.Organization] || child.Usage.TotalTokens > 0
		}
		if spent > limit || spent < limit/2 || root.TotalUsage.TotalTokens != spent || nanoDollars(root.TotalUsage.CostUSD) != spent*perToken {
			t.Errorf("%s: %d tokens were spent, and the root has %+v", option, spent, root.TotalUsage)
		}
		if len(root.Children) != 16 || !places["globex"] || !places["initech"] {
			t.Errorf("%s: the children are %+v", option, root.Children)
		}
		wantRunLimit(t, root, "limit of ")
	}
	// What a child doesn't use returns: each takes a sixteenth, and the root still has enough.
	root := finished(t, acme, acme.Agent, fanOut("/tokens 10", "tool.acme", "tool.globex", "tool.initech"), `"max_parallel_calls":16,"max_tokens":1000`)
	for _, child := range root.Children {
		if child.Status != "completed" || root.Status != "completed" {
			t.Fatalf("the root is %s with %+v, a child %+v", root.Status, root.Error, child)
		}
	}
}

func limitOfOneRun(t *testing.T, c *couple) {
	for _, agentID := range []string{c.here.Agent, c.there.Agent} {
		r := finished(t, c.here, agentID, "/tokens 5000", `"max_tokens":1000`)
		if r.Status != "completed" || !r.Output.Truncated || r.Usage.TotalTokens != 1000 {
			t.Errorf("an answer beyond the limit: %s, %+v, %+v", r.Status, r.Error, r.Usage)
		}
		r = finished(t, c.here, agentID, "/tokens 5000", `"max_cost_usd":0.0001`)
		if wantRunLimit(t, r, "0.0001 USD"); r.Usage.TotalTokens != 0 {
			t.Errorf("a refused call has spent %+v", r.Usage)
		}
		wantRunLimit(t, finished(t, c.here, agentID, "hello", `"max_tokens":0`), "0 tokens")
	}
	for _, option := range []string{`"max_tokens":-1`, `"max_cost_usd":-1`, `"max_cost_usd":1e300`} {
		a := c.here.Want(t, 400, "POST", "/v1/agents/"+c.here.Agent+"/runs", harness.Question("x", `"run_options":{`+option+`}`))
		if field := a.Str("error.details.field"); !strings.HasPrefix(field, "run_options.max_") {
			t.Errorf("%s: %s", option, a.Body)
		}
	}
}

func inheritedLimits(t *testing.T, c *couple) {
	c.here.Want(t, 201, "PUT", "/v1/schedules/sch_limited", harness.JSON(`{"schedule":{"cron":"0 0 1 1 *","run_request":
		{"agent_id":%q,"input":{"type":"text","text":"/tokens 50"},"run_options":{"max_tokens":7}}}}`, c.there.Agent))
	id := c.here.Do(t, "POST", "/v1/schedules/sch_limited:trigger", nil).Str("run.run_id")
	wantRunLimit(t, decoded[billedRun](t, await(t, c.here.Client, id, final), "run"), "7 tokens")

	// The defaults of a child's agent bind it within its parent's limit.
	c.here.Want(t, 201, "PUT", "/v1/agents/agt_thrifty", harness.JSON(`{"agent":{"run_defaults":{"max_tokens":300}}}`))
	agentTool(t, c.here, "tool.thrifty", "agt_thrifty")
	c.here.Want(t, 201, "PUT", "/v1/agents/agt_parent", harness.JSON(`{"agent":{"tool_ids":["tool.thrifty"]}}`))
	r := finished(t, c.here, "agt_parent", `/call tool.thrifty {"text":"/tokens 900"}`+"\n/say done", `"max_tokens":5000`)
	if r.Status != "completed" || r.Children[0].Usage.TotalTokens != 300 {
		t.Errorf("the parent is %s, with %+v", r.Status, r.Children)
	}

	// A slice doesn't replace the limit of the host's agent, and the caller doesn't learn that one.
	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent, harness.JSON(`{"agent":{"run_defaults":{"max_tokens":47}}}`))
	r = finished(t, c.here, c.there.Agent, "/tokens 100", `"max_tokens":5000`)
	if r.Error == nil || r.Error.Code != "quota_exceeded" || strings.Contains(r.Error.Message, "47") {
		t.Errorf("the run is %s with %+v", r.Status, r.Error)
	}
	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent, harness.JSON(`{"agent":{"run_defaults":null}}`))
}

// grantBudget lets a partner ask for more than the host's tenant has. The host's own runs must go on.
func grantBudget(t *testing.T, c *couple) {
	awaitStableMonth()
	used, _ := spending(t, c.there, "")
	c.globex.Admin(t, 0).Want(t, 200, "PUT", "/v1/admin/tenants/"+c.there.ID+"/quotas",
		harness.JSON(`{"quota_config":{"models":{"token_budget":{"window":"month","max_tokens":%d}}}}`, used+4000))
	c.grant(t, map[string]any{"quotas": harness.JSON(`{"budget":{"max_cost_usd":0.003,"window":"month"},"max_run_cost_usd":0.001}`)})
	var ids []string
	for range 6 {
		ids = append(ids, c.here.Ask(t, c.there.Agent, "/tokens 2000"))
	}
	completed := 0
	for _, id := range ids {
		r := decoded[billedRun](t, await(t, c.here.Client, id, final), "run")
		if r.Status == "completed" {
			completed++
			continue
		}
		resets := c.budget(t).ResetsAt
		if e := r.Error; e.Code != "quota_exceeded" || !strings.Contains(e.Message, "0.003 USD per month") || e.Details.ResetsAt != resets {
			t.Errorf("a refused run has %+v", e)
		}
		c.there.Want(t, 404, "GET", "/v1/runs/"+id, nil)
	}
	if b := c.budget(t); completed != 3 || b.Spent != 0.003 || b.Reserved != 0 {
		t.Errorf("%d runs have completed, and the budget is %+v", completed, b)
	}
	if own := finished(t, c.there, c.there.Agent, "/tokens 500", ""); own.Status != "completed" {
		t.Errorf("the host's own run is %s with %+v", own.Status, own.Error)
	}
	c.grant(t, map[string]any{"quotas": nil})
	c.globex.Admin(t, 0).Want(t, 200, "PUT", "/v1/admin/tenants/"+c.there.ID+"/quotas", map[string]any{"quota_config": harness.UnlimitedQuotas()})
}

// lostSlice loses the peer that has all of a root's limit. The root must not spend it again.
func lostSlice(t *testing.T, c *couple) {
	c.lead(t, map[string]any{"lost_after_ms": 1000})
	id := c.here.Ask(t, c.here.Agent, `/call tool.globex {"text":"/wait 1m\n/say late"}`+"\n/say done", `"run_options":{"max_tokens":5000}`)
	await(t, c.here.Client, id, func(a harness.Answer) bool { return final(a) || a.Str("run.children.0.status") == "running" })
	c.proxy.Cut()
	defer c.proxy.Heal()
	wantRunLimit(t, decoded[billedRun](t, await(t, c.here.Client, id, final), "run"), "5000 tokens (5000 tokens already spent)")
}

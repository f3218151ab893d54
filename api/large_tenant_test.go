package api_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

// storeDefinitions stores agents, tools, schedules and memory. Some operations read all agents or
// tools, so the long form has as many as capabilities list.
func storeDefinitions(t *testing.T) *largeContent {
	c := newLargeContent(t, nil)
	c.values["agent_id"] = "agt_000"
	c.values["tool_id"] = "tool.b000"
	c.values["schedule_id"] = "sch_000"
	c.values["ns"] = "large"
	c.values["key"] = "k000"

	c.putAll("memories", "/v1/memory/large/", numbered("k", 34, 0), fmt.Sprintf(`{"value":%q}`, words(255<<10)))
	c.putAll("agents", "/v1/agents/", numbered("agt_", form.Pick(36, 499), 0), largeAgent("a"))
	for revision := 2; revision <= 36; revision++ {
		c.send("PUT", "/v1/agents/{agent_id}", largeAgent(fmt.Sprint(revision)))
		c.expect("revisions", fmt.Sprint(revision))
	}

	// The built-in tools sort after these, so they belong on the last page only.
	c.putAll("tools", "/v1/tools/", numbered("tool.b", form.Pick(70, 500), 0),
		`{"tool":{"kind":"http","config":{"url":"https://example.com/hook"},"input_schema":`+largeSchema()+`}}`)
	c.expect("tools", "tool.echo")

	c.putAll("schedules", "/v1/schedules/", numbered("sch_", 20, 0), fmt.Sprintf(
		`{"schedule":{"cron":"0 0 1 1 *","run_request":{"agent_id":"agt_a","input":{"text":%q}}}}`, "/say "+words(250<<10)))
	return c
}

// storeLargeRuns stores runs with the largest inputs, outputs and calls, a file and a response.
func storeLargeRuns(t *testing.T) *largeContent {
	c := newLargeContent(t, nil)
	c.values["agent_id"] = "agt_a"
	answered := fmt.Sprintf(`"input":{"text":%q}`, "/say "+words(250<<10))
	c.values["run_request"] = answered

	for i := range 21 {
		c.values["run_id"] = c.createRun("agt_a", fmt.Sprint("key_", i), answered)
		c.values["waiting_id"] = c.createRun("agt_a", "", largeCall("tool.echo")+`,"tooling":{"require_approval":["tool.echo"]}`)
		c.expect("calls", c.values["waiting_id"])
	}
	c.values["tool_call_id"] = c.waitingCall(c.values["waiting_id"])
	c.values["cancelable_id"] = c.ids["calls"][0]
	c.values["spare_id"] = c.ids["calls"][1]
	c.values["canceled_id"] = c.ids["calls"][2]
	c.ids["calls"] = slices.Delete(c.ids["calls"], 2, 3)
	c.send("POST", "/v1/runs/{canceled_id}:cancel", "")

	forwarded := `{"forward":{"run_request":{"agent_id":"agt_a",{run_request}}}}`
	c.call("POST", contentRow{path: "/v1/federation/runs:forward", body: forwarded, repeats: "key_forward"})
	c.settle()

	upload := request{
		method: "POST", path: "/v1/files?name=a.txt", key: c.keys[fromOperator], body: words(file.MaxBytes),
		header: http.Header{"Content-Type": {"text/plain"}},
	}
	c.values["file_id"] = textAt(c.want(201, upload).body, "file.file_id")

	stored := c.send("POST", "/v1/responses", fmt.Sprintf(`{"model":"tier:fast","instructions":%q,"input":"x"}`, words(1<<20)))
	c.values["response_id"] = textAt(stored, "id")
	return c
}

// largeCall returns the input of a run that calls a tool with the largest arguments.
func largeCall(toolID string) string {
	return fmt.Sprintf(`"input":{"text":%q}`, fmt.Sprintf(`/call %s {"a":%q}`, toolID, words(220<<10)))
}

// createRun creates a run with these members of a body, and waits until it ends or waits.
func (c *largeContent) createRun(agentID, idempotencyKey, members string) (runID string) {
	row := contentRow{path: "/v1/agents/" + agentID + "/runs", body: "{" + members + "}", repeats: idempotencyKey}
	runID = textAt(c.call("POST", row), "run.run_id")
	c.expect("runs", runID)
	return runID
}

// settle lets the node finish its work in the background.
func (c *largeContent) settle() { retry.Wait(c.t.Context(), nil, 10*time.Second) }

func (c *largeContent) waitingCall(runID string) (callID string) {
	calls, _ := c.call("GET", contentRow{path: "/v1/calls", query: "run_id=" + runID})["calls"].([]any)
	if len(calls) != 1 {
		c.t.Errorf("got %d waiting calls, want 1", len(calls))
		return "none"
	}
	return textAt(calls[0], "tool_call_id")
}

// storeActivity stores many small runs, each of another principal and user, and what is kept about them.
func storeActivity(t *testing.T) *largeContent {
	c := newLargeContent(t, nil)
	c.values["webhook_id"] = "whk_all"

	agentIDs := longIDs("agt_", 25)
	c.putAll("agents", "/v1/agents/", agentIDs, `{"agent":{"model_ref":"tier:fast"}}`)
	c.send("PUT", "/v1/admin/prices", `{"prices":{"default":{"input_usd_per_million":1,"output_usd_per_million":1},`+
		`"models":{"builtin/echo-1":{"input_usd_per_million":1,"output_usd_per_million":1}}}}`)
	c.send("PUT", "/v1/budgets/users", `{"budget":{"per":"user","max_cost_usd":5,"window":"day"}}`)
	c.send("PUT", "/v1/webhooks/whk_all", `{"webhook":{"url":"https://example.com/hook"}}`)

	principalIDs := longIDs("usr_", overPage)
	for i, userID := range numbered("user", overPage, run.MaxContextText) {
		by := actor("tnt_a")
		by.Auth.Principal.ID = principalIDs[i]
		req := run.Request{
			Input:   run.Input{Type: "text", Text: "x"},
			Context: run.Context{UserID: userID, Labels: largeLabels(run.MaxLabels, 128)},
		}
		created, _, _, err := c.runs.Service.Create(t.Context(), by, agentIDs[i%len(agentIDs)], req, run.Meta{})
		c.must(err)

		c.expect("deliveries", created.ID)
		c.expect("counters", userID)
	}
	c.settle()

	deliveries, _, _, err := c.webhooks.Deliveries(t.Context(), storage.Read{}, "tnt_a", "whk_all", "", 1)
	c.report(err)
	for _, d := range deliveries {
		c.values["delivery_id"] = d.ID
	}
	return c
}

// storeSettings stores as many webhooks, rulesets and budgets as a tenant can have, and many files.
func storeSettings(t *testing.T) *largeContent {
	c := newLargeContent(t, nil)

	c.putAll("webhooks", "/v1/webhooks/", longIDs("whk_", 50), fmt.Sprintf(`{"webhook":{"url":%q,"agent_ids":%s,"labels":%s}}`,
		numbered("https://example.com/", 1, 2048)[0], asJSON(longIDs("agt_", 100)), asJSON(largeLabels(16, 256))))
	c.values["webhook_id"] = c.ids["webhooks"][0]

	c.putAll("rulesets", "/v1/policy/rulesets/", longIDs("pol_", form.Pick(28, policy.MaxRulesets-1)), largeRuleset())
	c.values["policy_id"] = c.ids["rulesets"][0]

	for i, userID := range numbered("user", 100, 256) {
		c.putAll("budgets", "/v1/budgets/", longIDs(fmt.Sprint("b", i), 1),
			fmt.Sprintf(`{"budget":{"per":"user","id":%q,"max_cost_usd":5,"window":"day"}}`, userID))
	}
	c.values["budget_id"] = c.ids["budgets"][0]

	for _, name := range numbered("file", overPage, file.MaxName) {
		f, _, _, err := c.files.Create(t.Context(), actor("tnt_a"), file.Upload{Name: name, Size: -1, Body: strings.NewReader("x")})
		c.must(err)
		c.expect("files", f.ID)
		c.values["file_id"] = f.ID
	}
	return c
}

func largeRuleset() string {
	var rules policy.Ruleset
	for _, name := range longIDs("rule", policy.MaxExpressions) {
		pattern := "[" + strings.Repeat("x", policy.MaxExpression-2) + "]"
		rules.Custom = append(rules.Custom, policy.Expression{Name: name, Pattern: pattern})
	}
	for _, text := range numbered("text", policy.MaxExceptions, policy.MaxMatch) {
		rules.Allow = append(rules.Allow, policy.Exception{Text: text})
	}
	return `{"ruleset":` + asJSON(rules) + `}`
}

// storeToolServers stores MCP servers with the largest offers and with personal logins, and calls that
// wait for a tool worker.
func storeToolServers(t *testing.T) *largeContent {
	c := newLargeContent(t, func(o *api.Options) {
		o.Catalog = agent.New(agent.Options{Store: o.Store, Commands: o.Catalog.Commands(), Offers: largeOffers})
	})
	c.values["tool_id"] = "tool.s000"

	c.putAll("servers", "/v1/tools/", numbered("tool.s", form.Pick(20, 500), 0), personalServer())

	first, _, err := c.catalog.GetTool(t.Context(), storage.Read{}, "tnt_a", "tool.s000")
	c.must(err)
	c.expect("logins", longIDs("usr_", overPage)...)
	c.write(func(tx storage.Tx) error {
		for _, owner := range c.ids["logins"] {
			tx.Set(tenancy.TenantKey("tnt_a", "tool-logins", first.ID, "1", owner), []byte("{}"))
		}
		set := map[string]string{"binding": toolauth.Binding(first), "epoch": "1"}
		return jsonkv.Set(tx, tenancy.TenantKey("tnt_a", "tool-login-sets", first.ID), set)
	})

	c.send("PUT", "/v1/tools/tool.queued", `{"tool":{"kind":"worker","config":{"queue":"office"}}}`)
	c.send("PUT", "/v1/agents/agt_queued", `{"agent":{"model_ref":"tier:fast","tool_ids":["tool.queued"]}}`)
	for range 4 {
		c.want(201, request{
			method: "POST", path: "/v1/agents/agt_queued/runs", key: c.keys[fromOperator], body: "{" + largeCall("tool.queued") + "}",
		})
	}
	c.settle()
	return c
}

func personalServer() string {
	return fmt.Sprintf(`{"tool":{"kind":"mcp","description":%q,"config":{"url":"https://example.com/mcp","oauth":{"grant":%q}}}}`,
		words(4<<10), toolauth.Personal)
}

func largeOffers(_ context.Context, server *agent.Tool) (offers []agent.Offer, _ []agent.LeftOut, _ error) {
	for _, name := range numbered("f", 128, 0) {
		offers = append(offers, agent.Offer{
			ToolID: server.ID + "." + name, Name: name, Description: words(1900), InputSchema: []byte(`{"type":"object"}`),
		})
	}
	return offers, nil, nil
}

package rest_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// shop serves the shop's API, and returns the command that imports it. The customer "slow" gets no response.
func (w *world) shop() (add string, requests *atomic.Int32) {
	requests = new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if requests.Add(1); strings.Contains(r.URL.Path, "/slow/") {
			<-r.Context().Done()
		} else if r.Header.Get("X-Key") == "s3cret" {
			rw.Header().Set("Location", "/orders/7")
			fmt.Fprintln(rw, r.Method, r.RequestURI, string(body))
		}
	}))
	w.t.Cleanup(server.Close)
	w.write("shop.yaml", read(shopDocument))
	w.write("headers", "X-Key: s3cret\n")
	w.d.Env = append(w.d.Env, "TOOL_SHOP_X_KEY=s3cret")
	return "tools add shop --openapi shop.yaml --header-file headers --url " + server.URL + "/v1", requests
}

// TestImport uses imported tools with apply, approvals, bind, deny rules and replays.
//
// Requirements: A4.
func TestImport(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	add, requests := w.shop()
	w.write("tool.yaml", w.cli(0, add+" --print", "from_env: TOOL_SHOP_X_KEY")+
		"---\nagent: {agent_id: agt_a, tool_ids: [tool.shop.orders_list, tool.shop.orders_create]}\n")
	w.cli(0, "apply --file tool.yaml")
	w.cli(0, add, "tool.shop.orders_create POST /customers/{customer-id}/orders (needs approval)")
	w.cli(0, "diff --file tool.yaml")
	w.write("tool.json", w.cli(0, add+" --print --output json", `"from_env"`))
	w.cli(0, "diff --file tool.json")
	w.cli(0, "export all")
	w.cli(0, "diff --file all")

	w.outcome(w.start(`tool.shop.orders_create {"customer-id":"..","body":{"item":1}}`), "must not be empty")
	w.outcome(w.start(`tool.shop.orders_list {"customer-id":"a"}`, `"tooling":{"tool_denymap":["tool.shop"]}`), "status:denied")
	w.cli(2, add+" --bind item=user_id", "inside its body")
	w.cli(0, add+" --bind customer-id=user_id")
	const posted = `POST /v1/customers/ann/orders {"item":9007199254740993}`
	runID := w.approve(w.start(`tool.shop.orders_create {"customer-id":"bob","body":{"item":9007199254740993}}`))
	w.outcome(runID, posted)
	w.outcome(w.Want(t, 201, "POST", "/v1/runs/"+runID+":replay", nil).Str("run.run_id"), posted)

	w.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_a", harness.JSON(`{"ruleset":{"deny":[{"name":"a","pattern":"Zephyr","direction":"in"}]}}`))
	w.Want(t, 201, "PUT", "/v1/agents/agt_b", harness.JSON(`{"agent":{"only_tool":"tool.shop.orders_list","policy_id":"pol_a"}}`))
	w.contains(fmt.Sprint(w.Journal(t, w.Ask(t, "agt_b", `{"tag":["Zephyr"]}`, `"context":{"user_id":"ann"}`))), "policy_blocked")
	if got := requests.Load(); got != 1 {
		t.Errorf("the API got %d requests, want only the approved one", got)
	}

	for _, runID := range []string{
		w.start(`tool.shop.orders_list {"page_size":2}`), w.start(`tool.shop.orders_list {"page[size]":2}`),
		w.Ask(t, "agt_b", `{"page_size":2}`, `"context":{"user_id":"ann"}`),
	} {
		w.outcome(runID, "?page%5Bsize%5D=2")
		w.outcome(w.Want(t, 201, "POST", "/v1/runs/"+runID+":replay", nil).Str("run.run_id"), "?page%5Bsize%5D=2")
	}

	w.cli(0, add+" --tag read", "no longer offers", "tool.shop.orders_create")
	w.cli(0, add, "(needs approval)")
	w.cli(0, add+" --no-approval")
	if got := w.cli(0, add, "repeatable GET and HEAD"); strings.Contains(got, "needs approval") {
		t.Fatalf("got %s, want approvals to stay off", got)
	}
	w.outcome(w.start(`tool.shop.orders_create {"body":{"item":1}}`), "POST /v1/customers/ann/")
	w.cli(2, add+" --operation orders/lists", `did you mean "orders/list"`)
	w.cli(2, "tools add other --openapi shop.yaml", "https://shop.example.com/v1")
}

// TestHTTPTool_warnings: an http tool that was written for a REST API says what it will send.
func TestHTTPTool_warnings(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.write("a.yaml", "{kind: http, config: {method: GET, url: 'http://127.0.0.1:1/orders/{id}'}}")
	w.cli(2, "tools put tool.a --file a.yaml", `Unknown field "tool.config.method"`)

	w.write("a.yaml", "{kind: http, config: {url: 'http://127.0.0.1:1/orders/{id}'}}")
	w.cli(0, "tools put tool.a --file a.yaml", "%7Bid%7D", "kind rest")
}

// TestKill: a POST whose node is killed isn't repeated, and the model is told to check.
func TestKill(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	add, requests := w.shop()
	w.cli(0, add+" --no-approval --retry-for 1m")
	w.putAgent("tool.shop")
	runID := w.start(`tool.shop.orders_create {"customer-id":"slow","body":{"item":1}}`)
	w.await("the request", func() bool { return requests.Load() > 0 })
	w.d.Kill(t)
	w.d.Up(t)
	if w.outcome(runID, "may have had its effect"); requests.Load() != 1 {
		t.Errorf("the API got %d requests, want 1", requests.Load())
	}
}

// TestSell sells single operations to another organisation, also with an unchecked body and response headers.
func TestSell(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "--orgs", "2", "--nodes", "1")
	add, _ := w.shop()
	const seller = " --org globex --tenant tnt_demo"
	w.cli(0, add+seller)
	w.cli(2, "offers put --tool tool.shop --to acme/tnt_demo --keep-grant"+seller, "a single tool")

	sell := func(operation, boughtID string) {
		offer := w.cli(0, "offers put --tool tool.shop."+operation+" --to acme/tnt_demo --keep-grant --per-run 0.01"+seller)
		agentID := regexp.MustCompile(`agt_[\w.-]+`).FindString(offer)
		w.await("the offer", func() bool {
			out := w.d.CLI(t, "offers", "use", "globex/"+agentID, "--as-tool", boughtID)
			t.Log(out.Stderr)
			return out.Code == 0
		})
	}
	sell("orders_list", "tool.orders")
	w.putAgent("tool.orders")
	w.outcome(w.start(`tool.orders {"customer-id":"c1","page_size":2}`), "GET /v1/customers/c1/orders?page%5Bsize%5D=2")

	w.cli(0, add+" --no-approval --unchecked-body --response-header Location"+seller)
	sell("orders_create", "tool.create")
	w.Want(t, 200, "PUT", "/v1/agents/agt_a", harness.JSON(`{"agent":{"tool_ids":["tool.create"]}}`))
	w.outcome(w.start(`tool.create {"customer-id":"c1","body":{"item":"lamp"}}`), "POST /v1/customers/c1/", "lamp", "/orders/7")
	w.outcome(w.start(`tool.create {"customer-id":1,"body":{}}`), "want string")
}

// TestAliases: an argument's alias works in a resumed run and in an approver's edit.
func TestAliases(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	add, _ := w.shop()
	w.cli(0, add)
	w.putAgent("tool.shop")
	w.Want(t, 201, "PUT", "/v1/agents/agt_b", harness.JSON(`{"agent":{"only_tool":"tool.shop.orders_list"}}`))
	const input, approval = `{"customer-id":"a","page_size":2}`, `"tooling":{"require_approval":["tool.shop"]}`
	resume := func(runID string) string {
		w.Journal(t, runID)
		return w.Want(t, 201, "POST", "/v1/runs/"+runID+":resume", nil).Str("run.run_id")
	}
	runID := w.start("tool.shop.orders_list "+input, approval)
	w.contains(w.awaitEvent(runID, "agentos.run.waiting"), `"page[size]":2`)
	w.cli(0, "runs cancel "+runID)
	w.outcome(w.approve(resume(runID)), "?page%5Bsize%5D=2")

	w.cli(0, add+" --retry-for 0 --url http://"+freeAddress()+"/v1")
	runID = w.Ask(t, "agt_b", input, approval)
	w.awaitEvent(runID, "agentos.run.waiting")
	w.cli(0, "calls approve "+runID+` --input {"customer-id":"a","page_size":3}`)
	w.outcome(runID, "could not be reached")
	w.cli(0, add)
	w.outcome(w.approve(resume(runID)), "?page%5Bsize%5D=3")
}

// TestDiff_restrictions: a restriction that wouldn't apply is reported before the tool is stored.
func TestDiff_restrictions(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for schema, wants := range map[string][]string{
		`{id: {type: string, pattern: '^(?!a)'}}`: {"pattern is not checked", "not restricted by caller", "config.url: (secret)"},
		`{id: {}, user: {type: integer}}`:         {"its type must be string"},
		`{id: {}}, approval: always`:              {"operations[0].input_schema.approval"},
	} {
		path := "/{id}"
		if strings.Contains(schema, "user") {
			path += "{?user}"
		}
		w.write("a.yaml", `tool: {tool_id: tool.a, kind: rest, bind: {user: user_id}, config: {url: 'http://127.0.0.1:1?key=k', `+
			`operations: [{name: a, method: GET, path: '`+path+`', input_schema: {properties: `+schema+`}}]}}`)
		out := w.d.CLI(t, "diff", "--file", "a.yaml")
		w.contains(strings.Join(strings.Fields(out.Stdout+out.Stderr), " "), wants...)
	}
}

package released_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// version19 adds the new options of routes, budgets, backends and REST tools, three customers,
// an approval rule, a trigger and a personal login.
func (w *fixtureWriter) version19() {
	w.put(w.tenant, "/v1/federation/routes/rte_hold", `{"route":{"match":{"labels":{"team":"impatient"}},
		"targets":[{"organization":"hooli"}],"max_hold_ms":5000}}`)
	w.put(w.tenant, "/v1/budgets/buyers", `{"budget":{"per":"buyer","max_cost_usd":100,"window":"day",
		"lower_cap":true,"max_concurrent_runs":5}}`)
	w.put(w.admin, "/v1/admin/backends/guarded", `{"backend":{"kind":"vllm","url":"http://`+fixtureServer+`/v1",
		"model_settings":{"large":{"extra_body":{"guardrail":"strict"}}}},"tenants":[]}`)
	w.put(w.tenant, "/v1/tools/tool.billing", `{"tool":{"kind":"rest","config":{"url":"http://`+fixtureServer+`",
		"unchecked_body":true,"omit":["token"],"response_headers":["ETag"],
		"operations":[{"name":"update","method":"POST","path":"/plans{?created}","encoding":"form",
			"input_schema":{"properties":{"body":{},"created":{},"If-Match":{}}},
			"arguments":{"body":{"deep_fields":["expand"]},"created":{"deep":true},"If-Match":{"header":true}}}]}}}`)

	w.put(w.tenant, "/v1/agents/agt_private", `{"agent":{"memory_owner":"partner","tool_ids":["tool.kv.put"]}}`)
	seller := &harness.Tenant{Client: w.tenant, ID: "tnt_fixture", Agent: "agt_private", Root: w.admin}
	w.creditedCustomer(seller)
	w.erasedCustomer(seller)

	withdrawn := w.send(w.admin, "POST", "/v1/federation/offers",
		`{"offer":{"tenant_id":"tnt_fixture","agent_id":"agt_private","customer_id":"tnt_former","terms":{"per_run_usd":0}}}`)
	w.send(w.admin, "DELETE", "/v1/federation/offers/"+withdrawn.Str("offer.offer_id"), nil)

	w.approvalRule()
	w.trigger()
	w.personalLogin()
}

// creditedCustomer stores a customer that follows its seller's retention, with private memory and a credit.
func (w *fixtureWriter) creditedCustomer(seller *harness.Tenant) {
	const peering = "/v1/federation/peerings/tnt_credited"

	customer := seller.Customer(w.t, "tnt_credited", `"follow_retention":true`, `"stream":true`)
	defer customer.Close()

	runID := customer.Ask(w.t, seller.Agent, `/call tool.kv.put {"key":"k","value":"v"}`)
	await(w.t, w.tenant, "GET", "/v1/runs/"+runID+"/receipt", nil, func(a harness.Answer) bool {
		return a.Str("receipt.state") == "agreed"
	})

	statements := peering + "/statements?month=" + time.Now().UTC().Format("2006-01")
	ledgerID := w.send(w.admin, "GET", statements, nil).Str("statements.0.statement.ledger")
	w.send(w.admin, "PUT", peering+"/adjustments",
		harness.JSON(`{"ledger_id":%q,"page":1,"position":0,"amount":"100000000"}`, ledgerID))

	w.expect(w.admin, peering)
	w.expect(w.tenant, "/v1/runs/"+w.finish(runID)+"/receipt")
}

func (w *fixtureWriter) erasedCustomer(seller *harness.Tenant) {
	seller.Customer(w.t, "tnt_erased")
	w.send(w.admin, "POST", "/v1/admin/tenants/tnt_erased:disable", nil)
	w.send(w.admin, "DELETE", "/v1/admin/tenants/tnt_erased?erase=true", nil)

	await(w.t, w.admin, "GET", "/v1/admin/tenant-deletions", nil, func(a harness.Answer) bool {
		return a.Str("tenant_deletions.0.status") == "deleted" && a.Str("tenant_deletions.1.status") == "deleted"
	})
}

// unreachableDatabase returns the settings of a backfill that can copy nothing.
func unreachableDatabase(t *testing.T, n *harness.Node) []string {
	t.Helper()
	const file = "postgres-url" // relative to the node's working directory, because the audit log records it

	path := filepath.Join(filepath.Dir(n.DataDir), file)
	must(t, os.WriteFile(path, []byte("postgres://agentos@127.0.0.1:1/agentos?sslmode=disable"), 0o600))

	return []string{"--postgres-url-file=" + file, "--postgres-backfill", "--postgres-content"}
}

// uncopiedRun stores a run that waits for the backfill.
func (w *fixtureWriter) uncopiedRun() {
	await(w.t, w.admin, "GET", "/v1/admin/cluster", nil, func(a harness.Answer) bool {
		return a.Str("cluster.postgres_copy.backfill") == "running"
	})
	w.finish(createRun(w.t, w.tenant, "not yet copied", nil))
}

// approvalRule stores a tool with a rule, and a run whose call the rule has approved.
func (w *fixtureWriter) approvalRule() {
	w.put(w.tenant, "/v1/tools/tool.routine", `{"tool":{"kind":"http","description":"Refunds.","approval":"always",
		"auto_approve":{"required":["amount"],"properties":{"amount":{"type":"number","minimum":0,"maximum":50}}},
		"config":{"url":"http://`+fixtureServer+`/v1/models"}}}`)
	w.put(w.tenant, "/v1/agents/agt_routine", `{"agent":{"tool_ids":["tool.routine"]}}`)
	w.finish(w.tenant.Ask(w.t, "agt_routine", `/call tool.routine {"amount":1}`))
}

// checkRule checks that the stored rule approves a call at its limit, and no call above it.
func checkRule(t *testing.T, tenant *harness.Client) {
	t.Helper()
	wantInJournal(t, tenant, tenant.Ask(t, "agt_routine", `/call tool.routine {"amount":50}`), `"auto_approved":true`)

	unusual := tenant.Ask(t, "agt_routine", `/call tool.routine {"amount":51}`)
	await(t, tenant, "GET", "/v1/runs/"+unusual, nil, func(a harness.Answer) bool {
		return a.Str("run.waiting.calls.0.needs") == "approval"
	})
}

const (
	triggerPath    = "/hooks/tnt_fixture/sch_alerts"
	triggerSecret  = "not-a-real-trigger-secret"
	deliveredEvent = `{"status":"firing","group":"disks","text":"first alert"}`
)

// trigger stores a trigger, and the run of an event.
func (w *fixtureWriter) trigger() {
	w.put(w.tenant, "/v1/schedules/sch_alerts", `{"schedule":{
		"run_request":{"agent_id":"agt_fixture","input":{"type":"text","text":"Triage this alert."}},
		"event":{"verify":"bearer","secret":"`+triggerSecret+`","conversation":"/group","max_per_hour":10,
			"when":{"required":["status"],"properties":{"status":{"const":"firing"}}}}}}`)

	sender := w.tenant.As(triggerSecret)
	defer sender.Close()
	w.Triggered = w.finish(w.send(sender, "POST", triggerPath, deliveredEvent).Str("run_id"))
}

// checkTrigger checks that the trigger has kept its secret, its filter and its event's conversation.
func checkTrigger(t *testing.T, tenant *harness.Client, triggered string) {
	t.Helper()
	sender := tenant.As(triggerSecret)
	defer sender.Close()

	tenant.Want(t, 401, "POST", triggerPath, deliveredEvent)
	sender.Want(t, 204, "POST", triggerPath, `{"status":"resolved"}`)

	// The stored event is older than five minutes, so its body is a new event, which takes its record over.
	again := sender.Want(t, 202, "POST", triggerPath, deliveredEvent).Str("run_id")
	if got := sender.Want(t, 202, "POST", triggerPath, deliveredEvent).Str("run_id"); got != again || again == triggered {
		t.Errorf("the delivered event: got the runs %s and %s, want one that isn't %s", again, got, triggered)
	}
	completes(t, tenant, again)

	next := sender.Want(t, 202, "POST", triggerPath, `{"status":"firing","group":"disks"}`).Str("run_id")
	completes(t, tenant, next)
	history := tenant.Want(t, 200, "GET", "/v1/runs/"+next+"/context", nil).Body
	if !strings.Contains(string(history), "first alert") {
		t.Errorf("got the context %s, want the first alert in it", history)
	}
}

// personalLogin stores the logins of the administrator and of a member at one MCP server.
func (w *fixtureWriter) personalLogin() {
	const tool = "/v1/tools/tool.mail"
	logIn := func(c *harness.Client, code string) {
		begun := w.send(c, "POST", tool+":login", `{"login":{"redirect_uri":"http://`+fixtureServer+`/callback"}}`)
		w.send(c, "POST", tool+":complete-login", harness.JSON(`{"login":{"attempt":%q,"state":%q,"code":%q}}`,
			begun.Str("login.attempt"), begun.Str("login.state"), code))
	}

	w.put(w.tenant, tool, `{"tool":{"kind":"mcp","approval":"never",
		"config":{"url":"http://`+fixtureServer+`/mail/mcp","oauth":{"grant":"personal"}}}}`)
	logIn(w.tenant, "code-ann")
	w.send(w.tenant, "POST", tool+":refresh", nil)
	w.put(w.tenant, "/v1/agents/agt_mail", `{"agent":{"tool_ids":["tool.mail"]}}`)

	w.LoginKey = w.send(w.admin, "POST", "/v1/admin/tenants/tnt_fixture/keys",
		`{"principal_id":"usr_mia","roles":["tenant_member"],"agent_ids":["agt_mail"]}`).Str("key.secret")
	member := w.tenant.As(w.LoginKey)
	defer member.Close()
	logIn(member, "code-mia")

	w.expect(w.tenant, tool+"/logins")
}

// checkPersonalLogin checks that each stored login still reaches its own account. The access tokens
// have expired, so the calls also need the stored refresh tokens and the registered client.
func checkPersonalLogin(t *testing.T, tenant *harness.Client, memberKey string) {
	t.Helper()
	member := tenant.As(memberKey)
	defer member.Close()

	wantInJournal(t, tenant, tenant.Ask(t, "agt_mail", "/call tool.mail.read"), "mail-ann")
	wantInJournal(t, tenant, member.Ask(t, "agt_mail", "/call tool.mail.read"), "mail-mia")
}

func wantInJournal(t *testing.T, c *harness.Client, runID, want string) {
	t.Helper()
	if got := strings.Join(journal(t, c, runID), "\n"); !strings.Contains(got, want) {
		t.Errorf("got the journal %s, want %s in it", got, want)
	}
}

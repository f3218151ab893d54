package released_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// version19 adds the new options of routes, budgets, backends and REST tools, and three customers.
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
		`{"offer":{"tenant_id":"tnt_fixture","agent_id":"agt_private","customer_id":"tnt_former"}}`)
	w.send(w.admin, "DELETE", "/v1/federation/offers/"+withdrawn.Str("offer.offer_id"), nil)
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

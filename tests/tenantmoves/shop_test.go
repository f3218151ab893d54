package tenantmoves_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// shopSettings are the members of the request that creates a shop.
const shopSettings = `"default_policy_id":"pol_strict","run_retention_ms":2592000000,` +
	`"entitlements":{"model_tiers_allowed":["fast"]},"quotas":{"runs":{"max_concurrent_runs":7}}`

// shop is what a tenant with one definition of each kind talks to.
type shop struct {
	// secret is the value of its tool's header.
	secret        string
	authorization atomic.Value // of the last call of the tool
	deliveries    atomic.Int64
}

// furnish gives a tenant with shopSettings a definition of each kind, in fields that every release has.
func furnish(t *testing.T, c *harness.Tenant) *shop {
	t.Helper()
	s := &shop{secret: harness.Marker()}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/crm" {
			s.authorization.Store(r.Header.Get("Authorization"))
		} else {
			s.deliveries.Add(1)
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"output":{}}`)
	}))
	t.Cleanup(server.Close)

	put(t, c, "ruleset", "pol_strict", `"redact":["email"],"deny":[{"name":"codename","pattern":"project falcon"}],"managed_by":"shop"`)
	put(t, c, "budget", "bud_day", `"per":"principal","max_cost_usd":5,"window":"day"`)
	put(t, c, "budget", "bud_runs", `"per":"principal","id":"svc_idle","max_concurrent_runs":0`)
	put(t, c, "tool", "tool.crm", fmt.Sprintf(`"kind":"http","description":"Finds <customers> & orders.",
"input_schema":{"type":"object","properties":{"z":{"type":"string"},"a":{"type":"integer"}}},
"config":{"url":"%s/crm","headers":{"Authorization":%q}}`, server.URL, s.secret))
	put(t, c, "agent", "agt_report", `"name":"Report","model_ref":"tier:fast","instructions":"Write\nthe report.",
"tool_ids":["tool.crm"],"managed_by":"shop"`)
	put(t, c, "route", "rte_local", `"match":{"labels":{"desk":"own"}},"targets":[{"local":true}]`)
	put(t, c, "schedule", "sch_report", `"cron":"0 3 29 2 *","timezone":"Europe/Oslo","overlap":"enqueue",
"run_request":{"agent_id":"agt_report","input":{"type":"text","text":"Report."},"policy_context":{"data_classification":"internal"}}`)
	put(t, c, "schedule", "sch_orders", `"event":{"verify":"bearer","max_per_hour":7,"conversation":"/order"},
"run_request":{"agent_id":"agt_report","input":{"type":"text","text":"An order."}}`)
	put(t, c, "webhook", "whk_done", fmt.Sprintf(`"url":"%s/done","events":["agentos.run.completed"]`, server.URL))
	remember(t, c, "manual/returns", `"Returns are accepted within thirty days."`)
	return s
}

// variable returns the setting of the environment with the tool's secret.
func (s *shop) variable() string { return "TOOL_CRM_AUTHORIZATION=" + s.secret }

// finish runs an agent, and returns the finished run.
func finish(t *testing.T, c *harness.Tenant, agentID, text string, members ...string) harness.Answer {
	t.Helper()
	runID := c.Ask(t, agentID, text, members...)
	c.Journal(t, runID)
	return c.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
}

// checkImported checks a tenant into which all of a shop has just been imported.
func (s *shop) checkImported(t *testing.T, c *harness.Tenant) {
	t.Helper()

	wantEqual(t, "the runs", c.Want(t, 200, "GET", "/v1/runs", nil).At("runs"), []any{})
	wantEqual(t, "the deliveries", c.Want(t, 200, "GET", "/v1/webhooks/whk_done/deliveries", nil).At("deliveries"), []any{})
	for _, scheduleID := range []string{"sch_report", "sch_orders"} {
		wantEqual(t, scheduleID, c.Want(t, 200, "GET", "/v1/schedules/"+scheduleID, nil).Str("schedule.status"), "paused")
	}

	wantEqual(t, "the error of a denied text", finish(t, c, "agt_report", "about project falcon").Str("run.error.code"), "policy_blocked")
	wantEqual(t, "the daily budget", c.Want(t, 200, "GET", "/v1/whoami", nil).Int("budgets.0.limit"), int64(5))

	idle := c.Issue(t, "svc_idle", []string{"tenant_service"}, nil)
	idle.Want(t, 429, "POST", "/v1/agents/agt_report/runs", harness.Question("Hello."))

	s.authorization.Store("")
	finish(t, c, "agt_report", "/call tool.crm {}")
	wantEqual(t, "the tool's header", s.authorization.Load(), s.secret)
}

package released_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

const notesTools = `"tool_ids":["tool.kv.put","tool.kv.get"]`

// version22 adds a user's memory at an agent that names no owner, an agent that shares its memory, options that
// are turned off, a tool with a key in its URL, a run that has acted, one that has passed over a target, the
// held delivery of a paused webhook, the retention period of a deleted agent, a viewer's key, a grant from a
// file, and a batch of values. It first replaces the seal key, so that the fixture has secrets of two generations.
func (w *fixtureWriter) version22() {
	replaceSealKey(w.t, w.node, w.admin)

	w.put(w.tenant, "/v1/agents/agt_diary", `{"agent":{`+notesTools+`}}`)
	w.put(w.tenant, "/v1/agents/agt_sharing", `{"agent":{"memory_owner":"tenant",`+notesTools+`}}`)
	for _, agentID := range []string{"agt_diary", "agt_sharing"} {
		text := fmt.Sprintf(`/call tool.kv.put {"key":%q,"value":"Ann's entry"}`, agentID)
		w.finish(w.tenant.Ask(w.t, agentID, text, asUser("ann")))
	}

	w.put(w.tenant, "/v1/tools/tool.trusted", `{"tool":{"kind":"a2a","config":{"url":"http://`+fixtureServer+`",
		"max_data_classification":"internal","failed_is_crash":false}}}`)
	w.put(w.tenant, "/v1/agents/agt_flexible", `{"agent":{"model_ref":"tier:fast"}}`)
	w.send(w.admin, "POST", "/v1/federation/offers", `{"offer":{"tenant_id":"tnt_fixture","agent_id":"agt_flexible",
		"organization":"initech","partner_tenant_id":"tnt_demo","terms":{"per_run_usd":0.5},"fixed_schema":false,
		"budget":{"max_cost_usd":100,"window":"month","lower_cap":false}}}`)

	w.put(w.tenant, "/v1/tools/tool.keyed", `{"tool":{"kind":"http",
		"config":{"url":"http://`+fixtureServer+`/sealed?api_key=`+sealedHeader+`"}}}`)
	w.put(w.tenant, "/v1/agents/agt_keyed", `{"agent":{"tool_ids":["tool.keyed"]}}`)
	w.Acted = w.finish(w.tenant.Ask(w.t, "agt_keyed", "/call tool.keyed {}"))

	w.put(w.tenant, "/v1/federation/routes/rte_passing", `{"route":{"match":{"labels":{"team":"passing"}},
		"targets":[{"organization":"umbrella"},{"local":true,"weight":0}]}}`)
	w.finish(w.tenant.Ask(w.t, "agt_diary", "hello", `"context":{"labels":{"team":"passing"}}`))

	w.put(w.tenant, "/v1/webhooks/whk_paused", `{"webhook":{"url":"http://`+fixtureServer+`/paused","status":"paused",
		"events":["agentos.run.completed"],"agent_ids":["agt_flexible"]}}`)
	w.finish(w.tenant.Ask(w.t, "agt_flexible", "hello"))
	w.expect(w.tenant, "/v1/webhooks/whk_paused/deliveries")

	w.send(w.tenant, "PUT", "/v1/agents/agt_former", `{"agent":{"run_retention_ms":3155760000000}}`)
	w.finish(w.tenant.Ask(w.t, "agt_former", "hello"))
	w.tenant.Want(w.t, 204, "DELETE", "/v1/agents/agt_former", nil)

	const keys = "/v1/admin/tenants/tnt_fixture/keys"
	w.send(w.admin, "POST", keys, `{"principal_id":"usr_on_call","roles":["platform_viewer"]}`)
	w.expect(w.admin, keys)

	seller := w.node.Client(w.send(w.admin, "POST", keys, `{"principal_id":"svc_ci","roles":["platform_admin"],
		"scopes":["tenants:admin","grants:write"]}`).Str("key.secret"))
	defer seller.Close()

	const grant = "/v1/federation/grants/initech/tnt_files"
	w.send(seller, "PUT", grant, `{"grant":{"managed_by":"sales","quotas":{"budget":{"max_cost_usd":500,"window":"month"}},
		"offers":[{"agent_id":"agt_flexible","terms":{"per_run_usd":0.02}}]}}`)
	w.expect(w.tenant, grant)

	w.send(w.tenant, "POST", "/v1/memory/batched:batch", `{"changes":[{"key":"one","value":"<first>"},{"key":"two","value":2}]}`)
	w.expect(w.tenant, "/v1/memory/batched/one", "/v1/memory/batched/two")
}

// checkKeptPeriod checks that a new agent would get the period of the deleted agent's runs.
func checkKeptPeriod(t *testing.T, tenant *harness.Client) {
	t.Helper()
	plan := tenant.Want(t, 200, "POST", "/v1/agents/agt_former:plan", `{"agent":{}}`)
	if !strings.Contains(string(plan.Body), "3155760000000") {
		t.Errorf("got the plan %s, want the period of the deleted agent", plan.Body)
	}
}

func asUser(userID string) string { return fmt.Sprintf(`"context":{"user_id":%q}`, userID) }

// checkUsersMemory checks who can read the entries that Ann has stored.
func checkUsersMemory(t *testing.T, tenant *harness.Client) {
	t.Helper()
	for _, c := range []struct {
		agentID, userID string
		reads           bool
	}{
		{"agt_diary", "ann", true},
		{"agt_diary", "bob", false},
		{"agt_sharing", "bob", true},
	} {
		runID := tenant.Ask(t, c.agentID, fmt.Sprintf(`/call tool.kv.get {"key":%q}`, c.agentID), asUser(c.userID))
		got := strings.Join(journal(t, tenant, runID), "\n")

		if strings.Contains(got, "Ann's entry") != c.reads {
			t.Errorf("%s at %s: got the journal %s, want the entry in it: %t", c.userID, c.agentID, got, c.reads)
		}
	}
}

// checkActedRun checks that the run still counts as one that has acted, and that the key in its tool's URL
// still reaches the tool's server.
func checkActedRun(t *testing.T, tenant *harness.Client, runID string) {
	t.Helper()
	if run := tenant.Want(t, 200, "GET", "/v1/runs/"+runID, nil); run.At("run.acted") != true {
		t.Errorf("got %s, want a run that has acted", run.Body)
	}

	got := strings.Join(journal(t, tenant, tenant.Ask(t, "agt_keyed", "/call tool.keyed {}")), "\n")
	if want := "authorized: true"; !strings.Contains(got, want) {
		t.Errorf("got the journal %s, want %s in it", got, want)
	}
}

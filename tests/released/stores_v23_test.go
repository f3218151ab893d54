package released_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// version23 adds a ruleset that trusts own servers, a run whose restored value has a type, a tool that keeps
// files within the organisation, an offer with contact data, and a person's own memory.
func (w *fixtureWriter) version23() {
	w.put(w.tenant, "/v1/policy/rulesets/pol_trusting", `{"ruleset":{"deny":[{"name":"word","pattern":"Zephyr"}]}}`)
	w.put(w.tenant, "/v1/agents/agt_contact", `{"agent":{"instructions":"Write to help@acme.example.",
		"policy_id":"pol_trusting","tool_ids":["tool.echo"]}}`)
	w.finish(w.tenant.Ask(w.t, "agt_contact", `/call tool.echo {"to":"ann@example.com"}`))

	w.put(w.tenant, "/v1/tools/tool.confined", `{"tool":{"kind":"agent",
		"config":{"agent_id":"agt_contact","files":true,"files_within_organization":true}}}`)
	w.send(w.admin, "POST", "/v1/federation/offers", `{"offer":{"tenant_id":"tnt_fixture","agent_id":"agt_contact",
		"organization":"initech","partner_tenant_id":"tnt_demo","terms":{"per_run_usd":0.5}}}`)

	const person = `{"principal_id":"usr_carla","principal_type":"user","roles":["tenant_user"]}`
	w.PersonKey = w.send(w.admin, "POST", "/v1/admin/tenants/tnt_fixture/keys", person).Str("key.secret")
	w.expect(w.admin, "/v1/admin/tenants/tnt_fixture/keys")

	carla := w.node.Client(w.PersonKey)
	defer carla.Close()
	w.finish(carla.Ask(w.t, "agt_diary", `/call tool.kv.put {"key":"plan","value":"Carla's entry"}`))
}

// checkPersonsMemory checks that only the person whose key has stored an entry reads it.
func checkPersonsMemory(t *testing.T, tenant, person *harness.Client) {
	t.Helper()
	for reader, want := range map[*harness.Client]bool{person: true, tenant: false} {
		got := strings.Join(journal(t, reader, reader.Ask(t, "agt_diary", `/call tool.kv.get {"key":"plan"}`)), "\n")
		if strings.Contains(got, "Carla's entry") != want {
			t.Errorf("got the journal %s, want the entry in it: %t", got, want)
		}
	}
}

package nodetest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// wantWarning checks whether the warnings of the seller's last request contain a text.
func (s *shop) wantWarning(t *testing.T, text string, want bool) {
	t.Helper()
	if got := strings.Join(s.last.Warnings(), "\n"); strings.Contains(got, text) != want {
		t.Errorf("got the warnings %q, want that they contain %q: %v", got, text, want)
	}
}

// A change that breaks the runs of buyers names their offers.
func TestImpact_Memory(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.putFront(t, "")
	first := s.addCustomer(t, "tnt_c1", "agt_front")
	s.addCustomer(t, "tnt_c2", "agt_front")

	s.put(t, "agt_clerk", partnerMemory)
	s.wantWarning(t, "The offer of", false)

	const both = "agt_front to globex/tnt_c1, globex/tnt_c2: its runs can't use the tools that share the memory namespaces "
	s.put(t, "agt_clerk", `"tool_ids":["tool.kv.get","tool.manual"]`)
	s.wantWarning(t, both+"kv;", true)
	s.put(t, "tool.manual", searchOf("manual"))
	s.wantWarning(t, both+"kv, manual;", true)

	s.put(t, "agt_unrelated", kvTools)
	s.wantWarning(t, "The offer of", false)
	result(0, s.send(t, "POST", "/v1/agents/agt_clerk:plan", `{"agent":{%s}}`, kvTools))(t)
	s.wantWarning(t, "The offer of", false)

	s.offerAgain(t, first, "agt_front", true)
	s.wantWarning(t, "The offer of", false)
	s.put(t, "agt_clerk", kvTools)
	s.wantWarning(t, "globex/tnt_c1: its memory calls fail, because the grant lacks memory:write", true)
	s.wantWarning(t, "'agentos grants put BUYER --scopes memory:", true)

	// Whoever may only write agents doesn't learn the customers' names.
	key := result(s.IssueKey(t.Context(), tenant, client.KeyCreate{
		PrincipalID: "usr_dev", PrincipalType: "user", Roles: []string{"tenant_admin"}, Scopes: []string{"agents:write"},
	}))(t)
	s.Client = s.withKey(t, tenant, key.Secret).With(client.Call{Answer: s.last})
	s.put(t, "agt_clerk", kvTools)
	s.wantWarning(t, "agt_front to a buyer", true)
	s.wantWarning(t, "tnt_c", false)
}

// The put of an agent with more functions than OpenAI takes warns. Its plan doesn't, so that
// 'apply --strict' still succeeds.
func TestImpact_Functions(t *testing.T) {
	t.Parallel()
	s := newShop(t)

	var operations []string
	for i := range 64 {
		operations = append(operations, fmt.Sprintf(`{"name":"op%d","method":"GET","path":"/%d"}`, i, i))
	}
	for _, toolID := range []string{"tool.a", "tool.b"} {
		s.put(t, toolID, `"kind":"rest","config":{"url":"http://127.0.0.1","operations":[`+strings.Join(operations, ",")+`]}`)
	}

	s.put(t, "agt_wide", `"tool_ids":["tool.a","tool.b","tool.b.op1"]`)
	s.wantWarning(t, "functions", false)

	const tooMany = `"tool_ids":["tool.a","tool.b","tool.echo"]`
	s.put(t, "agt_wide", tooMany)
	s.wantWarning(t, "129 functions", true)

	result(0, s.send(t, "POST", "/v1/agents/agt_wide:plan", `{"agent":{%s}}`, tooMany))(t)
	s.wantWarning(t, "functions", false)
}

func TestImpact_Schema(t *testing.T) {
	t.Parallel()
	const outdated = "globex/tnt_c1: if the buyer has accepted the previous schema"
	s := newShop(t)
	s.put(t, "agt_form", `"input_schema":{"type":"object","required":["old"]}`)
	customer := s.addCustomer(t, "tnt_c1", "agt_form")

	s.put(t, "agt_form", `"input_schema":{"required":["old"],"type":"object"}`)
	s.wantWarning(t, outdated, false)
	s.put(t, "agt_form", `"input_schema":{"type":"object","required":["new"]}`)
	s.wantWarning(t, outdated, true)

	s.offerAgain(t, customer, "agt_form", false)
	customer.wantAnswer(t, "agt_form", `{"new":1}`, "new", true)

	result(0, s.send(t, "POST", "/v1/agents/agt_form:revert", `{"revert":{"revision":1}}`))(t)
	s.wantWarning(t, outdated, true)

	const worker = `"kind":"worker","config":{"queue":"forms"},`
	s.put(t, "tool.form", worker+`"input_schema":{"type":"object","required":["old"]}`)
	result(s.AddOffer(t.Context(), client.NewOffer{ToolID: "tool.form", CustomerID: "tnt_c1", Terms: &client.Terms{}}))(t)
	s.put(t, "tool.form", worker+`"input_schema":{"type":"object","required":["new"]}`)
	s.wantWarning(t, outdated, true)
}

// An offer warns of calls that would fail in runs for which the fee is due.
func TestImpact_SuppliersAndUsers(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "tool.named", `"kind":"agent","config":{"agent_id":"agt_named","organization":"initech"}`)
	s.put(t, "tool.routed", `"kind":"agent","config":{"agent_id":"agt_routed"}`)
	far := client.Route{
		Match: client.RouteMatch{AgentID: "agt_routed"}, Targets: []client.RouteTarget{{Organization: "initech"}},
	}
	result(s.PutRoute(t.Context(), "rte_far", far))(t)
	s.putFront(t, `"tool_ids":["tool.named","tool.routed","tool.kv.get"],"memory_owner":"user"`)

	customer := s.addCustomer(t, "tnt_c1", "agt_front")
	s.wantWarning(t, "its calls of agt_named, agt_routed go to another organisation", true)
	s.wantWarning(t, "fail in runs that name no user", true)

	result(s.PutRoute(t.Context(), "rte_far", far))(t)
	s.wantWarning(t, "go to another organisation", true)

	result(0, s.offer(t, customer, "agt_front", subcontracts))(t)
	s.wantWarning(t, "go to another organisation", false)
}

// Members who would share memory get a warning, whether their key or the memory comes first.
func TestImpact_Members(t *testing.T) {
	t.Parallel()
	const shared = "members can read each other's entries"
	s := newShop(t)
	s.putFront(t, partnerMemory)
	s.addCustomer(t, "tnt_c1", "agt_front")
	s.wantWarning(t, shared, false)

	s.addMember(t, "tnt_c1", "agt_front")
	s.wantWarning(t, "agt_front shares its memory between users", true)
	s.wantWarning(t, "agt_clerk", false) // it is the seller's secret

	s.put(t, "agt_clerk", kvTools+`,"memory_owner":"user"`)
	s.wantWarning(t, shared, false)
	for _, tenantID := range []string{"tnt_c1", tenant} {
		s.addMember(t, tenantID, "agt_front")
		s.wantWarning(t, shared, false)
	}

	s.put(t, "agt_clerk", partnerMemory)
	s.wantWarning(t, "globex/tnt_c1: the customer's "+shared, true)
	s.wantWarning(t, "agt_clerk shares its memory between users", true)
}

// A seller that shortens its retention period learns which customers keep their copies.
func TestImpact_TenantRetention(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "agt_sold", "")
	update := func(members string) {
		t.Helper()
		result(0, s.send(t, "PATCH", "/v1/admin/tenants/"+tenant, `{"tenant_update":{%s}}`, members))(t)
	}

	addKeeper := func(customerID string) {
		t.Helper()
		result(0, s.send(t, "POST", "/v1/federation/offers",
			`{"offer":{"agent_id":"agt_sold","customer_id":%q,"terms":{"per_run_usd":0},"follow_retention":false}}`, customerID))(t)
	}

	addKeeper("tnt_c1")
	update(`"run_retention_ms":86400000`)
	s.wantWarning(t, "agt_sold to globex/tnt_c1: the customer's tenant keeps inputs and answers", true)

	addKeeper("tnt_c2") // it begins with the seller's period
	update(`"run_retention_ms":86400000`)
	s.wantWarning(t, "tnt_c2", false)
	update(`"run_retention_ms":1000`)
	s.wantWarning(t, "globex/tnt_c1, globex/tnt_c2:", true)

	result(0, s.send(t, "POST", "/v1/federation/offers",
		`{"offer":{"agent_id":"agt_sold","customer_id":"tnt_c1","follow_retention":true}}`))(t)
	update(`"run_retention_ms":2000`)
	s.wantWarning(t, "agt_sold to globex/tnt_c2:", true)

	for _, members := range []string{`"name":"Shop"`, `"run_retention_ms":null`} {
		update(members)
		s.wantWarning(t, "--follow-retention", false)
	}
}

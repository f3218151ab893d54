package federation_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// hub is a buyer with several sellers. Each organisation has one node, and uses its own release's commands.
type hub struct {
	*harness.Cluster
	buyer   *harness.Tenant
	sellers []*hubSeller
}

// hubSeller is an organisation that sells to a hub.
type hubSeller struct {
	*harness.Cluster
	tenant *harness.Tenant
	hub    *hub
}

func newHub(t *testing.T, binary string) *hub {
	t.Helper()
	h := &hub{Cluster: harness.NewOrganization(t, binary, &starter, "hub")}
	h.AddNode(t, "stk_hub")
	h.buyer = harness.NewTenant(t, h.Admin(t, 0), nil)
	return h
}

// addSeller pairs a new organisation with the hub. It waits for the first poll, because `peers get` fails until then.
func (h *hub) addSeller(t *testing.T, binary, name string, args ...string) *hubSeller {
	t.Helper()
	s := &hubSeller{Cluster: harness.NewOrganization(t, binary, &starter, name), hub: h}
	s.AddNode(t, "stk_"+name, args...)
	invite(t, h.Admin(t, 0), s.Admin(t, 0))
	s.tenant = harness.NewTenant(t, s.Admin(t, 0), nil)
	h.sellers = append(h.sellers, s)

	h.awaitReport(t, s, "stk_"+name)
	return s
}

// outputAt runs a command line that must succeed, and returns its output with single spaces.
func outputAt(t *testing.T, at *harness.Cluster, key, line string) string {
	t.Helper()
	return strings.Join(strings.Fields(commandOf(t, at.Nodes[0].Binary, at, key, true, strings.Fields(line)...)), " ")
}

// command runs a command line as the buyer.
func (h *hub) command(t *testing.T, line string) string {
	t.Helper()
	return outputAt(t, h.Cluster, h.buyer.Key, line)
}

// awaitOutput repeats a command of the buyer until it prints want.
func (h *hub) awaitOutput(t *testing.T, line, want string) string {
	t.Helper()
	return eventuallySays(t, want, func() string { return h.command(t, line) })
}

// awaitReport waits until the hub has stored a seller's report that contains want.
func (h *hub) awaitReport(t *testing.T, s *hubSeller, want string) {
	t.Helper()
	eventuallySays(t, want, func() string {
		return string(h.buyer.Do(t, "GET", "/v1/federation/peers/"+s.Organization, nil).Body)
	})
}

// succeed makes a request that must have a status of 2xx.
func succeed(t *testing.T, c *harness.Client, method, path string, body any) harness.Answer {
	t.Helper()
	a := c.Do(t, method, path, body)
	if a.Status/100 != 2 {
		t.Fatalf("%s %s: got %d %s, want success", method, path, a.Status, a.Body)
	}
	return a
}

// The definitions of an agent that works, and of one that doesn't.
const workingAgent, brokenAgent = `"model_ref":"tier:fast"`, `"model_ref":"hidden/gone"`

// define puts an agent with the given JSON members.
func (s *hubSeller) define(t *testing.T, agentID, members string) {
	t.Helper()
	if !strings.Contains(members, "only_tool") {
		members += `,"instructions":"Answer."`
	}
	if !strings.Contains(members, `"status"`) { // an inactive agent would stay so
		members += `,"status":"active"`
	}
	succeed(t, s.tenant.Client, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{"name":"An agent",%s}}`, members))
}

// offer offers an agent to the hub's buyer, and returns the offer's id.
func (s *hubSeller) offer(t *testing.T, agentID string, price float64) string {
	t.Helper()
	return succeed(t, s.tenant.Root, "POST", "/v1/federation/offers", harness.JSON(
		`{"offer":{"tenant_id":%q,"agent_id":%q,"organization":"hub","partner_tenant_id":%q,"terms":{"per_run_usd":%v}}}`,
		s.tenant.ID, agentID, s.hub.buyer.ID, price)).Str("offer.offer_id")
}

// sell defines a working agent, and offers it.
func (s *hubSeller) sell(t *testing.T, agentID string, price float64) {
	t.Helper()
	s.define(t, agentID, workingAgent)
	s.offer(t, agentID, price)
}

// export replaces the hub's grants.
func (s *hubSeller) export(t *testing.T, grants ...exportedGrant) harness.Answer {
	t.Helper()
	return s.tenant.Root.PutOpenExports(t, 200, "hub", grants)
}

// grantFor returns a grant that discloses agents. Without names, it is for all agents.
func (s *hubSeller) grantFor(tenantID string, agentIDs ...string) exportedGrant {
	scopes := []string{"runs:create", "runs:read", "agents:read", "events:read", "tools:invoke", "models:invoke"}
	return exportedGrant{TenantID: tenantID, LocalTenantID: s.tenant.ID, Scopes: scopes, Agents: agentIDs}
}

// numbered returns the id of one of many agents.
func numbered(i int) string { return fmt.Sprintf("agt_n%04d", i) }

// defineMany adds the numbered agents from first up to, but not including, end.
func (s *hubSeller) defineMany(t *testing.T, first, end int) {
	t.Helper()
	for i := first; i < end; i++ {
		s.define(t, numbered(i), workingAgent+`,"tool_ids":["tool.echo"]`)
	}
}

func lacks(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(text, part) {
			t.Errorf("got %s\nwant no %q", text, part)
		}
	}
}

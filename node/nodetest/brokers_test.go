package nodetest_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// trader is a tenant of an organisation.
type trader struct {
	*client.Client
	organization, tenantID string
}

// traderAt returns a tenant, and lifts its limits on rates, which the tests would reach.
func traderAt(t *testing.T, c *nodetest.Cluster, organization, tenantID string) trader {
	t.Helper()
	liftRateLimits(t, c.Node(0).Client(), tenantID)
	return trader{c.Node(0).Client().With(client.Call{TenantID: tenantID}), organization, tenantID}
}

// send makes a request whose JSON body is given by a format.
func (tr trader) send(t *testing.T, method, path, format string, args ...any) error {
	body := json.RawMessage(fmt.Appendf(nil, format, args...))
	_, err := tr.Do(t.Context(), client.Request{Method: method, Path: path, Body: body})
	return err
}

// put stores an agent or a tool with these members.
func (tr trader) put(t *testing.T, objectID, members string) {
	t.Helper()
	noun := "agent"
	if strings.HasPrefix(objectID, "tool.") {
		noun = "tool"
	}
	result(0, tr.send(t, "PUT", "/v1/"+noun+"s/"+objectID, `{%q:{%s}}`, noun, members))(t)
}

// offer offers an agent with these members.
func (tr trader) offer(t *testing.T, to trader, agentID, members string) error {
	return tr.send(t, "POST", "/v1/federation/offers", `{"offer":{"agent_id":%q,"organization":%q,"partner_tenant_id":%q,%s}}`,
		agentID, to.organization, to.tenantID, members)
}

// sell offers an agent with these members, and has the buyer accept it.
func (tr trader) sell(t *testing.T, to trader, agentID, members string, use client.OfferUse) {
	t.Helper()
	result(0, tr.offer(t, to, agentID, members))(t)
	use.NoRedact = true
	result(to.UseOffer(t.Context(), tr.organization, agentID, use))(t)
}

// passOn buys an agent that the broker has too, and routes all of its runs to the supplier.
func (tr trader) passOn(t *testing.T, supplier trader, agentID, members string) {
	t.Helper()
	supplier.sell(t, tr, agentID, members, client.OfferUse{Also: true})
	routeID := "rte_" + supplier.organization + "_" + agentID
	route := result(tr.GetRoute(t.Context(), routeID))(t)
	route.Targets = route.Targets[1:]
	result(tr.PutRoute(t.Context(), routeID, *route))(t)
}

// run returns a run of the agent that has ended.
func (tr trader) run(t *testing.T, agentID string, req client.RunCreate) *client.Run {
	t.Helper()
	return awaitRun(t, tr.Client, (&market{buyer: tr.Client}).order(t, agentID, req), ended)
}

// ask returns the answer of a run.
func (tr trader) ask(t *testing.T, agentID, text string) string {
	t.Helper()
	r := tr.run(t, agentID, input(text))
	if r.Output == nil {
		t.Fatalf("%s of %s: got the error %+v, want an answer", text, agentID, r.Error)
	}
	return r.Output.Text
}

// wantAnswer checks whether the answer of a run contains a text.
func (tr trader) wantAnswer(t *testing.T, agentID, text, part string, want bool) {
	t.Helper()
	if got := tr.ask(t, agentID, text); strings.Contains(got, part) != want {
		t.Errorf("%s/%s sends %s to %s: got %q, want that it contains %q: %v",
			tr.organization, tr.tenantID, text, agentID, got, part, want)
	}
}

func (tr trader) remember(t *testing.T, namespace, text string) {
	t.Helper()
	result(tr.PutMemory(t.Context(), namespace, "note", fmt.Appendf(nil, "%q", text), nil))(t)
}

func searchOf(namespace string) string {
	return fmt.Sprintf(`"kind":"search","config":{"namespace":%q,"mode":"keyword"}`, namespace)
}

const (
	kvTools      = `"tool_ids":["tool.kv.get","tool.kv.put"]`
	getNote      = `/call tool.kv.get {"key":"note"}`
	subcontracts = `"terms":{"subcontracts":true}`
	shares       = `"share_memory":true`
)

func putNote(value string) string {
	return fmt.Sprintf(`/call tool.kv.put {"key":"note","value":%q}`, value)
}

// brokers is a chain in which two tenants of acme buy from globex. Its agents call those of initech,
// which passes the runs on to umbrella.
type brokers struct {
	buyers                  [2]trader
	first, second, supplier trader
}

func newBrokers(t *testing.T) *brokers {
	network := nodetest.NewNetwork(t)
	acme, globex, initech := network.NewOrg("acme", 1), network.NewOrg("globex", 1), network.NewOrg("initech", 1)
	umbrella := network.NewOrg("umbrella", 1, func(o *node.Options) { o.ToolNetworks = []string{"127.0.0.1"} })
	pair(t, acme.Node(0), globex.Node(0))
	pair(t, globex.Node(0), initech.Node(0))
	pair(t, initech.Node(0), umbrella.Node(0))
	result(acme.Node(0).Client().CreateTenant(t.Context(), client.TenantCreate{ID: "tnt_other"}))(t)
	// One principal acts for both tenants, so that nothing else tells their runs apart.
	service := client.KeyCreate{PrincipalID: "svc_shop", PrincipalType: "service", Roles: []string{"platform_admin"}}
	key := result(acme.Node(0).Client().IssueKey(t.Context(), tenant, service))(t)
	transport := &http.Transport{DialContext: acme.Node(0).Network().DialContext}
	t.Cleanup(transport.CloseIdleConnections)
	shop := result(client.New(client.Options{BaseURL: acme.Node(0).URL(), Key: key.Secret, HTTP: &http.Client{Transport: transport}}))(t)
	buyers := [2]trader{traderAt(t, acme, "acme", tenant), traderAt(t, acme, "acme", "tnt_other")}
	buyers[0].Client, buyers[1].Client = shop, shop.With(client.Call{TenantID: "tnt_other"})
	return &brokers{
		buyers: buyers,
		first:  traderAt(t, globex, "globex", tenant), second: traderAt(t, initech, "initech", tenant),
		supplier: traderAt(t, umbrella, "umbrella", tenant),
	}
}

// resell sells an agent of the supplier through the chain. The brokers' agents have no memory tools.
func (b *brokers) resell(t *testing.T, agentID, members string) {
	t.Helper()
	b.supplier.put(t, agentID, members)
	b.second.put(t, agentID, "")
	b.second.passOn(t, b.supplier, agentID, shares)
	b.second.sell(t, b.first, agentID, subcontracts, client.OfferUse{AsTool: "tool." + agentID})
	b.first.put(t, agentID+"_front", `"only_tool":"tool.`+agentID+`"`)
	for _, buyer := range b.buyers {
		b.first.sell(t, buyer, agentID+"_front", subcontracts, client.OfferUse{})
	}
}

// A supplier keeps the customers of brokers apart, and serves them from its memory.
//
// Requirements: A8, P5.
func TestBrokers(t *testing.T) {
	t.Parallel()
	b := newBrokers(t)
	b.supplier.put(t, "tool.manual", searchOf("manual"))
	b.supplier.remember(t, "manual", "press the red button")
	b.resell(t, "agt_vault", `"tool_ids":["tool.kv.get","tool.kv.put","tool.manual"],"memory_owner":"partner"`)
	b.resell(t, "agt_board", kvTools)

	t.Run("search", func(t *testing.T) {
		b.buyers[0].wantAnswer(t, "agt_vault_front", `/call tool.manual {"query":"button"}`, "red button", true)
	})
	t.Run("shared memory stays closed", func(t *testing.T) {
		b.second.ask(t, "agt_board", putNote("of the broker"))
		b.second.wantAnswer(t, "agt_board", getNote, "of the broker", true)
		b.buyers[0].wantAnswer(t, "agt_board_front", getNote, "of the broker", false)
	})
	t.Run("memory", func(t *testing.T) { b.keepMemoryApart(t) })
	t.Run("memory under grants with its scopes", func(t *testing.T) {
		b.first.put(t, "agt_notes", kvTools+`,"memory_owner":"partner"`)
		b.second.put(t, "agt_notes", kvTools+`,"memory_owner":"partner"`)
		result(0, b.second.offer(t, b.first, "agt_notes", subcontracts))(t)
		for _, buyer := range b.buyers {
			result(0, b.first.offer(t, buyer, "agt_notes", subcontracts))(t)
		}
		b.keepMemoryApart(t)
	})
	t.Run("bind", b.bindCallers)
}

// customers returns everybody who can run an agent of the supplier, with the agent's id there.
func (b *brokers) customers(agentID string) map[trader]string {
	return map[trader]string{b.buyers[0]: agentID + "_front", b.buyers[1]: agentID + "_front", b.first: agentID, b.second: agentID}
}

func (b *brokers) keepMemoryApart(t *testing.T) {
	note := func(tr trader) string { return fmt.Sprint(tr.organization, " ", tr.tenantID, " ", len(t.Name())) }
	for who, agentID := range b.customers("agt_vault") {
		who.ask(t, agentID, putNote(note(who)))
	}
	for who, agentID := range b.customers("agt_vault") {
		who.wantAnswer(t, agentID, getNote, note(who), true)
	}
}

func (b *brokers) bindCallers(t *testing.T) {
	type told struct {
		Input struct{ Origin, Principal, Partner string }
	}
	calls := make(chan told, 1)
	crm := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call told
		_ = json.NewDecoder(r.Body).Decode(&call)
		calls <- call
		_, _ = io.WriteString(w, `{"found":"yes"}`)
	}))
	defer crm.Close()
	b.supplier.put(t, "tool.crm", fmt.Sprintf(`"kind":"http","config":{"url":%q},
		"bind":{"origin":"origin","principal":"principal_id","partner":"partner"},
		"input_schema":{"properties":{"origin":{"type":"string"},"principal":{"type":"string"},"partner":{"type":"string"}}}`, crm.URL))
	b.supplier.put(t, "agt_vault", `"tool_ids":["tool.crm"]`)
	const partner = "initech.agentos.internal/" + tenant
	origins, principals := map[string]bool{}, map[string]bool{}
	for who, agentID := range b.customers("agt_vault") {
		if answer := who.ask(t, agentID, "/call tool.crm {}"); len(calls) == 0 {
			t.Fatalf("got %q, want a call of the tool", answer)
		}
		got := (<-calls).Input
		origins[got.Origin], principals[got.Principal] = true, true
		direct := who == b.second
		if got.Partner != partner || !strings.HasSuffix(got.Origin, partner) || (got.Origin == partner) != direct ||
			strings.Contains(got.Origin, "acme") || (strings.Count(got.Principal, "/") == 1) != direct {
			t.Errorf("%s/%s: got %+v, want the partner %s, and an opaque origin unless the run is its own",
				who.organization, who.tenantID, got, partner)
		}
	}
	if len(origins) != 4 || len(principals) != 4 {
		t.Errorf("got the origins %v and the principals %v, want 4 of each", origins, principals)
	}
}

func liftRateLimits(t *testing.T, operator *client.Client, tenantID string) {
	t.Helper()
	var u client.TenantUpdate
	u.Quotas.Runs.RunCreateQPS, u.Quotas.Runs.RunCreateBurst = client.Some(new(1000.0)), client.Some(new(int64(1000)))
	u.Quotas.Tools.ToolCallsPerMinute = client.Some[*int64](nil)
	u.Quotas.Models.MaxRequestsPerMinute = client.Some[*int64](nil)
	result(operator.UpdateTenant(t.Context(), tenantID, u))(t)
}

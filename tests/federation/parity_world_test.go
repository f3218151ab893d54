package federation_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// parityWorld lets one agent of globex be reached on every path.
type parityWorld struct {
	acme, globex, initech *harness.Cluster
	// seller is globex's tenant, and broker that of initech.
	seller, broker *harness.Tenant
	// The callers. local is the seller itself, and the last three are tenants of acme.
	local, customer, granted, offered, brokered *parityPath

	model   *vendors.Server
	toolURL string
	cast    parityCast
}

// parityPath is a tenant that calls the seller's agents.
type parityPath struct {
	*harness.Client
	name, tenantID string
}

// forwardedPaths returns all paths but the local one.
func (w *parityWorld) forwardedPaths() []*parityPath {
	return []*parityPath{w.granted, w.offered, w.customer, w.brokered}
}

// The models of a parityWorld.
const largeModel, smallModel = "fake/large", "fake/small"

func newParityWorld(t *testing.T, sellerNodes int) *parityWorld {
	w := &parityWorld{model: vendors.Start(t, "vllm")}
	w.model.Add(vendors.Model{ID: "large", Context: 1_000_000, Output: 8000})
	w.model.Add(vendors.Model{ID: "small", Context: 8000, Output: 2000})
	w.model.Play(w.cast.reply)

	tools := httptest.NewServer(http.HandlerFunc(w.cast.serveTool))
	t.Cleanup(tools.Close)
	w.toolURL = tools.URL

	start := func(name string, nodes int) *harness.Cluster {
		c := harness.NewOrganization(t, suite.Binary(t), &starter, name)
		for i := range nodes {
			c.AddNode(t, fmt.Sprintf("stk_%s_%d", name, i+1), "--tool-networks="+tools.Listener.Addr().String())
		}
		c.AwaitVoters(t, nodes)
		return c
	}
	w.acme = start("acme", 1)
	w.globex = start("globex", sellerNodes)
	w.initech = start("initech", 1)

	w.addTenants(t)
	w.pair(t)
	return w
}

func (w *parityWorld) addTenants(t *testing.T) {
	w.seller = harness.NewTenant(t, w.globex.Admin(t, 0), nil)
	w.broker = harness.NewTenant(t, w.initech.Admin(t, 0), nil)
	for _, tn := range []*harness.Tenant{w.seller, w.broker} {
		tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/fake",
			harness.JSON(`{"backend":{"kind":"vllm","url":%q,"key":%q},"tenants":[%q]}`, w.model.URL, w.model.Key, tn.ID))
	}

	buyer := func(name string) *parityPath {
		tn := harness.NewTenant(t, w.acme.Admin(t, 0), nil)
		return &parityPath{Client: tn.Client, name: name, tenantID: tn.ID}
	}
	w.local = &parityPath{Client: w.seller.Client, name: "local", tenantID: w.seller.ID}
	w.customer = &parityPath{name: "customer", tenantID: "tnt_customer"} // its first offer creates it
	w.granted = buyer("grant")
	w.offered = buyer("offer")
	w.brokered = buyer("broker")
}

func (w *parityWorld) pair(t *testing.T) {
	peeringID := invite(t, w.acme.Admin(t, 0), w.globex.Admin(t, 0))
	invite(t, w.acme.Admin(t, 0), w.initech.Admin(t, 0))
	invite(t, w.initech.Admin(t, 0), w.globex.Admin(t, 0))

	grant := exportedGrant{TenantID: w.granted.tenantID, LocalTenantID: w.seller.ID, Scopes: allScopes}
	w.seller.Root.PutOpenExports(t, 200, peeringID, []exportedGrant{grant})
}

// publish defines an agent at the seller, with these members as JSON, and opens every path to it. The
// routes send the client's tools, which a local agent gets too.
func (w *parityWorld) publish(t *testing.T, agentID, members string) {
	t.Helper()
	w.seller.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{%s}}`, members))

	w.granted.Want(t, 201, "PUT", "/v1/federation/routes/rte_"+agentID,
		harness.JSON(`{"route":{"match":{"agent_id":%q},"targets":[{"organization":"globex"}],"no_client_tools":false}}`, agentID))

	offerAt(t, w.globex, w.seller, agentID, "--to", "acme/"+w.offered.tenantID)
	commandAs(t, w.acme, w.offered.Key, true, "offers", "use", "globex/"+agentID, "--client-tools")

	offerAt(t, w.globex, w.seller, agentID, "--to", "initech/"+w.broker.ID)
	commandAs(t, w.initech, w.broker.Key, true, "offers", "use", "globex/"+agentID, "--client-tools")
	w.broker.Want(t, 201, "PUT", "/v1/agents/"+agentID, `{"agent":{"description":"Passes runs on."}}`)
	offerAt(t, w.initech, w.broker, agentID, "--to", "acme/"+w.brokered.tenantID, "--subcontracts")
	commandAs(t, w.acme, w.brokered.Key, true, "offers", "use", "initech/"+agentID, "--client-tools")

	w.sellToCustomer(t, agentID)
	for _, p := range w.forwardedPaths() {
		p.awaitRoute(t, agentID)
	}
}

func offerAt(t *testing.T, at *harness.Cluster, seller *harness.Tenant, agentID string, flags ...string) {
	t.Helper()
	args := append([]string{"offers", "put", agentID, "--tenant", seller.ID, "--per-run", "0.001"}, flags...)
	commandAs(t, at, at.AdminKey(t), true, args...)
}

func (w *parityWorld) sellToCustomer(t *testing.T, agentID string) {
	t.Helper()
	offered := w.seller.Root.Want(t, 201, "POST", "/v1/federation/offers", harness.JSON(
		`{"offer":{"tenant_id":%q,"agent_id":%q,"customer_id":%q,"terms":{"per_run_usd":0.001}}}`,
		w.seller.ID, agentID, w.customer.tenantID))
	if w.customer.Client != nil {
		return
	}

	w.customer.Client = w.seller.As(offered.Str("customer.secret"))
	w.seller.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+w.customer.tenantID,
		`{"tenant_update":{"quotas":{"runs":{"run_create_qps":null,"run_create_burst":null}}}}`)
}

func (p *parityPath) awaitRoute(t *testing.T, agentID string) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		last = p.Do(t, "GET", "/v1/models/agent/"+agentID, nil)
		return last.Status == 200
	}) {
		t.Fatalf("%s doesn't lead to %s: %s", p.name, agentID, last.Body)
	}
}

// putTool defines a tool whose results are those of the present script. members are further ones, as JSON.
func (w *parityWorld) putTool(t *testing.T, toolID, members string) {
	t.Helper()
	w.seller.Want(t, 201, "PUT", "/v1/tools/"+toolID, harness.JSON(`{"tool":{"kind":"http","config":{"url":%q},%s}}`, w.toolURL, members))
}

// publishDesk publishes an agent with the tools that generated conversations call. members are further ones.
func (w *parityWorld) publishDesk(t *testing.T, agentID, members string) {
	t.Helper()
	if w.seller.Do(t, "GET", "/v1/tools/tool.lookup", nil).Status == 404 {
		w.putTool(t, "tool.lookup", `"description":"Looks up."`)
		w.putTool(t, "tool.book", `"description":"Books.","approval":"always"`)
	}

	w.publish(t, agentID, `"instructions":"Help with orders.","tool_ids":["tool.lookup","tool.book","tool.ask"],`+
		`"run_defaults":{"max_parallel_calls":4,"max_wait_ms":600000},`+members)
}

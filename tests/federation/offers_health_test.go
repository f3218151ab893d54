package federation_test

import (
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestOfferHealth checks that a buyer sees which offers work wherever it sees the offers, and can compare
// the sellers of an agent.
//
// Requirements: P3, P11.
func TestOfferHealth(t *testing.T) {
	t.Parallel()
	h := newHub(t, suite.Binary(t))
	globex := h.addSeller(t, suite.Binary(t), "globex")
	initech := h.addSeller(t, suite.Binary(t), "initech")

	globex.sell(t, "agt_x", 0.02)
	globex.sell(t, "agt_y", 0.02)
	initech.sell(t, "agt_x", 0.01)
	h.awaitReport(t, globex, "agt_y")
	h.awaitReport(t, initech, "agt_x")

	t.Run("sellers of one agent", h.comparesSellers)
	t.Run("broken offer", h.marksBrokenOffer)
	t.Run("failing backend", h.marksFailingBackend)
	t.Run("customer", h.marksCustomersOffer)
	t.Run("seller that is down", h.marksSilentSeller)

	mentions(t, outputAt(t, h.Cluster, h.AdminKey(t), "cluster status"), "organisation hub")
}

func (h *hub) comparesSellers(t *testing.T) {
	got := h.command(t, "offers list --agent agt_x")
	mentions(t, got, "initech/agt_x agent available $0.01 per run An agent globex/agt_x agent available $0.02")
	lacks(t, got, "agt_y", "unknown")
	lacks(t, h.command(t, "offers list --agent globex/agt_x"), "initech")
	lacks(t, outputAt(t, h.sellers[0].Cluster, h.sellers[0].AdminKey(t), "offers list --own --agent agt_x"), "agt_y")

	const path = "/v1/federation/catalog?limit=1&agent_id="
	cursor := h.buyer.Want(t, 200, "GET", path+"agt_x", nil).Str("next_cursor")
	if second := h.buyer.Want(t, 200, "GET", path+"agt_x&cursor="+cursor, nil); second.Str("entries.0.organization") != "initech" {
		t.Errorf("got the second page %s, want initech's offer", second.Body)
	}
	h.buyer.Want(t, 400, "GET", path+"agt_y&cursor="+cursor, nil)
	h.buyer.Want(t, 400, "GET", path+"a/b", nil)

	other := harness.NewTenant(t, h.buyer.Root, nil)
	lacks(t, string(other.Want(t, 200, "GET", path+"agt_x", nil).Body), "globex")
	mentions(t, h.command(t, "peers get globex"), "model tiers none disclosed")
}

func (h *hub) marksBrokenOffer(t *testing.T) {
	globex := h.sellers[0]
	globex.define(t, "agt_x", brokenAgent)

	entry := h.buyer.Want(t, 200, "GET", "/v1/federation/catalog/globex/agt_x", nil)
	if entry.At("entry.unavailable") != true || entry.Str("entry.state") != "available" {
		t.Errorf("got %s, want unavailable: true, and the state available", entry.Body)
	}

	told := string(entry.Body)
	for _, c := range [][2]string{
		{"offers list", "globex/agt_x agent unavailable $0.02 per run An agent globex/agt_y agent available"},
		{"offers get globex/agt_x", "state unavailable health globex can't serve"},
		{"offers use globex/agt_x", "warning: The offer globex/agt_x is unavailable"},
		{"offers list", "globex/agt_x agent in_use, unavailable"},
	} {
		got := h.command(t, c[0])
		mentions(t, got, c[1])
		told += got
	}

	told += h.awaitOutput(t, "peers get globex", "globex/agt_x price $0.02 per run health unavailable")
	for _, line := range []string{"routes list", "routes get rte_globex_agt_x"} {
		mentions(t, h.command(t, line), "uses the offer globex/agt_x, which is unavailable")
	}
	lacks(t, told, "hidden", "gone")
	mentions(t, outputAt(t, globex.Cluster, globex.AdminKey(t), "offers list --own"), "yes, unavailable")

	globex.define(t, "agt_x", workingAgent)
	mentions(t, h.command(t, "offers list"), "globex/agt_x agent in_use $0.02")
}

// marksFailingBackend checks that lists show a backend's failure without a probe, and that a rejected call
// marks nothing. The seller's model is missing at first.
func (h *hub) marksFailingBackend(t *testing.T) {
	globex, backend := h.sellers[0], &shop{}
	server := httptest.NewServer(backend)
	t.Cleanup(server.Close)

	globex.define(t, "agt_x", `"model_ref":"hidden/m"`)
	mentions(t, h.command(t, "offers list"), "in_use, unavailable")
	succeed(t, globex.tenant.Root, "PUT", "/v1/admin/backends/hidden",
		harness.JSON(`{"backend":{"kind":"openai","url":%q},"tenants":[%q]}`, server.URL+"/v1", globex.tenant.ID))
	h.awaitOutput(t, "offers list", "globex/agt_x agent in_use $0.02")

	for _, c := range []struct {
		status int32
		want   string
	}{{400, "in_use $0.02"}, {401, "in_use, unavailable"}} {
		backend.modelStatus.Store(c.status)
		await(t, h.buyer.Client, h.buyer.Ask(t, "agt_x", "hello"), status("failed"))
		backend.modelStatus.Store(0) // a probe would succeed
		mentions(t, h.command(t, "offers list"), "globex/agt_x agent "+c.want)
	}

	h.awaitOutput(t, "offers get globex/agt_x", "state in_use accepted")
	mentions(t, h.command(t, "offers list"), "globex/agt_x agent in_use $0.02")
}

func (h *hub) marksCustomersOffer(t *testing.T) {
	globex := h.sellers[0]
	globex.define(t, globex.tenant.Agent, workingAgent)
	customer := globex.tenant.Customer(t, "tnt_customer")
	name := "globex/" + customer.Agent
	mentions(t, outputAt(t, globex.Cluster, customer.Key, "offers list"), name+" agent in_use $0.25")

	globex.define(t, customer.Agent, brokenAgent)
	for _, verb := range []string{"list", "get " + name, "use " + name} {
		got := outputAt(t, globex.Cluster, customer.Key, "offers "+verb)
		mentions(t, got, "unavailable")
		lacks(t, got, "hidden")
	}

	admin := &harness.Tenant{Client: globex.tenant.Root, ID: customer.ID, Root: globex.tenant.Root}
	routes := admin.Issue(t, "usr_admin", []string{"tenant_admin"}, nil).Want(t, 200, "GET", "/v1/federation/routes", nil)
	mentions(t, string(routes.Body), name+", which is unavailable")
}

func (h *hub) marksSilentSeller(t *testing.T) {
	initech := h.sellers[1].Nodes[0]
	h.command(t, "offers use initech/agt_x --also")

	initech.Signal(t, syscall.SIGSTOP)
	lacks(t, h.command(t, "peers get globex"), "deadline", "retrying", "initech")
	initech.Kill(t)

	got := h.command(t, "offers list --agent agt_x")
	mentions(t, got, "in_use, unreachable $0.01 per run")
	if strings.Index(got, "initech/") < strings.Index(got, "globex/") {
		t.Errorf("got %s, want the healthy seller first", got)
	}

	h.awaitOutput(t, "routes list", "(unreachable). initech is not responding.")
	mentions(t, h.command(t, "peers get initech"), "health unreachable")

	h.command(t, "routes delete rte_globex_agt_x")
	mentions(t, h.command(t, "offers list"), "initech/agt_x - unreachable $0.01 per run")
}

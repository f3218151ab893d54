package clients_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// shop is a tool that pays refunds. GET /ORDER answers how often that order was paid.
type shop struct {
	mu   sync.Mutex
	paid map[string]int
	// released is closed by a PUT. Until then, a payment with "hold" is counted but not answered.
	released chan struct{}
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodGet:
		s.mu.Lock()
		defer s.mu.Unlock()
		fmt.Fprint(w, s.paid[r.URL.Path])
	case http.MethodPut:
		close(s.released)
	default:
		s.pay(w, r)
	}
}

func (s *shop) pay(w http.ResponseWriter, r *http.Request) {
	var call struct {
		Input struct {
			Order int
			Hold  bool
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	s.mu.Lock()
	s.paid[fmt.Sprint("/", call.Input.Order)]++
	s.mu.Unlock()

	if call.Input.Hold {
		select {
		case <-s.released:
		case <-r.Context().Done():
		}
	}

	fmt.Fprintf(w, `{"receipt":"R-%d"}`, call.Input.Order)
}

// putDesk gives a tenant an agent that pays with tool.pay at once, and with tool.refund after an approval.
func putDesk(t *testing.T, in *harness.Tenant, agentID, shopURL string) {
	t.Helper()
	in.Want(t, 201, "PUT", "/v1/tools/tool.pay", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, shopURL))
	in.Want(t, 201, "PUT", "/v1/tools/tool.refund",
		harness.JSON(`{"tool":{"kind":"http","approval":"always","config":{"url":%q}}}`, shopURL))
	in.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(
		`{"agent":{"name":"Desk","instructions":"Help.","model_ref":%q,"tool_ids":["tool.pay","tool.refund","tool.ask"]}}`, echo))
}

// command runs the command line with a client's URL and key.
func command(t *testing.T, as *harness.Client, args ...string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte(as.Key), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"AGENTOS_API_URL=" + as.Base, "AGENTOS_KEY_FILE=key"}
	if out := harness.Command(t, time.Minute, dir, env, append([]string{suite.Binary(t)}, args...)...); out.Code != 0 {
		t.Fatalf("agentos %v: %+v", args, out)
	}
}

// letApprove adds calls:approve to the grant for a partner's tenant.
func letApprove(t *testing.T, host *harness.Client, tenantID string) {
	t.Helper()
	var list struct {
		Peerings []struct {
			ID      string `json:"peering_id"`
			Exports []map[string]json.RawMessage
		}
	}
	if err := json.Unmarshal(host.Want(t, 200, "GET", "/v1/federation/peerings", nil).Body, &list); err != nil {
		t.Fatal(err)
	}
	p := list.Peerings[0]
	for _, grant := range p.Exports {
		if string(grant["tenant_id"]) == fmt.Sprintf("%q", tenantID) {
			grant["scopes"] = slices.Concat([]byte(`["calls:approve",`), grant["scopes"][1:])
		}
	}
	exports, err := json.Marshal(p.Exports)
	if err != nil {
		t.Fatal(err)
	}
	host.Want(t, 200, "PUT", "/v1/federation/peerings/"+p.ID+"/exports", harness.JSON(`{"exports":%s}`, exports))
}

// TestAgentsAsModels runs agents.test.mjs: the official client, with only a URL and a key, talks to an
// agent of its own organisation, and to an agent and a model that a partner offers.
//
// Requirements: B1.
func TestAgentsAsModels(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	payments := httptest.NewServer(&shop{paid: map[string]int{}, released: make(chan struct{})})
	defer payments.Close()
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{}
	d.Up(t)
	acme, globex := d.Org(t, "acme"), d.Org(t, "globex")
	host := harness.NewClient(globex.Nodes[0].APIURL, globex.Key(t, "", "platform_admin"))
	seller, buyer := harness.NewTenant(t, host, nil), harness.NewTenant(t, d.Admin(t), nil)
	putDesk(t, buyer, "agt_desk", payments.URL)
	putDesk(t, seller, "agt_partner", payments.URL)

	add := []string{"offers", "put", "--tenant", seller.ID, "--to", "acme/" + buyer.ID}
	command(t, host, slices.Concat(add, []string{"agt_partner"})...)
	command(t, host, slices.Concat(add, []string{"agt_model", "--model", echo})...)
	letApprove(t, host, buyer.ID)
	command(t, buyer.Client, "offers", "use", "globex/agt_partner", "--client-tools")
	command(t, buyer.Client, "offers", "use", "globex/agt_model", "--client-tools")

	node(t, "openai", "agents.test.mjs",
		"AGENTOS_URL="+acme.Nodes[0].APIURL, "AGENTOS_OTHER_URL="+acme.Nodes[1].APIURL, "SHOP_URL="+payments.URL,
		"AGENTOS_KEY="+buyer.Issue(t, "usr_ann", []string{"tenant_user"}, nil).Key,
		"AGENTOS_SHARED_KEY="+buyer.Issue(t, "svc_page", []string{"tenant_service"}, nil).Key,
		"AGENTOS_MODELS_KEY="+buyer.Issue(t, "svc_models", []string{"tenant_service"}, []string{"models:invoke", "models:list"}).Key,
		"AGENTOS_STRANGER_KEY="+harness.NewTenant(t, d.Admin(t), nil).Key)
}

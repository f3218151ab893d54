package node_test

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/ports"
)

// production is an organisation whose node serves the admin API on a separate listener.
type production struct {
	*organisation
	adminURL, platformKey string
}

// bothListeners sends each request to the listener that serves it.
type bothListeners struct {
	next      http.RoundTripper
	adminHost string
}

func (b bothListeners) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasPrefix(r.URL.Path, "/v1/admin/") {
		r = r.Clone(r.Context())
		r.URL.Host = b.adminHost
	}
	return b.next.RoundTrip(r)
}

// newProduction starts a production node with the certificate of package httptest.
func newProduction(t *testing.T, name string) *production {
	t.Helper()
	o := &organisation{T: t}
	dir := t.TempDir()

	write := func(file string, content []byte) string {
		o.must(os.WriteFile(filepath.Join(dir, file), content, 0o600))
		return filepath.Join(dir, file)
	}
	newKey := func(file string) string {
		key := make([]byte, 32)
		rand.Read(key)
		return write(file, base64.StdEncoding.AppendEncode(nil, key))
	}

	server := httptest.NewTLSServer(http.NotFoundHandler())
	tlsKey, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	o.must(err)

	port, err := ports.Free(5)
	o.must(err)
	address := func(offset int) string { return fmt.Sprint("127.0.0.1:", port+offset) }

	n, err := node.New(node.Options{
		Mode: node.Prod, Organization: name, StackID: "stk_" + name, DataDir: filepath.Join(dir, "data"), Init: true,
		Logger: zaptest.NewLogger(t, zaptest.Level(zap.ErrorLevel)),
		Timing: "fast", SessionTTL: time.Minute, DrainTimeout: time.Second,
		BuiltinBackend: "on", ToolNetworks: []string{"127.0.0.1/32"},
		APIListen: address(0), FederationListen: address(1), ClusterListen: address(2), GossipListen: address(3),
		AdminListen: address(4), GossipKeyFile: newKey("gossip.key"), SealKeyFile: newKey("seal.key"),
		APITLSCertFile: write("api.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})),
		APITLSKeyFile:  write("api.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: tlsKey})),
	})
	o.must(err)
	o.must(n.Start(t.Context()))
	t.Cleanup(func() {
		server.Close() // also closes the client's connections to the node
		o.must(n.Stop(context.Background()))
	})

	key, err := os.ReadFile(filepath.Join(dir, "data", node.PlatformKeyName))
	o.must(err)

	transport := server.Client().Transport.(*http.Transport)
	transport.MaxIdleConnsPerHost = 16

	p := &production{o, "https://" + address(4), strings.TrimSpace(string(key))}
	o.endpoint = client.Options{BaseURL: "https://" + address(0), HTTP: &http.Client{Transport: bothListeners{transport, address(4)}}}
	o.admin = o.connect(p.platformKey)
	return p
}

// issue returns a new key of the busy tenant.
func (o *organisation) issue(role string, scopes ...string) string {
	o.Helper()
	create := client.KeyCreate{PrincipalID: "usr_" + role, PrincipalType: "user", Roles: []string{role}, Scopes: scopes}
	if role == "tenant_member" {
		create.AgentIDs = []string{"agt_a"}
	}

	key, err := o.admin.IssueKey(o.Context(), busyTenant, create)
	o.must(err)
	return key.Secret
}

// runAs completes a run in a conversation with another key than the tenant administrator's.
func (o *organisation) runAs(key, conversation string) {
	o.Helper()
	administrator := o.tenant
	o.tenant = o.connect(key)
	o.run("agt_a", `{`+text("hello")+`,"conversation":{"id":"`+conversation+`"}}`, "completed", "status")
	o.tenant = administrator
}

// sell sells a run to globex, offers an agent to a customer, and returns the customer's key.
func (o *organisation) sell(globex *organisation) string {
	o.Helper()
	o.do("PUT", "/v1/agents/agt_sold", `{"agent":{"model_ref":"builtin/echo-1"}}`)
	offer := client.NewOffer{TenantID: busyTenant, AgentID: "agt_sold", Organization: "globex", Terms: &client.Terms{PerRunUSD: 0.01}}
	_, err := o.admin.AddOffer(o.Context(), offer)
	o.must(err)

	globex.do("POST", "/v1/federation/catalog/acme/agt_sold:use", `{"use":{}}`)
	globex.run("agt_sold", `{`+text("hello")+`}`, "completed", "status")

	offer.AgentID = "agt_a"
	offer.Organization = ""
	offer.CustomerID = "tnt_smith"
	_, access, err := o.admin.AddCustomerOffer(o.Context(), offer)
	o.must(err)
	return access.Secret
}

// leaveDanglingNames deletes objects that a run, a route, the trends and the audit log still name.
func (o *organisation) leaveDanglingNames(seller *organisation) {
	o.Helper()
	o.do("PUT", "/v1/agents/agt_gone", `{"agent":{"model_ref":"builtin/echo-1"}}`)
	o.run("agt_gone", `{`+text("/error policy_blocked")+`}`, "failed", "status")
	o.must(o.tenant.DeleteAgent(o.Context(), "agt_gone"))

	// An offer can't be withdrawn while the buyer has a grant for all agents.
	peering, err := seller.admin.GetPeering(o.Context(), "acme")
	o.must(err)
	peering.Exports[0].Agents = []string{"agt_far"}
	for offer, err := range seller.admin.Offers().All(o.Context()) {
		o.must(err)
		peering.Exports[0].Agents = append(peering.Exports[0].Agents, offer.AgentID)
	}
	_, err = seller.admin.PutExports(o.Context(), peering.ID, peering.Exports)
	o.must(err)

	seller.do("PUT", "/v1/agents/agt_withdrawn", `{"agent":{"model_ref":"builtin/echo-1"}}`)
	offer, err := seller.admin.AddOffer(o.Context(), client.NewOffer{
		TenantID: busyTenant, AgentID: "agt_withdrawn", Organization: "acme",
	})
	o.must(err)
	o.do("POST", "/v1/federation/catalog/globex/agt_withdrawn:use", `{"use":{}}`)
	o.must(seller.admin.RemoveOffer(o.Context(), offer.ID))

	// Accepting another offer refreshes what this node knows of the seller.
	o.do("POST", "/v1/federation/catalog/globex/"+peering.Exports[0].Agents[1]+":use", `{"use":{}}`)

	o.until(func() string {
		if strings.Contains(fmt.Sprint(o.do("GET", "/v1/agents", "")), "agt_withdrawn") {
			return "the withdrawn agent is still listed"
		}
		if !strings.Contains(fmt.Sprint(o.do("GET", "/v1/run-trends", "")), "agt_gone") {
			return "the trends lack the last run"
		}
		return ""
	})

	if _, err := o.tenant.GetRun(o.Context(), "run_unknown"); err == nil {
		o.Fatal("got a run that was never created, want a refusal in the audit log")
	}
}

// runBriefly starts a run that is deleted a second after it ends. Other records, such as a webhook's
// delivery, still name the run then.
func (o *organisation) runBriefly() (runID string) {
	o.Helper()
	o.do("PUT", "/v1/agents/agt_brief", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.child"],"run_retention_ms":1000}}`)
	o.do("PUT", "/v1/schedules/sch_brief", `{"schedule":{"cron":"0 7 1 1 *",
		"run_request":{"agent_id":"agt_brief",`+text(`/call tool.child {"text":"hello"}`)+`}}}`)

	run, err := o.tenant.TriggerSchedule(o.Context(), "sch_brief")
	o.must(err)
	return run.ID
}

func (o *organisation) awaitDeletion(runID string) {
	o.Helper()
	o.until(func() string {
		if strings.Contains(fmt.Sprint(o.do("GET", "/v1/runs?agent_id=agt_brief", "")), runID) {
			return "the expired run is still listed"
		}
		return ""
	})
}

// deleteAttachedFile deletes a file that a run and its conversation still name.
func (o *organisation) deleteAttachedFile() {
	o.Helper()
	file, err := o.tenant.CreateFile(o.Context(), "old-prices.txt", []byte("lamp 11"))
	o.must(err)

	o.run("agt_a", `{"conversation":{"id":"prices"},"input":{"type":"messages","messages":[{"role":"user","content":[
		{"type":"file","file_id":"`+file.ID+`"},{"type":"text","text":"hello"}]}]}}`, "completed", "status")
	o.must(o.tenant.DeleteFile(o.Context(), file.ID))
}

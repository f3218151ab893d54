package api_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/tenancy"
)

// ours is the peering that says what globex may do at acme.
func ours() registry.Peering {
	return registry.Peering{
		ID: "prg_1", Organization: "globex", TrustDomain: "globex.test", ClusterID: "clu_globex", State: registry.PeeringActive,
		Exports: []registry.Grant{
			{TenantID: "tnt_g", LocalTenantID: "tnt_a", Scopes: []tenancy.Scope{tenancy.RunsRead, tenancy.RunsForward, tenancy.TenantsAdmin}, MaxDataClassification: "internal"},
			{TenantID: "tnt_gone", LocalTenantID: "tnt_gone", Scopes: []tenancy.Scope{tenancy.RunsRead, tenancy.RunsForward}},
		},
	}
}

// federated is acme's federation listener, called by globex's node.
type federated struct {
	*world
	mu           sync.Mutex
	peering      registry.Peering
	disconnected error
	free         int
	creds        *trust.Credentials
	logs         *observer.ObservedLogs
}

func newFederated(t *testing.T) *federated {
	t.Helper()
	a := &federated{peering: ours(), free: 3, creds: trusttest.New(t, "globex.test").Node("stk_g")}
	a.world = newWorld(t, func(o *api.Options) {
		core, logs := observer.New(zap.InfoLevel)
		o.Logger, a.logs = zap.New(core), logs
		o.About.ClusterID, o.About.TrustDomain = "clu_acme", "acme.test"
		o.Federation = &api.Federation{
			Active: func(_ context.Context, domain string) (registry.Peering, error) {
				a.mu.Lock()
				defer a.mu.Unlock()
				if domain != a.peering.TrustDomain || a.peering.State != registry.PeeringActive {
					return registry.Peering{}, fault.New(fault.Forbidden, "There is no peering with %s.", domain)
				}
				return a.peering, nil
			},
			Members:   func() []string { return []string{"b:8421", "a:8421"} },
			Load:      func() (bool, int) { a.mu.Lock(); defer a.mu.Unlock(); return true, a.free },
			Connected: func() error { a.mu.Lock(); defer a.mu.Unlock(); return a.disconnected },
		}
	})
	return a
}

// ask calls the federation listener with a certificate, which may be nil, and a token.
func (a *federated) ask(leaf *x509.Certificate, method, path, token string, header ...string) *answer {
	a.t.Helper()
	r := httptest.NewRequest(method, path, nil)
	r.TLS = &tls.ConnectionState{}
	if leaf != nil {
		r.TLS.PeerCertificates = []*x509.Certificate{leaf}
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	rec := httptest.NewRecorder()
	a.server.FederationHandler().ServeHTTP(rec, r)
	return a.check(request{method: method, path: path}, rec.Result())
}

// token signs a token for globex's principal usr_g, with the claims as modified by change.
func (a *federated) token(change func(*trust.ForwardClaims)) string {
	a.t.Helper()
	signer, err := a.creds.ForwardSigner()
	a.must(err)
	c := trust.ForwardClaims{
		Subject: "usr_g", Audience: "clu_acme", TenantID: "tnt_a", Scopes: []tenancy.Scope{tenancy.RunsRead, tenancy.AgentsRead, tenancy.TenantsAdmin}, ID: "jti_1", Hops: 2,
	}
	if change != nil {
		change(&c)
	}
	text, _, err := signer.Sign(c, "clu_globex", time.Now())
	a.must(err)
	return text
}

// TestFederation_rights: acting for a tenant requires a token for this cluster, a grant in that tenant, and a scope that both
// contain.
//
// Requirements: P6.
func TestFederation_rights(t *testing.T) {
	a := newFederated(t)
	const path = "/v1/federation/runs/run_none"
	stranger := trusttest.New(t, "initech.test").Node("stk_i").Leaf()
	restricted := func(c *trust.ForwardClaims) { c.PolicyContext.DataClassification = "restricted" }
	for name, c := range map[string]struct {
		leaf   *x509.Certificate
		token  string
		status int
		code   string
	}{
		"all of it":                 {a.creds.Leaf(), a.token(nil), 404, "not_found"}, // allowed to look, but there is no such run
		"no certificate":            {nil, a.token(nil), 401, "unauthorized"},
		"a domain without peering":  {stranger, a.token(nil), 403, "forbidden"},
		"no token":                  {a.creds.Leaf(), "", 401, "unauthorized"},
		"an API key for a token":    {a.creds.Leaf(), "aos_x", 401, "unauthorized"},
		"for another cluster":       {a.creds.Leaf(), a.token(func(c *trust.ForwardClaims) { c.Audience = "clu_other" }), 401, "unauthorized"},
		"a tenant without a grant":  {a.creds.Leaf(), a.token(func(c *trust.ForwardClaims) { c.TenantID = "tnt_b" }), 403, "forbidden"},
		"a tenant that isn't there": {a.creds.Leaf(), a.token(func(c *trust.ForwardClaims) { c.TenantID = "tnt_gone" }), 403, "forbidden"},
		"a scope not in the token":  {a.creds.Leaf(), a.token(func(c *trust.ForwardClaims) { c.Scopes = []tenancy.Scope{tenancy.RunsForward} }), 403, "forbidden"},
		"reading a higher class":    {a.creds.Leaf(), a.token(restricted), 404, "not_found"},
		"a loop": {a.creds.Leaf(), a.token(func(c *trust.ForwardClaims) {
			c.Actors = []trust.ForwardActor{{Node: "spiffe://acme.test/node/stk_a", ClusterID: "clu_acme"}}
		}), 508, "loop_detected"},
	} {
		t.Run(name, func(t *testing.T) {
			got := a.ask(c.leaf, "GET", path, c.token)
			if got.StatusCode != c.status || got.code() != c.code {
				t.Errorf("%d %s", got.StatusCode, got.raw)
			}
		})
	}
	t.Run("sending too high a class", func(t *testing.T) {
		got := a.ask(a.creds.Leaf(), "POST", path+"/calls/call_1:resolve", a.token(restricted))
		if got.StatusCode != 403 || !strings.Contains(string(got.raw), "data_classification") {
			t.Errorf("%d %s", got.StatusCode, got.raw)
		}
	})
	t.Run("another certificate's token", func(t *testing.T) {
		other := trusttest.New(t, "globex.test").Node("stk_other").Leaf()
		if got := a.ask(other, "GET", path, a.token(nil)); got.StatusCode != 401 {
			t.Errorf("%d %s", got.StatusCode, got.raw)
		}
	})
	t.Run("without contact to its cluster", func(t *testing.T) {
		a.mu.Lock()
		a.disconnected = fault.New(fault.Unavailable, "The cluster is out of reach.").With("service", "quorum")
		a.mu.Unlock()
		if got := a.ask(a.creds.Leaf(), "GET", path, a.token(nil)); got.StatusCode != 503 || strings.Contains(string(got.raw), "not_taken") {
			t.Errorf("%d %s", got.StatusCode, got.raw)
		}
		// a run forwarded now has certainly not been accepted, and its origin may try the next target
		if got := a.ask(a.creds.Leaf(), "POST", "/v1/federation/runs:forward", a.token(nil)); got.StatusCode != 503 || !strings.Contains(string(got.raw), `"not_taken":true`) {
			t.Errorf("%d %s", got.StatusCode, got.raw)
		}
	})
	for _, outcome := range []string{"forbidden", "loop_detected"} {
		if !slices.ContainsFunc(a.refused, func(r tenancy.AuditRecord) bool { return r.Peer == "globex.test" && r.Outcome == outcome }) {
			t.Errorf("no %s is in the audit: %+v", outcome, a.refused)
		}
	}
}

// TestFederation_untold: the reason why a forward token is rejected is in the receiver's audit and log, and in no response.
// Before, the audit and the log only said that something was wrong.
//
// Requirements: P6.
func TestFederation_untold(t *testing.T) {
	a := newFederated(t)
	for reason, token := range map[string]string{
		`aud claim "clu_other"`:        a.token(func(c *trust.ForwardClaims) { c.Audience = "clu_other" }),
		"must have a hop count":        a.token(func(c *trust.ForwardClaims) { c.Hops = 9 }),
		"failed to parse token header": strings.Repeat("a", 20) + ".b.c",
	} {
		got := a.ask(a.creds.Leaf(), "GET", "/v1/federation/runs/run_none", token)
		if form := !strings.HasPrefix(reason, "aud"); got.StatusCode != 401 || strings.Contains(string(got.raw), "invalid: ") != form {
			t.Errorf("got %d %s, want 401 with the cause only for a mistake of form", got.StatusCode, got.raw)
		}
		last := a.refused[len(a.refused)-1]
		told, _ := last.Details["reason"].(string)
		if last.Peer != "globex.test" || !strings.Contains(told, reason) || strings.Contains(told, token) {
			t.Errorf("%s: in the audit is %+v", reason, last)
		}
		if n := a.logs.FilterMessage("peer request rejected").FilterField(zap.String("reason", told)).Len(); n != 1 {
			t.Errorf("%s: %d lines are in the log", reason, n)
		}
	}
}

// TestFederation_stranger: without a certificate, a client gets no information except from the health check.
//
// Requirements: P6.
func TestFederation_stranger(t *testing.T) {
	a := newFederated(t)
	if got := a.ask(nil, "GET", "/v1/federation/health", ""); got.StatusCode != 200 {
		t.Errorf("health: %s", got.raw)
	}
	for _, path := range []string{"/v1/peer/info", "/v1/federation/runs/run_a", "/v1/runs", "/healthz", "/nothing", "/v1/admin/tenants", "/v1/federation/peerings"} {
		if got := a.ask(nil, "GET", path, ""); got.StatusCode != 401 {
			t.Errorf("%s: %d %s", path, got.StatusCode, got.raw)
		}
	}
	for _, path := range []string{"/v1/runs", "/v1/admin/tenants", "/v1/chat/completions", "/healthz"} {
		if got := a.ask(a.creds.Leaf(), "GET", path, a.token(nil)); got.StatusCode != 404 {
			t.Errorf("a peer at %s: %d %s", path, got.StatusCode, got.raw)
		}
	}
}

// TestFederation_capabilities: a peer sees what its own grants allow, receives it again only after a change, and is told with
// every response how busy the node is.
//
// Requirements: P9.
func TestFederation_capabilities(t *testing.T) {
	a := newFederated(t)
	const path = "/v1/peer/capabilities"
	got := a.ask(a.creds.Leaf(), "GET", path, "")
	caps, _ := got.body["capabilities"].(map[string]any)
	agents, _ := caps["agents"].([]any)
	grants, _ := caps["grants"].([]any)
	members, _ := caps["members"].([]any)
	if got.StatusCode != 200 || len(agents) != 1 || len(grants) != 2 || len(members) != 2 || members[0] != "a:8421" {
		t.Fatalf("%d %s", got.StatusCode, got.raw)
	}
	tag := got.Header.Get("ETag")
	if caps["digest"] != strings.Trim(tag, `"`) || got.Header.Get("X-AgentOS-Free-Slots") != "3" || got.Header.Get("X-AgentOS-Ready") != "true" {
		t.Errorf("digest %v, headers %v", caps["digest"], got.Header)
	}
	a.mu.Lock()
	a.free = 0
	a.mu.Unlock()
	same := a.ask(a.creds.Leaf(), "GET", path, "", "If-None-Match", tag)
	if same.StatusCode != 304 || len(same.raw) != 0 || same.Header.Get("X-AgentOS-Free-Slots") != "0" {
		t.Errorf("%d %s %v", same.StatusCode, same.raw, same.Header)
	}
	a.mu.Lock()
	a.peering.Exports = slices.Clone(a.peering.Exports)
	a.peering.Exports[0].Agents = []string{}
	a.mu.Unlock()
	less := a.ask(a.creds.Leaf(), "GET", path, "", "If-None-Match", tag)
	caps, _ = less.body["capabilities"].(map[string]any)
	if none, told := caps["agents"].([]any); less.StatusCode != 200 || !told || len(none) > 0 || less.Header.Get("ETag") == tag {
		t.Errorf("agents that no grant allows: %d %s", less.StatusCode, less.raw)
	}
	info := a.ask(a.creds.Leaf(), "GET", "/v1/federation/peer", "")
	who, _ := info.body["peer"].(map[string]any)
	if who["cluster_id"] != "clu_acme" || info.Header.Get("ETag") == "" {
		t.Errorf("%s", info.raw)
	}
	if again := a.ask(a.creds.Leaf(), "GET", "/v1/peer/info", "", "If-None-Match", info.Header.Get("ETag")); again.StatusCode != 304 {
		t.Errorf("%d", again.StatusCode)
	}
	a.mu.Lock()
	a.peering.State = registry.PeeringSuspended
	a.mu.Unlock()
	if got := a.ask(a.creds.Leaf(), "GET", path, ""); got.StatusCode != 403 {
		t.Errorf("suspended: %d %s", got.StatusCode, got.raw)
	}
}

// TestPeers_tenants: a tenant doesn't see what a peer grants other tenants, nor what those may run there.
//
// Requirements: P3, T2.
func TestPeers_tenants(t *testing.T) {
	w := newWorld(t, nil)
	user, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	mine, _ := w.key("tnt_b", tenancy.RoleTenantUser)
	if a := w.want(200, request{method: "GET", path: "/v1/federation/peers/stk_a", key: user}); strings.Contains(string(a.raw), "agt_theirs") || strings.Contains(string(a.raw), "tnt_x") {
		t.Errorf("%s", a.raw)
	}
	if a := w.want(200, request{method: "GET", path: "/v1/federation/peers", key: mine}); !strings.Contains(string(a.raw), "agt_theirs") || !strings.Contains(string(a.raw), "tnt_x") || strings.Contains(string(a.raw), "agt_secret") {
		t.Errorf("%s", a.raw)
	}
	w.refuse(404, "not_found", request{method: "GET", path: "/v1/federation/peers/stk_none", key: user})
}

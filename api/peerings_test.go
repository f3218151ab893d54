package api_test

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tests/ports"
)

// openFederation serves w's federation listener over TLS on loopback, with the certificate of creds.
func (w *world) openFederation(creds *trust.Credentials) {
	w.t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	w.federation = ln.Addr().String()
	srv := api.HTTP(w.server.FederationHandler(), nil)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = srv.Serve(tls.NewListener(ln, creds.JoinServer()))
	}()
	w.t.Cleanup(func() { _ = srv.Close(); <-done })
}

// two returns clusters of two organisations that can reach each other, with a platform admin's key for each.
func two(t *testing.T) (acme, globex *world, acmeKey, globexKey string) {
	t.Helper()
	acme, globex = newWorld(t, nil), newWorldOf(t, "globex", nil)
	for _, w := range []*world{acme, globex} {
		w.openFederation(w.org.Node("stk_1"))
	}
	acmeKey, _ = acme.key("tnt_a", tenancy.RolePlatformAdmin)
	globexKey, _ = globex.key("tnt_a", tenancy.RolePlatformAdmin)
	return acme, globex, acmeKey, globexKey
}

const peerings = "/v1/federation/peerings"

// invite creates an invitation, and returns its token and the peering's id.
func (w *world) invite(key, body string) (token, peeringID string) {
	w.t.Helper()
	a := w.want(201, request{method: "POST", path: peerings, key: key, body: body})
	token, _ = a.body["token"].(string)
	p, _ := a.body["peering"].(map[string]any)
	peeringID, _ = p["peering_id"].(string)
	if !strings.HasPrefix(token, "aiv_") || len(token) >= 2048 || !strings.HasPrefix(peeringID, "prg_") || p["state"] != "invited" {
		w.t.Fatalf("an invitation is %s", a.raw)
	}
	return token, peeringID
}

func accepting(token string) string {
	raw, _ := json.Marshal(map[string]string{"token": token})
	return string(raw)
}

// acts returns the audit records about peerings: those of completed actions, and those of refusals that are not flushed yet.
func (w *world) acts(action string) (list []audit.Record) {
	w.t.Helper()
	w.must(w.store.View(w.t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		for r, err := range audit.Chain(s, "") {
			if err != nil {
				return err
			}
			if r.Action == action {
				list = append(list, r)
			}
		}
		return nil
	}))
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.refused {
		if r.Action == action {
			list = append(list, r)
		}
	}
	return list
}

func (w *world) peering(key, peeringID string) map[string]any {
	w.t.Helper()
	a := w.want(200, request{method: "GET", path: peerings + "/" + peeringID, key: key})
	p, _ := a.body["peering"].(map[string]any)
	return p
}

func TestPeerings_Pair(t *testing.T) {
	t.Parallel()
	acme, globex, acmeKey, globexKey := two(t)
	token, peeringID := acme.invite(acmeKey, `{}`)
	grant := `{"tenant_id":"tnt_theirs","local_tenant_id":"tnt_a","scopes":["runs:create"],"agents":[],"quotas":{"max_concurrent_runs":0},"max_data_classification":"internal"}`
	acme.want(200, request{method: "PUT", path: peerings + "/" + peeringID + "/exports", key: acmeKey, body: `{"exports":[` + grant + `]}`})

	a := globex.want(201, request{method: "POST", path: peerings, key: globexKey, body: accepting(token)})
	there := a.body["peering"].(map[string]any)
	here := acme.peering(acmeKey, peeringID)
	for _, c := range []struct {
		p            map[string]any
		self, other  *world
		organization string
	}{{there, globex, acme, "acme"}, {here, acme, globex, "globex"}} {
		prints, _ := c.p["fingerprints"].(map[string]any)
		if c.p["state"] != "active" || c.p["peering_id"] != peeringID || c.p["organization"] != c.organization || c.p["trust_domain"] != c.organization+".test" ||
			prints["ours"] != c.self.org.Fingerprint() || prints["theirs"] != c.other.org.Fingerprint() || c.p["addresses"].([]any)[0] != c.other.federation {
			t.Errorf("the peering with %s: %v", c.organization, c.p)
		}
		if _, told := c.p["bundle"]; told {
			t.Error("the bundle is shown")
		}
	}
	if raw, _ := json.Marshal(here["exports"]); len(here["exports"].([]any)) != 1 || !strings.Contains(string(raw), `"agents":[]`) {
		t.Errorf("an empty list of agents became none: %s", raw)
	}
	want := map[string]any{"tenant_id": "tnt_a", "local_tenant_id": "tnt_theirs"}
	imports, _ := there["imports"].([]any)
	if len(imports) != 1 || len(there["exports"].([]any)) != 0 {
		t.Fatalf("at globex: %v", there)
	}
	for name, v := range want {
		if got := imports[0].(map[string]any)[name]; got != v {
			t.Errorf("imports: %s is %v, want %v", name, got, v)
		}
	}
	for w, actions := range map[*world][]string{acme: {"peering.invite", "peering.exports", "peering.join"}, globex: {"peering.accept"}} {
		for _, action := range actions {
			of := slices.DeleteFunc(w.acts(action), func(r audit.Record) bool { return r.Resource != "peering/"+peeringID })
			if n := len(of); n != 1 {
				t.Errorf("%s is audited %d times", action, n)
			}
		}
	}
	for _, w := range []*world{acme, globex} {
		w.must(w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
			return s.Scan(storage.Prefix(""), func(key string, value []byte) bool {
				if strings.Contains(string(value), token) || strings.Contains(string(value), secretOf(t, token)) {
					t.Errorf("the invitation lies open under %s", key)
				}
				return true
			})
		}))
	}
}

// secretOf returns the part of an invitation that must not be stored anywhere.
func secretOf(t *testing.T, token string) string {
	t.Helper()
	var text struct {
		Secret string `json:"s"`
	}
	if err := json.Unmarshal(unfold(t, token), &text); err != nil || text.Secret == "" {
		t.Fatal("no secret", err)
	}
	return text.Secret
}

func TestPeerings_States(t *testing.T) {
	t.Parallel()
	acme, globex, acmeKey, globexKey := two(t)
	token, peeringID := acme.invite(acmeKey, `{"peering":{"peering_id":"prg_chosen","ttl_seconds":60}}`)
	at := func(suffix string) request {
		return request{method: "POST", path: peerings + "/" + peeringID + suffix, key: acmeKey}
	}
	acme.refuse(409, "conflict", at(":suspend"))
	globex.want(201, request{method: "POST", path: peerings, key: globexKey, body: accepting(token)})
	for _, c := range []struct{ verb, state string }{{":suspend", "suspended"}, {":suspend", "suspended"}, {":resume", "active"}, {":resume", "active"}} {
		a := acme.want(200, at(c.verb))
		if got := a.body["peering"].(map[string]any)["state"]; got != c.state {
			t.Errorf("%s: %v", c.verb, got)
		}
	}
	if a, b := len(acme.acts("peering.suspend")), len(acme.acts("peering.resume")); a != 1 || b != 1 {
		t.Errorf("audited %d and %d times", a, b)
	}
	drop := request{method: "DELETE", path: peerings + "/" + peeringID, key: acmeKey}
	acme.want(204, drop)
	acme.want(204, drop)
	acme.refuse(409, "conflict", at(":resume"))
	acme.refuse(409, "conflict", request{method: "PUT", path: peerings + "/" + peeringID + "/exports", key: acmeKey, body: `{"exports":[]}`})
	if p := acme.peering(acmeKey, peeringID); p["state"] != "revoked" || len(acme.acts("peering.revoke")) != 1 {
		t.Errorf("%v", p)
	}
	// The other side's peering is still active: that side has to revoke it too before they can pair again.
	again, _ := acme.invite(acmeKey, `{}`)
	globex.refuse(409, "conflict", request{method: "POST", path: peerings, key: globexKey, body: accepting(again)})
	globex.want(204, request{method: "DELETE", path: peerings + "/" + peeringID, key: globexKey})
	globex.want(201, request{method: "POST", path: peerings, key: globexKey, body: accepting(again)})
	acme.refuse(404, "not_found", request{method: "GET", path: peerings + "/prg_none", key: acmeKey})

	a := acme.want(200, request{method: "GET", path: peerings + "?limit=1", key: acmeKey})
	var all []any
	for {
		all = append(all, a.body["peerings"].([]any)...)
		next, _ := a.body["next_cursor"].(string)
		if next == "" {
			break
		}
		a = acme.want(200, request{method: "GET", path: peerings + "?limit=1&cursor=" + next, key: acmeKey})
	}
	if len(all) != 3 { // including the one that every world has
		t.Errorf("listed %v", all)
	}
}

func TestPeerings_OnceForEachKey(t *testing.T) {
	t.Parallel()
	acme, globex, acmeKey, globexKey := two(t)
	q := request{method: "POST", path: peerings, key: acmeKey, body: `{}`, header: http.Header{"Idempotency-Key": {"k"}}}
	first := acme.want(201, q)
	again := acme.want(200, q)
	if _, shown := again.body["token"]; shown || again.Header.Get("Idempotent-Replayed") != "true" || again.body["expires_at"] != first.body["expires_at"] ||
		again.body["peering"].(map[string]any)["peering_id"] != first.body["peering"].(map[string]any)["peering_id"] {
		t.Errorf("a replay answered %s", again.raw)
	}
	q.body = `{"ttl_seconds":5}`
	acme.refuse(409, "conflict", q)
	q = request{method: "POST", path: peerings, key: globexKey, body: accepting(first.body["token"].(string)), header: http.Header{"Idempotency-Key": {"k"}}}
	globex.want(201, q)
	if a := globex.want(200, q); a.Header.Get("Idempotent-Replayed") != "true" || a.body["peering"].(map[string]any)["state"] != "active" {
		t.Errorf("a replay answered %s", a.raw)
	}
}

func TestPeerings_ExportsAreChecked(t *testing.T) {
	t.Parallel()
	acme := newWorld(t, nil)
	key, _ := acme.key("tnt_a", tenancy.RolePlatformAdmin)
	put := func(body string) request {
		return request{method: "PUT", path: peerings + "/prg_a/exports", key: key, body: body}
	}
	grant := func(members string) string {
		return `{"exports":[{"tenant_id":"tnt_x","local_tenant_id":"tnt_a","scopes":["runs:read"]` + members + `}]}`
	}
	for field, body := range map[string]string{
		"exports":                               `{}`,
		"exports[0].tenant_id":                  `{"exports":[{"tenant_id":"a/b","local_tenant_id":"tnt_a","scopes":[]}]}`,
		"exports[0].local_tenant_id":            `{"exports":[{"tenant_id":"tnt_x","local_tenant_id":"tnt_none","scopes":[]}]}`,
		"exports[0].scopes":                     `{"exports":[{"tenant_id":"tnt_x","local_tenant_id":"tnt_a","scopes":["platform:admin"]}]}`,
		"exports[0].quotas.max_concurrent_runs": grant(`,"quotas":{"max_concurrent_runs":-1}`),
		"exports[0].max_data_classification":    grant(`,"max_data_classification":"secret"`),
		"exports[0].agents":                     grant(`,"agents":["a b"]`),
		"exports[1].tenant_id":                  strings.TrimSuffix(grant(""), "]}") + `,{"tenant_id":"tnt_x","local_tenant_id":"tnt_b","scopes":[]}]}`,
	} {
		if a := acme.refuse(400, "invalid_request", put(body)); a.field() != field {
			t.Errorf("%s: %v in %s", field, a.field(), a.raw)
		}
	}
	for _, scope := range []string{"tenants:admin", "agents:write", "tools:write", "runs:Create", ""} {
		acme.refuse(400, "invalid_request", put(`{"exports":[{"tenant_id":"tnt_x","local_tenant_id":"tnt_a","scopes":["`+scope+`"]}]}`))
	}
	acme.refuse(400, "invalid_request", put(`{"exports":[{"tenant_id":"tnt_x","local_tenant_id":"tnt_a"}]}`))
	acme.refuse(400, "invalid_request", put(grant(`,"agents":["*","agt_a"]`)))
	a := acme.want(200, put(grant(`,"agents":["*"]`)))
	if _, bound := a.body["exports"].([]any)[0].(map[string]any)["agents"]; bound {
		t.Errorf("no bound became one: %s", a.raw)
	}
	if len(acme.acts("peering.exports")) != 1 {
		t.Error("what was refused is audited, or what was done is not")
	}
}

// If the response to an accepter was lost, it can repeat the call, and then has its peering.
//
// Requirements: P1.
func TestPeerings_AnswerLost(t *testing.T) {
	t.Parallel()
	acme, globex, acmeKey, globexKey := two(t)
	token, peeringID := acme.invite(acmeKey, `{}`)
	inv, err := trust.ParseInvitation(token)
	acme.must(err)
	party := trust.Party{Organization: "globex", TrustDomain: "globex.test", ClusterID: "clu_globex", CA: globex.org.Fingerprint(), Addresses: []string{globex.federation}}
	raw, err := json.Marshal(pairing.JoinRequest{
		PeeringID: peeringID, Organization: party.Organization, TrustDomain: party.TrustDomain, ClusterID: party.ClusterID, Fingerprint: party.CA,
		Bundle: string(globex.org.CA.CertificatePEM()), Addresses: party.Addresses, Nonce: "n",
		Proof: trust.Prove(inv.Key(), trust.Terms{PeeringID: peeringID, InviterCA: inv.CA, InviterCluster: inv.ClusterID, Accepter: party, Nonce: "n"}),
	})
	acme.must(err)
	if a := acme.joinWith(string(raw)); a.StatusCode != 200 {
		t.Fatalf("%d %s", a.StatusCode, a.raw)
	}
	globex.want(201, request{method: "POST", path: peerings, key: globexKey, body: accepting(token)})
	if n := len(acme.acts("peering.join")); n != 1 {
		t.Errorf("audited %d times", n)
	}
}

// If the inviter doesn't respond, the error names protocol, address and reason, and its other addresses are tried.
func TestPeerings_InviterAway(t *testing.T) {
	t.Parallel()
	acme, globex := newWorld(t, nil), newWorldOf(t, "globex", nil)
	acmeKey, _ := acme.key("tnt_a", tenancy.RolePlatformAdmin)
	globexKey, _ := globex.key("tnt_a", tenancy.RolePlatformAdmin)
	closed, err := ports.Free(1)
	acme.must(err)
	acme.federation = fmt.Sprint("127.0.0.1:", closed)
	token, peeringID := acme.invite(acmeKey, `{}`)
	a := globex.refuse(503, "dependency_unavailable", request{method: "POST", path: peerings, key: globexKey, body: accepting(token)})
	message, _ := a.body["error"].(map[string]any)["message"].(string)
	if !strings.Contains(message, "TCP "+acme.federation+" (TLS 1.3)") || !strings.Contains(message, "refused") {
		t.Errorf("said %q", message)
	}
	globex.refuse(404, "not_found", request{method: "GET", path: peerings + "/" + peeringID, key: globexKey})
	if n := len(globex.acts("peering.accept")); n > 0 {
		t.Error("nobody refused anything")
	}
}

// A server that isn't the inviter's learns nothing that would let it pair in the accepter's name.
func TestPeerings_AnotherServer(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]func(t *testing.T) *tls.Config{
		"another CA of the same name": func(t *testing.T) *tls.Config { return newWorld(t, nil).org.Node("stk_1").JoinServer() },
		"a self-signed certificate": func(t *testing.T) *tls.Config {
			srv := httptest.NewUnstartedServer(nil)
			srv.StartTLS()
			t.Cleanup(srv.Close)
			return srv.TLS.Clone()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			acme, globex := newWorld(t, nil), newWorldOf(t, "globex", nil)
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			acme.must(err)
			asked := make(chan string, 1)
			srv := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				raw, _ := io.ReadAll(r.Body)
				asked <- string(raw)
			})}
			done := make(chan struct{})
			go func() { defer close(done); _ = srv.Serve(tls.NewListener(ln, config(t))) }()
			t.Cleanup(func() { _ = srv.Shutdown(context.Background()); <-done })
			acme.federation = ln.Addr().String()
			acmeKey, _ := acme.key("tnt_a", tenancy.RolePlatformAdmin)
			globexKey, _ := globex.key("tnt_a", tenancy.RolePlatformAdmin)
			token, _ := acme.invite(acmeKey, `{}`)
			a := globex.refuse(403, "forbidden", request{method: "POST", path: peerings, key: globexKey, body: accepting(token)})
			if !strings.Contains(string(a.raw), acme.federation) {
				t.Errorf("said %s", a.raw)
			}
			select {
			case got := <-asked:
				t.Errorf("the server was shown %q", got)
			default:
			}
		})
	}
}

// unfold and fold decode and encode an invitation's token.
func unfold(t *testing.T, token string) []byte {
	t.Helper()
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token, "aiv_"))
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func fold(t *testing.T, text map[string]any) string {
	t.Helper()
	raw, err := json.Marshal(text)
	if err != nil {
		t.Fatal(err)
	}
	return "aiv_" + base64.RawURLEncoding.EncodeToString(raw)
}

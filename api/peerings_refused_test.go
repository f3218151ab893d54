package api_test

import (
	"encoding/json"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// An invitation that can't be accepted is rejected on both sides, as far as they are involved, and audited once on each, with the
// reason. The inviter's response is the same for everybody who can't prove an invitation.
//
// Requirements: P1.
func TestPeerings_Refusals(t *testing.T) {
	t.Parallel()
	altered := func(member string, value any) func(*testing.T, string) string {
		return func(t *testing.T, token string) string {
			var text map[string]any
			d := json.NewDecoder(strings.NewReader(string(unfold(t, token))))
			d.UseNumber()
			if err := d.Decode(&text); err != nil {
				t.Fatal(err)
			}
			if text[member] == nil {
				t.Fatalf("there is no %s", member)
			}
			text[member] = value
			return fold(t, text)
		}
	}
	other := strings.Repeat("ab", 32)
	for name, c := range map[string]struct {
		invite string
		before func(t *testing.T, acme, globex *world, acmeKey, globexKey, token, peeringID string)
		change func(*testing.T, string) string
		body   func(token string) string
		status int
		says   string
		there  string // what the inviter's audit says; "" if the inviter isn't called
	}{
		"used here": {
			before: func(t *testing.T, _, globex *world, _, globexKey, token, _ string) {
				globex.want(201, request{method: "POST", path: peerings, key: globexKey, body: accepting(token)})
			},
			status: 409, says: "was already used",
		},
		"used by another": {
			before: func(t *testing.T, acme, _ *world, _, _, token, _ string) {
				initech := newWorldOf(t, "initech", nil)
				key, _ := initech.key("tnt_a", tenancy.RolePlatformAdmin)
				initech.want(201, request{method: "POST", path: peerings, key: key, body: accepting(token)})
			},
			status: 403, there: "it was already used",
		},
		"withdrawn": {
			before: func(t *testing.T, acme, _ *world, acmeKey, _, _, peeringID string) {
				acme.want(204, request{method: "DELETE", path: peerings + "/" + peeringID, key: acmeKey})
			},
			status: 403, there: "it was withdrawn",
		},
		"unknown":              {change: altered("p", "prg_other"), status: 403, there: "it is unknown"},
		"altered secret":       {change: altered("s", strings.Repeat("A", 43)), status: 403, there: "failed to prove"},
		"altered expiry":       {change: altered("e", 4102444800), status: 403, there: "failed to prove"},
		"altered organisation": {change: altered("o", "acmf"), status: 403, there: "failed to prove"},
		"altered trust domain": {change: altered("d", "acmf.test"), status: 403, there: "failed to prove"},
		"altered cluster":      {change: altered("c", "clu_x"), status: 403, there: "failed to prove"},
		"altered fingerprint":  {change: altered("f", other), status: 403, says: "CA does not match the fingerprint"},
		"expired":              {change: altered("e", 1), status: 403, says: "invitation expired at"},
		"no invitation":        {change: func(*testing.T, string) string { return "ajt_x" }, status: 400, says: "invitation is invalid"},
		"cut":                  {change: func(_ *testing.T, s string) string { return s[:len(s)-9] }, status: 400, says: "it is malformed"},
		"expected another": {
			body:   func(token string) string { return `{"token":"` + token + `","expect_fingerprint":"` + other + `"}` },
			status: 403, says: "does not match the expected fingerprint " + other,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			acme, globex, acmeKey, globexKey := two(t)
			token, peeringID := acme.invite(acmeKey, `{}`)
			if c.before != nil {
				c.before(t, acme, globex, acmeKey, globexKey, token, peeringID)
			}
			if c.change != nil {
				token = c.change(t, token)
			}
			body := accepting(token)
			if c.body != nil {
				body = c.body(token)
			}
			was := len(globex.acts("peering.accept"))
			a := globex.want(c.status, request{method: "POST", path: peerings, key: globexKey, body: body})
			message, _ := a.body["error"].(map[string]any)["message"].(string)
			if c.there != "" {
				c.says = "TCP " + acme.federation + " (TLS 1.3) refused the request: The invitation is not valid; it may have expired or already been used"
			}
			if !strings.Contains(message, c.says) {
				t.Errorf("said %q, want %q", message, c.says)
			}
			here := globex.acts("peering.accept")
			if len(here) != was+1 || here[was].Outcome != a.code() || here[was].Details["reason"] != message {
				t.Errorf("audited here: %+v", here)
			}
			globex.mu.Lock()
			for _, r := range globex.refused {
				if r.Action == "http.post" {
					t.Errorf("audited twice: %+v", r)
				}
			}
			globex.mu.Unlock()
			there := slices.DeleteFunc(acme.acts("peering.join"), func(r audit.Record) bool { return r.Outcome == "ok" })
			if c.there == "" {
				if len(there) > 0 {
					t.Errorf("the inviter was asked: %+v", there)
				}
			} else if len(there) != 1 || !strings.Contains(there[0].Details["reason"].(string), c.there) || there[0].Details["source"] != "127.0.0.1" {
				t.Errorf("audited there: %+v, want %q", there, c.there)
			}
			for _, w := range []*world{acme, globex} {
				w.mu.Lock()
				raw, _ := json.Marshal(w.refused)
				w.mu.Unlock()
				if strings.Contains(string(raw), "aiv_ey") { // the beginning of every invitation
					t.Errorf("an invitation is in the audit: %s", raw)
				}
			}
		})
	}
}

// joinWith calls w's join route directly.
func (w *world) joinWith(body string) *answer {
	w.t.Helper()
	r := httptest.NewRequest("POST", pairing.JoinPath, strings.NewReader(body))
	rec := httptest.NewRecorder()
	w.server.FederationHandler().ServeHTTP(rec, r)
	return w.check(request{method: "POST", path: pairing.JoinPath}, rec.Result())
}

// An unauthenticated caller can't tell one reason for a refusal from another, and the federation listener gives it no access to
// anything else.
func TestPeerings_JoinRevealsNothing(t *testing.T) {
	t.Parallel()
	acme, globex, acmeKey, _ := two(t)
	token, peeringID := acme.invite(acmeKey, `{}`)
	_, gone := acme.invite(acmeKey, `{}`)
	acme.want(204, request{method: "DELETE", path: peerings + "/" + gone, key: acmeKey})
	inv, err := trust.ParseInvitation(token)
	acme.must(err)
	party := trust.Party{Organization: "globex", TrustDomain: "globex.test", ClusterID: "clu_globex", CA: globex.org.Fingerprint(), Addresses: []string{"127.0.0.1:1"}}
	good := pairing.JoinRequest{
		PeeringID: peeringID, Organization: party.Organization, TrustDomain: party.TrustDomain, ClusterID: party.ClusterID, Fingerprint: party.CA,
		Bundle: string(globex.org.CA.CertificatePEM()), Addresses: party.Addresses, Nonce: "n",
		Proof: trust.Prove(inv.Key(), trust.Terms{PeeringID: peeringID, InviterCA: inv.CA, InviterCluster: inv.ClusterID, Accepter: party, Nonce: "n"}),
	}
	bodyOf := func(change func(*pairing.JoinRequest)) string {
		r := good
		change(&r)
		raw, _ := json.Marshal(r)
		return string(raw)
	}
	said := map[string][]string{}
	for name, body := range map[string]string{
		"unknown":         bodyOf(func(r *pairing.JoinRequest) { r.PeeringID = "prg_none" }),
		"withdrawn":       bodyOf(func(r *pairing.JoinRequest) { r.PeeringID = gone }),
		"proof":           bodyOf(func(r *pairing.JoinRequest) { r.Proof = strings.Repeat("0", 64) }),
		"no proof":        bodyOf(func(r *pairing.JoinRequest) { r.Proof = "" }),
		"nonce":           bodyOf(func(r *pairing.JoinRequest) { r.Nonce = "m" }),
		"other cluster":   bodyOf(func(r *pairing.JoinRequest) { r.ClusterID = "clu_x" }),
		"other CA":        bodyOf(func(r *pairing.JoinRequest) { r.Fingerprint = strings.Repeat("cd", 32) }),
		"other addresses": bodyOf(func(r *pairing.JoinRequest) { r.Addresses = []string{"10.6.6.6:8421"} }),
	} {
		a := acme.joinWith(body)
		if a.StatusCode != 403 {
			t.Errorf("%s: %d %s", name, a.StatusCode, a.raw)
		}
		text := anonymous(a)
		said[text] = append(said[text], name)
	}
	if len(said) != 1 {
		t.Errorf("strangers can tell %d kinds of refusal apart: %v", len(said), slices.Collect(maps.Values(said)))
	}
	for name, body := range map[string]string{"form": "{", "twice": `{"nonce":"a","nonce":"b"}`, "empty": "", "list": "[]"} {
		if a := acme.joinWith(body); a.StatusCode != 400 {
			t.Errorf("%s: %d %s", name, a.StatusCode, a.raw)
		}
	}
	if a := acme.joinWith(`{"nonce":"` + strings.Repeat("x", pairing.MaxJoinBody) + `"}`); a.StatusCode != 413 {
		t.Errorf("a long body: %d", a.StatusCode)
	}
	// If the same cluster repeats the call, the response is the same, and nothing is done twice.
	for range 2 {
		if a := acme.joinWith(bodyOf(func(*pairing.JoinRequest) {})); a.StatusCode != 200 {
			t.Fatalf("%d %s", a.StatusCode, a.raw)
		}
	}
	if n := len(slices.DeleteFunc(acme.acts("peering.join"), func(r audit.Record) bool { return r.Outcome != "ok" })); n != 1 {
		t.Errorf("audited %d times", n)
	}
	var slowed bool
	for range 50 {
		a := acme.joinWith(bodyOf(func(*pairing.JoinRequest) {}))
		slowed = slowed || a.StatusCode == 429 && a.Header.Get("Retry-After") != ""
	}
	if !slowed {
		t.Error("nothing bounds how often one source may try")
	}
	for _, path := range []string{"/v1/runs", peerings, "/v1/admin/cluster", "/healthz"} {
		rec := httptest.NewRecorder()
		r := httptest.NewRequest("GET", path, nil)
		r.Header.Set("Authorization", "Bearer "+acmeKey)
		acme.server.FederationHandler().ServeHTTP(rec, r)
		if rec.Code != 401 { // an unauthenticated caller must not even learn which paths exist
			t.Errorf("%s is served at the federation listener: %d", path, rec.Code)
		}
	}
	acme.refuse(404, "not_found", request{method: "POST", path: pairing.JoinPath, body: "{}"})
}

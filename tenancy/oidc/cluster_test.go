package oidc_test

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// The API server of a Kubernetes cluster has a certificate of its own authority, and tells its keys only to those who send a token. The
// service accounts that the rules name get in, with tokens that are meant for this cluster.
func TestServiceAccounts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	mux := http.NewServeMux()
	server := httptest.NewTLSServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer of-the-node" {
			rw.WriteHeader(http.StatusForbidden)
			return
		}
		mux.ServeHTTP(rw, r)
	}))
	defer server.Close()
	mux.HandleFunc("/.well-known/openid-configuration", func(rw http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(rw).Encode(object{"issuer": server.URL, "jwks_uri": server.URL + "/openid/v1/jwks"})
	})
	mux.HandleFunc("/openid/v1/jwks", func(rw http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(rw).Encode(struct {
			Keys []jose.JSONWebKey `json:"keys"`
		}{w.issuer.Keys().Keys})
	})
	file := filepath.Join(t.TempDir(), "token")
	w.ok(os.WriteFile(file, []byte("of-the-node\n"), 0o600))
	cluster := oidc.Issuer{
		ID: "kubernetes", URL: server.URL, Audiences: []string{"agentos"}, TokenFile: file,
		CACertificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})),
		Rules: []oidc.Rule{{
			Name: "ci", Claims: map[string][]string{"sub": {"system:serviceaccount:prod:ci"}}, TenantID: "tnt_a", PrincipalType: tenancy.Service,
			Rights: tenancy.Rights{Roles: []tenancy.Role{tenancy.RoleTenantService}},
		}},
	}
	stored, _, _, err := w.issuers.Put(t.Context(), w.admin, cluster)
	w.ok(err)
	if warnings := w.issuers.Warnings(t.Context(), stored); len(warnings) > 0 {
		t.Errorf("the keys can't be read: %q", warnings)
	}
	twin := cluster
	twin.ID = "again"
	_, _, _, err = w.issuers.Put(t.Context(), w.admin, twin)
	w.ok(err)
	if warnings := w.issuers.Warnings(t.Context(), &twin); len(warnings) != 1 || !strings.Contains(warnings[0], "only the rules of again apply") {
		t.Errorf("two issuers judge the same tokens: %q", warnings)
	}
	_, err = w.issuers.Delete(t.Context(), w.admin, "again")
	w.ok(err)
	token := func(subject, audience string) string {
		return w.issuer.Token(object{"iss": server.URL, "sub": subject, "aud": []string{audience}})
	}
	if a := w.auth(token("system:serviceaccount:prod:ci", "agentos")); a.Principal.Type != tenancy.Service || a.Principal.ID != "kubernetes.system__serviceaccount__prod__ci" {
		t.Errorf("%+v", a)
	}
	w.refused(token("system:serviceaccount:prod:default", "agentos"), fault.Forbidden)
	w.refused(token("system:serviceaccount:prod:ci", server.URL), fault.Unauthorized) // the audience of tokens for the API server itself
}

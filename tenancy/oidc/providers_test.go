package oidc_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tests/fake/issuer"
)

// TestAuthenticate_providers checks tokens as real providers write them.
//
// Requirements: T1.
func TestAuthenticate_providers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", staff+`,{"name":"scope","claims":{"scope":["runs"]},"tenant_id":"tnt_b","roles":["tenant_user"]},
		{"name":"scp","claims":{"scp":["runs"]},"tenant_id":"tnt_b","roles":["tenant_user"]}`)
	w.auth(w.issuer.Token(object{"scope": "openid runs"}))
	w.auth(w.issuer.Token(object{"scp": "runs profile"}))
	w.refused(w.issuer.Token(object{"groups": "not staff"}), fault.Forbidden)
	w.auth(w.issuer.Token(object{"groups": "staff", "exp": 4102444800.5}))

	w.auth(w.issuer.Token(object{"groups": "staff", "iss": strings.TrimPrefix(w.issuer.URL, "http://")}))

	w.auth(w.issuer.Token(object{"groups": "staff", "aud": nil, "token_use": "access", "client_id": "agentos"}))
	w.refused(w.issuer.Token(object{"groups": "staff", "aud": nil, "token_use": "access", "client_id": "other"}), fault.Unauthorized)
	w.refused(w.issuer.Token(object{"groups": "staff", "aud": "other", "token_use": "access", "client_id": "agentos"}), fault.Unauthorized)
}

// TestAuthenticate_expired checks that clients behind one proxy always learn that they have to renew.
func TestAuthenticate_expired(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", staff)
	expired := w.issuer.Token(object{"groups": "staff", "exp": time.Now().Add(-time.Hour).Unix()})
	for range 60 {
		w.refused(expired, fault.Unauthorized)
	}
}

// TestAuthenticate_keySet checks a key set whose address has a query, and tokens that name no key.
func TestAuthenticate_keySet(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "appid=app" {
			_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k1"}}})
			return
		}
		fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s/keys?appid=app"}`, r.Host)
	}))
	t.Cleanup(server.Close)
	token := issuer.Sign(jose.ES256, key, object{
		"iss": server.URL, "aud": "agentos", "sub": "u1", "groups": "staff", "exp": time.Now().Add(time.Hour).Unix(),
	})
	for _, keysURL := range []string{"", server.URL + "/keys?appid=app"} {
		w := newWorld(t)
		i := w.with("work", staff)
		i.URL, i.KeysURL = server.URL, keysURL
		_, _, _, err := w.issuers.Put(t.Context(), w.admin, i)
		w.ok(err)
		w.auth(token)
	}
}

// TestIssuers_proxy checks that an issuer with a host name is asked through the proxy.
func TestIssuers_proxy(t *testing.T) {
	t.Parallel()
	asked := make(chan string, 8)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Method + " " + r.Host
		w.WriteHeader(http.StatusBadGateway)
	}))
	t.Cleanup(proxy.Close)
	w := newWorld(t, func(o *oidc.Options) {
		o.Outbound = safehttp.Policy{Proxy: func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) }}
	})
	i := w.with("work", staff)
	i.URL = "https://login.example"
	_, _, _, err := w.issuers.Put(t.Context(), w.admin, i)
	w.ok(err)
	if got := <-asked; got != "CONNECT login.example:443" {
		t.Errorf("the proxy was asked %q", got)
	}
}

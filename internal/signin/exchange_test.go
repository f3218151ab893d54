package signin_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/signin"
)

// TestFinish_strictProvider uses a provider that takes the client only from the form. A public client
// has to get its code right at once, and a refusal has to keep its reason.
func TestFinish_strictProvider(t *testing.T) {
	for name, c := range map[string]struct {
		secret, code, refusal, method string
		requests                      int
	}{
		"public client":   {code: "good", requests: 1},
		"refused":         {code: "bad", refusal: "access_denied", requests: 1},
		"secret in forms": {secret: "s", code: "good", requests: 2},
		"and it says so":  {secret: "s", code: "good", method: "client_secret_post", requests: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var attempt signin.Attempt
			requests := 0
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				if r.Method == http.MethodGet {
					fmt.Fprintf(w, `{"issuer":%q,"authorization_endpoint":%[1]q,"token_endpoint":%[1]q,
						"token_endpoint_auth_methods_supported":[%q]}`, "http://"+r.Host, c.method)
					return
				}
				claims := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":4102444800.5,"nonce":%q}`, attempt.Nonce))
				switch requests++; {
				case r.Header.Get("Authorization") != "" || r.PostFormValue("client_id") != "app":
					w.WriteHeader(http.StatusUnauthorized)
					fmt.Fprint(w, `{"error":"invalid_client"}`)
				case r.PostFormValue("code") != "good":
					w.WriteHeader(http.StatusBadRequest)
					fmt.Fprint(w, `{"error":"access_denied"}`)
				default:
					fmt.Fprintf(w, `{"access_token":"a","id_token":"h.%s.s"}`, claims)
				}
			}))
			defer server.Close()
			p, err := signin.Discover(t.Context(), signin.Options{
				Issuer: server.URL, ClientID: "app", ClientSecret: c.secret, HTTP: server.Client(),
			})
			if err != nil {
				t.Fatal(err)
			}
			attempt = p.Begin("http://127.0.0.1/")
			s, err := p.Finish(t.Context(), attempt, url.Values{"state": {attempt.State}, "code": {c.code}})
			refusal, _ := errors.AsType[*signin.Refusal](err)
			switch {
			case requests != c.requests:
				t.Errorf("%d requests, want %d", requests, c.requests)
			case c.refusal != "" && (refusal == nil || refusal.Code != c.refusal):
				t.Errorf("got %v, want %s", err, c.refusal)
			case c.refusal == "" && (err != nil || s.Ends.Unix() != 4102444800):
				t.Errorf("got %+v, %v", s, err)
			}
		})
	}
}

// TestRenew_refused uses a provider that spends a refresh token at its first use. A client with a secret
// sends it again only if the provider may not have recognised the client, and keeps the true reason.
func TestRenew_refused(t *testing.T) {
	for reason, c := range map[string]struct{ status, requests int }{
		"temporarily_unavailable": {http.StatusServiceUnavailable, 1},
		"invalid_scope":           {http.StatusBadRequest, 1},
		"invalid_client":          {http.StatusUnauthorized, 2},
	} {
		t.Run(reason, func(t *testing.T) {
			requests := 0
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				if r.Method == http.MethodGet {
					fmt.Fprintf(w, `{"issuer":%q,"authorization_endpoint":%[1]q,"token_endpoint":%[1]q}`, "http://"+r.Host)
				} else if requests++; requests == 1 {
					w.WriteHeader(c.status)
					fmt.Fprintf(w, `{"error":%q}`, reason)
				} else {
					w.WriteHeader(http.StatusBadRequest)
					fmt.Fprint(w, `{"error":"invalid_grant"}`)
				}
			}))
			defer server.Close()
			p, err := signin.Discover(t.Context(), signin.Options{
				Issuer: server.URL, ClientID: "app", ClientSecret: "s", HTTP: server.Client(),
			})
			if err != nil {
				t.Fatal(err)
			}
			_, err = p.Renew(t.Context(), &signin.Session{Refresh: "r"})
			if requests != c.requests || !strings.Contains(fmt.Sprint(err), reason) {
				t.Errorf("%d requests, want %d; error: %v", requests, c.requests, err)
			}
		})
	}
}

// TestRenew_scope uses a provider that, like Entra, refuses a refresh without the scope.
func TestRenew_scope(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch _ = r.ParseForm(); {
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, `{"issuer":%q,"authorization_endpoint":%[1]q,"token_endpoint":%[1]q}`, "http://"+r.Host)
		case r.Form.Encode() == "client_id=app&grant_type=refresh_token&refresh_token=r&scope=openid":
			fmt.Fprintf(w, `{"access_token":"a","id_token":"h.%s.s"}`, base64.RawURLEncoding.EncodeToString([]byte(`{"exp":1}`)))
		default:
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error":"invalid_request","error_description":"AADSTS90009"}`)
		}
	}))
	defer server.Close()
	p, err := signin.Discover(t.Context(), signin.Options{
		Issuer: server.URL, ClientID: "app", Scopes: []string{"openid"}, HTTP: server.Client(),
	})
	if err != nil {
		t.Fatal(err)
	}
	if s, err := p.Renew(t.Context(), &signin.Session{Refresh: "r"}); err != nil || s.Refresh != "r" {
		t.Errorf("got %+v, %v, want a session with the same refresh token", s, err)
	}
}

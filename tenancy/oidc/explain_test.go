package oidc_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tests/ports"
)

func TestExplain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", admins+","+staff)
	e := w.issuers.Explain(t.Context(), w.issuer.Token(object{"groups": "staff"}))
	if !e.Accepted || e.Auth.TenantID != "tnt_b" || len(e.Rules) != 2 || e.Rules[0].Fits || !e.Rules[1].Fits {
		t.Errorf("%+v", e)
	}
	e = w.issuers.Explain(t.Context(), w.issuer.Token(object{"_claim_names": object{"groups": "src1"}}))
	if e.Accepted || e.Reason == "" || !strings.Contains(e.Rules[0].Reason, "too long") {
		t.Errorf("%+v", e)
	}
	if e = w.issuers.Explain(t.Context(), w.issuer.Token(object{"aud": "account"})); !strings.Contains(e.Reason, "aud claims") {
		t.Errorf("%+v", e)
	}
}

// Whoever asks why a token isn't accepted learns what keeps this node from reading the issuer's keys. Whoever sent the token doesn't.
func TestExplain_keysUnread(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	answers := func(status int, body string) http.Handler {
		return http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
			rw.WriteHeader(status)
			_, _ = io.WriteString(rw, body)
		})
	}
	serve := func(h http.Handler) string {
		server := httptest.NewServer(h)
		t.Cleanup(server.Close)
		return server.URL
	}
	closed, err := ports.Free(1)
	w.ok(err)
	strange := httptest.NewUnstartedServer(answers(200, "{}"))
	strange.Config.ErrorLog = log.New(io.Discard, "", 0) // of this node, which doesn't trust it
	strange.StartTLS()
	defer strange.Close()
	missing := filepath.Join(t.TempDir(), "token")
	for name, c := range map[string]struct{ url, tokenFile, want string }{
		"refused":      {fmt.Sprint("http://127.0.0.1:", closed), "", "connection was refused"},
		"certificate":  {strange.URL, "", "ca_certificate"},
		"no-tls":       {strings.Replace(w.issuer.URL, "http:", "https:", 1), "", "does not use TLS"},
		"content":      {serve(answers(200, "<html>s3cret")), "", "must be a JSON object"},
		"status":       {serve(answers(403, "s3cret")), "", "403"},
		"another":      {w.issuer.URL + "/", "", "must be exactly"},
		"missing-file": {w.issuer.URL, missing, missing},
	} {
		i := oidc.Issuer{ID: name, URL: c.url, Audiences: []string{name}, TokenFile: c.tokenFile, Rules: oidc.MustIssuer(`{"rules":[` + admins + `]}`).Rules}
		stored, _, _, err := w.issuers.Put(t.Context(), w.admin, i)
		w.ok(err)
		warnings := strings.Join(w.issuers.Warnings(t.Context(), stored), " ")
		token := w.issuer.Token(object{"iss": c.url, "aud": name, "groups": "admins"})
		e := w.issuers.Explain(t.Context(), token)
		if e.Accepted || !strings.Contains(e.Reason, c.want) || !strings.Contains(e.Reason, "the issuer "+name) || strings.Contains(e.Reason, "s3cret") || e.Reason != warnings {
			t.Errorf("%s: %q, and after the put %q, want %q", name, e.Reason, warnings, c.want)
		}
		if text := w.refused(token, fault.Unavailable); strings.Contains(text, c.want) {
			t.Errorf("%s: whoever sent the token learns %q", name, text)
		}
	}
}

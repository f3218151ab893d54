package toolauth_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// callAtOnce makes twelve runs on three nodes call the tool.
func (w *world) callAtOnce() {
	var calls sync.WaitGroup
	for i := range 12 {
		in := w.invocation(i)
		calls.Go(func() {
			if _, _, err := w.nodes[i%3].tools.Invoke(w.Context(), in); err != nil {
				w.Error(err)
			}
		})
	}
	calls.Wait()
}

// A second use of a refresh token would end the login.
func TestRefresh_OncePerCluster(t *testing.T) {
	w := newWorld(t).loggedIn()
	for round := range 3 {
		w.callAtOnce()
		w.wantGrants("refresh_token", round)
		w.Expire()
	}
	w.Revoke()
	for range 2 {
		w.refused(w.call(), command)
	}
	w.wantGrants("refresh_token", 3)
	w.must(w.complete(w.consent()))
	w.must(w.call())
}

func TestRefresh_BeforeExpiry(t *testing.T) {
	w := newWorld(t).loggedIn()
	w.Announce(1)
	w.must(w.complete(w.consent()))
	w.Announce(3600)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	w.must(retry.Poll(ctx, 50*time.Millisecond, func() bool {
		w.must(w.call())
		return w.Grants("refresh_token") == 1
	}))
}

// The rotated token has to be stored although its caller has gone.
func TestRefresh_OutlastsItsCall(t *testing.T) {
	w := newWorld(t).loggedIn()
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	w.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/token" {
			cancel()
			<-returned
		}
		return false
	})
	w.Expire()
	_, _, err := w.nodes[0].tools.Invoke(ctx, w.invocation(1))
	if close(returned); err == nil {
		t.Error("a cancelled call succeeds")
	}
	w.must(w.call())
	w.wantGrants("refresh_token", 1)
}

// An outage must neither end the login nor leave a call's outcome in doubt.
func TestRefresh_Outage(t *testing.T) {
	w := newWorld(t).loggedIn()
	w.must(w.call())
	w.Expire()
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{503, ``, "status 503"},
		{403, `<html>`, "status 403"},
		{400, `{"error":"temporarily_unavailable"}`, "temporarily_unavailable"},
		{200, `{"access_token":"` + mcpserver.SecretPrefix, "an invalid token"},
		{200, `{"access_token":"a\nb"}`, "an invalid token"},
		{200, `{"access_token":"` + strings.Repeat("a", 16385) + `"}`, "16384 bytes"},
		{200, `{"access_token":"` + strings.Repeat("a", 2<<20) + `"}`, "an invalid token"}, // read only in part
	} {
		w.answer("/token", c.status, c.body)
		w.refused(w.call(), c.want)
	}
	w.Intercept(nil)
	w.must(w.call())

	w.Expire()
	w.answer("/token", 429, ``, "Retry-After", "300")
	w.refused(w.call(), "status 429")
	w.Intercept(nil)
	w.refused(w.call(), "status 429")
}

// A token endpoint's rate limit is respected with the status 403 too.
func TestRefresh_RateLimitedWith403(t *testing.T) {
	w := newWorld(t).loggedIn()
	w.Expire()

	w.answer("/token", 403, ``, "Retry-After", "300")
	w.refused(w.call(), "status 403")

	w.Intercept(nil)
	w.refused(w.call(), "status 403")
}

func TestStepUp_ByLogin(t *testing.T) {
	w := newWorld(t).loggedIn()
	w.Require("write")
	w.refused(w.call(), command)
	w.Require("read")
	w.must(w.call())
	w.must(w.complete(w.consent()))
	w.Require("read", "write")
	w.must(w.call())
}

func TestClientCredentials(t *testing.T) {
	w := newWorld(t)
	w.refused(w.put(strings.Replace(byMachine, "of-the-client", "wrong", 1)), "invalid_client")
	w.must(w.put(byMachine))
	before := w.Grants("client_credentials")
	w.callAtOnce()
	w.Expire()
	w.callAtOnce()
	w.Require("write")
	w.callAtOnce()
	w.wantGrants("client_credentials", before+3)
	_, err := w.begin()
	w.refused(err, "must be an MCP tool with the OAuth grant type")

	w.must(w.put(strings.Replace(byMachine, "{", `{"scopes":["write"],`, 1)))
	w.must(w.call())
	w.Require("admin")
	w.refused(w.call(), `requires the OAuth scopes "admin"`)
	if !w.hasTokens() {
		t.Error("the token isn't shared")
	}
}

// Tokens must not reach another server, or outlive their tool.
func TestTokens_FollowTheTool(t *testing.T) {
	for name, change := range map[string]func(w *world) error{
		"url":      func(w *world) error { return w.putConfig(fmt.Sprintf(`{"url":"%s?v=2","oauth":{}}`, w.URL)) },
		"client":   func(w *world) error { return w.put(`{"client_id":"another"}`) },
		"scopes":   func(w *world) error { return w.put(`{"scopes":["less"]}`) },
		"deletion": func(w *world) error { _, err := w.catalog.DeleteTool(w.Context(), w.admin, toolID); return err },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).loggedIn()
			w.must(w.putConfig(fmt.Sprintf(`{"url":%q,"timeout_ms":60000,"oauth":{"grant":"authorization_code"}}`, w.URL)))
			w.must(w.call())
			running, pending := w.invocation(0), w.consent()
			w.must(change(w))
			if w.complete(pending) == nil || w.hasTokens() {
				t.Error("the changed tool has tokens")
			}
			_, _, err := w.nodes[2].tools.Invoke(t.Context(), running)
			w.refused(err, command)
		})
	}
}

func TestConfig(t *testing.T) {
	w := newWorld(t)
	for oauth, want := range map[string]string{
		`{"grant":"password"}`:                             "oauth.grant must be",
		`{"grant":"client_credentials"}`:                   "client_id is required",
		`{"grant":"client_credentials","client_id":"a"}`:   "requires client_secret",
		`{"client_id":"a","client_secret":"********"}`:     "set to the placeholder",
		`{"client_id":"a","private_key":"a"}`:              "PKCS #8",
		`{"client_secret":"a","private_key":"a"}`:          "must not both be set",
		`{"scopes":["a b"]}`:                               "without spaces",
		`{"issuer":"ftp://127.0.0.1"}`:                     "https",
		`{"client_id":"` + strings.Repeat("a", 9e3) + `"}`: "8192 bytes",
	} {
		w.refused(w.put(oauth), want)
	}
	w.refused(w.putConfig(`{"queue":"office","oauth":{}}`), "requires config.url")
	w.refused(w.putConfig(fmt.Sprintf(`{"url":%q,"headers":{"authorization":"a"},"oauth":{}}`, w.URL)), "must not include Authorization")

	for _, names := range [][2]string{{"oauth", "client_secret"}, {"OAuth", "Client_Secret"}} {
		err := w.putConfig(fmt.Sprintf(`{"url":%q,%q:{"client_id":"a",%q:%q}}`, w.URL, names[0], names[1], mcpserver.ClientSecret))
		if w.hasTokens(); err != nil && names[0] == "oauth" {
			t.Fatal(err)
		}
	}
	stored, _, err := w.catalog.GetTool(t.Context(), storage.Read{}, tenantID, toolID)
	w.must(err)
	redacted := agent.Tool{Kind: stored.Kind, Config: stored.Config}
	agent.Redact(&redacted)
	if shown := string(redacted.Config); !strings.Contains(shown, `"client_secret":"********"`) {
		t.Errorf("the config is shown as %s", shown)
	}
	if len(stored.LeftOut) != 1 || !strings.Contains(stored.LeftOut[0].Reason, command) {
		t.Errorf("a tool without a login doesn't say so: %v", stored.LeftOut)
	}
}

// An authorization server may quote the whole request that it refuses.
func TestToken_QuotedCredentials(t *testing.T) {
	w := newWorld(t)
	const secret = "client/secret+0123456789="
	var encoded atomic.Value

	w.Intercept(func(rw http.ResponseWriter, r *http.Request) bool {
		if basic, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Basic "); ok {
			encoded.Store(basic)
		}
		rw.Header().Set("Content-Type", "application/json")
		rw.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(rw, `{"error":"invalid_request","error_description":"got %s and %s"}`, encoded.Load(), secret)
		return true
	})

	err := w.put(fmt.Sprintf(`{"grant":"client_credentials","client_id":"a","client_secret":%q,"token_url":%q}`, secret, w.Issuer+"/token"))
	w.refused(err, "got ******** and ********")
}

// Microsoft Entra refuses the resource in a refresh. Only a dead grant ends a login.
func TestRefresh_Refused(t *testing.T) {
	w := newWorld(t).loggedIn()
	w.must(w.call())
	w.Expire()
	w.answer("/token", 401, `{"error":"invalid_client"}`)
	w.refused(w.call(), "invalid_client")

	var refusals atomic.Int64
	w.Intercept(func(out http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/token" {
			return false
		}
		if r.FormValue("resource") == "" {
			r.Form.Set("resource", w.URL) // which the fake insists on
			return false
		}
		refusals.Add(1)
		out.Header().Set("Content-Type", "application/json")
		out.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(out, `{"error":"invalid_request","error_description":"AADSTS901002: The 'resource' request parameter is not supported."}`)
		return true
	})
	for range 2 {
		w.must(w.call())
		w.Expire()
	}
	if n := refusals.Load(); n != 1 {
		t.Errorf("%d refreshes were refused, want only the first", n)
	}
}

package released_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/a2aserver"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	hostedSecret = "not-a-real-client-secret"
	hostedToken  = "not-a-real-access-token"
)

// version20 adds a route that withholds the client's tools, and an outside agent with OAuth and
// failed_is_crash. All its keys record their issuer, and its runs are indexed by principal.
func (w *fixtureWriter) version20() {
	w.put(w.tenant, "/v1/federation/routes/rte_chats", `{"route":{"match":{"labels":{"team":"chatting"}},
		"targets":[{"organization":"hooli"}],"no_client_tools":true}}`)

	const hosted = "http://" + fixtureServer + "/hosted"
	w.put(w.tenant, "/v1/tools/tool.hosted", `{"tool":{"kind":"a2a","config":{"url":"`+hosted+`/card",
		"max_data_classification":"internal","failed_is_crash":true,"oauth":{"grant":"client_credentials",
			"token_url":"`+hosted+`/token","client_id":"agentos","client_secret":"`+hostedSecret+`"}}}}`)
	w.put(w.tenant, "/v1/agents/agt_hosted", `{"agent":{"only_tool":"tool.hosted","run_defaults":{"max_wait_ms":60000}}}`)
	w.finish(w.tenant.Ask(w.t, "agt_hosted", "say hello"))

	keys := "/v1/admin/tenants/" + w.send(w.tenant, "GET", "/v1/whoami", nil).Str("tenant_id") + "/keys"
	keyID := w.send(w.tenant, "POST", keys, `{"principal_id":"svc_rotated"}`).Str("key.key_id")
	w.send(w.tenant, "POST", keys+"/"+keyID+":rotate", nil)
	w.expect(w.tenant, keys+"?principal_id=svc_rotated")
}

// serveHosted serves an outside agent that needs a token. Tokens are announced to last a second.
func (r *receiver) serveHosted(w http.ResponseWriter, req *http.Request) {
	_, secret, _ := req.BasicAuth()
	knowsSecret := secret == hostedSecret || req.PostFormValue("client_secret") == hostedSecret

	w.Header().Set("Content-Type", "application/json")
	switch {
	case req.URL.Path == "/hosted/token" && knowsSecret:
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"bearer","expires_in":1}`, hostedToken)
	case req.Header.Get("Authorization") != "Bearer "+hostedToken:
		w.WriteHeader(http.StatusUnauthorized)
	case req.URL.Path == "/hosted/card":
		fmt.Fprint(w, a2aserver.Card("Books trips.", "http://"+fixtureServer+"/hosted/rpc"))
	case req.URL.Path == "/hosted/rpc":
		r.hosted.ServeHTTP(w, req)
	default:
		http.NotFound(w, req)
	}
}

// checkHostedAgent checks that the stored secret still gets a token, and that a failed task with an
// explanation counts as a crash.
func checkHostedAgent(t *testing.T, tenant *harness.Client) {
	t.Helper()
	got := strings.Join(journal(t, tenant, tenant.Ask(t, "agt_hosted", "state FAILED")), "\n")

	for _, want := range []string{"The agent says: FAILED", "dependency_unavailable"} {
		if !strings.Contains(got, want) {
			t.Errorf("got the journal %s, want %s in it", got, want)
		}
	}
}

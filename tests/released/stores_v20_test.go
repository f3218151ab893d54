package released_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	hostedSecret = "not-a-real-client-secret"
	hostedToken  = "not-a-real-access-token"
)

// version20 adds a route that withholds the client's tools and restores values, an outside agent with
// OAuth and failed_is_crash, and triggers with the new options. All its keys record their issuer, and its
// runs are indexed by principal.
func (w *fixtureWriter) version20() {
	w.put(w.tenant, "/v1/federation/routes/rte_chats", `{"route":{"match":{"labels":{"team":"chatting"}},
		"targets":[{"organization":"hooli"}],"no_client_tools":true,"redact":"pol_default","restore_values":true}}`)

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

	w.signedTriggers()
}

const jiraPath = "/hooks/tnt_fixture/sch_jira"

// jiraHeader returns the header with which Jira would sign deliveredEvent.
func jiraHeader() []string {
	mac := hmac.New(sha256.New, []byte(triggerSecret))
	mac.Write([]byte(deliveredEvent))
	return []string{"X-Hub-Signature", fmt.Sprintf("sha256=%x", mac.Sum(nil))}
}

// signedTriggers stores triggers for Stripe and Jira. The event of the second has two failed runs.
func (w *fixtureWriter) signedTriggers() {
	w.put(w.tenant, "/v1/schedules/sch_stripe", `{"schedule":{"event":{"verify":"stripe","secret":"`+triggerSecret+`"},
		"run_request":{"agent_id":"agt_fixture","input":{"type":"text","text":"Book this payment."}}}}`)
	w.put(w.tenant, "/v1/schedules/sch_jira", `{"schedule":{
		"event":{"verify":"hmac","header":"X-Hub-Signature","secret":"`+triggerSecret+`","retry_failed":true},
		"run_request":{"agent_id":"agt_routine","run_options":{"max_steps":1},
			"input":{"type":"text","text":"/call tool.routine {\"amount\":1}"}}}}`)

	for range 2 {
		w.finish(w.tenant.Want(w.t, 202, "POST", jiraPath, deliveredEvent, jiraHeader()...).Str("run_id"))
	}
}

// checkRetriedEvent checks that the stored trigger still verifies its event, and retries it.
func checkRetriedEvent(t *testing.T, tenant *harness.Client) {
	t.Helper()
	if a := tenant.Want(t, 202, "POST", jiraPath, deliveredEvent, jiraHeader()...); a.At("duplicate") != false {
		t.Errorf("got %s, want a new run", a.Body)
	}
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

package released_test

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

const sealedHeader = "not-a-real-api-key"

// version21 adds a tool whose server checks a header, an outside agent without memory, and routes that adopt
// time limits and replace failed runs. The secrets of all its tools are sealed. Runs have names and retries.
func (w *fixtureWriter) version21() {
	w.put(w.tenant, "/v1/tools/tool.sealed", `{"tool":{"kind":"http","config":{"url":"http://`+fixtureServer+`/sealed",
		"headers":{"X-Key":"`+sealedHeader+`"},"signing_secret":"not-a-real-secret"}}}`)
	w.put(w.tenant, "/v1/agents/agt_sealed", `{"agent":{"tool_ids":["tool.sealed"]}}`)
	w.put(w.tenant, "/v1/tools/tool.forgetful", `{"tool":{"kind":"a2a","config":{"url":"http://`+fixtureServer+`",
		"max_data_classification":"internal","stateless":true,"repeat_message":true,"share_memory":true}}}`)

	w.put(w.tenant, "/v1/federation/routes/rte_patient", `{"route":{"match":{"labels":{"team":"patient"}},
		"targets":[{"organization":"hooli"}],"adopt_timeout":true}}`)

	w.put(w.tenant, "/v1/federation/routes/rte_failing", `{"route":{"match":{"labels":{"team":"failing"}},
		"targets":[{"organization":"hooli"},{"local":true,"weight":0}],"on_failure":"replace","slow_after_ms":2000,"sticky":"user"}}`)

	w.put(w.admin, "/v1/admin/issuers/operators", `{"issuer":{"url":"http://`+fixtureServer+`","audiences":["operators"],
		"login":{"client_id":"operators","console_url":"https://agentos.example.com","admin_console_url":"https://127.0.0.1:8424"},
		"rules":[{"name":"operators","claims":{"groups":["operators"]},"tenant_id":"tnt_fixture","roles":["tenant_user"]}]}}`)

	w.namedAndRetriedRun()
}

// namedAndRetriedRun stores a run with the names of its creator and its approver, and with a retry.
func (w *fixtureWriter) namedAndRetriedRun() {
	key := w.send(w.admin, "POST", "/v1/admin/tenants/tnt_fixture/keys",
		`{"principal_id":"usr_named","display_name":"Named User","roles":["tenant_admin"]}`)
	named := w.tenant.As(key.Str("key.secret"))

	runID := named.Ask(w.t, "agt_fixture", `/call tool.echo {"refund":30}`, `"tooling":{"require_approval":["tool.echo"]}`)
	await(w.t, named, "GET", "/v1/calls?run_id="+runID, nil, func(a harness.Answer) bool { return a.At("calls.0") != nil })
	approve(w.t, named, runID)

	retry := w.send(named, "POST", "/v1/agents/agt_fixture/runs?retry_of="+runID, harness.Body("/say again", nil))
	w.finish(retry.Str("run.run_id"))
	w.finish(runID)
}

func serveSealed(w http.ResponseWriter, req *http.Request) {
	key := cmp.Or(req.Header.Get("X-Key"), req.URL.Query().Get("api_key"))
	fmt.Fprintf(w, `"authorized: %t"`, key == sealedHeader)
}

// checkSealedTool checks that the stored header still reaches the tool's server.
func checkSealedTool(t *testing.T, tenant *harness.Client) {
	t.Helper()
	got := strings.Join(journal(t, tenant, tenant.Ask(t, "agt_sealed", "/call tool.sealed {}")), "\n")

	if want := "authorized: true"; !strings.Contains(got, want) {
		t.Errorf("got the journal %s, want %s in it", got, want)
	}
}

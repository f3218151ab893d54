package api_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/tenancy"
)

// A node that can't follow a run any longer cuts the stream. That is no answer, so the retry at
// another node must get the same run, although the client doesn't mark it as a retry.
func TestAgentModel_CutStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var options api.Options
		w := newWorld(t, func(o *api.Options) { options = *o })
		options.Events = event.New(event.Options{Store: w.store})
		failing, err := api.New(options)
		w.must(err)
		key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
		const body = `{"model":"agent/agt_a","stream":true,"messages":[{"role":"user","content":"/wait 25s"}]}`

		first, cut := httptest.NewRecorder(), make(chan any)
		go func() {
			defer func() { cut <- recover() }()
			r := httptest.NewRequest("POST", "/v1/chat/completions", strings.NewReader(body))
			r.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + key}}
			failing.Handler().ServeHTTP(first, r)
		}()
		<-time.After(20 * time.Second) // a keep-alive has begun the stream
		options.Events.Close()
		if p := <-cut; p != any(http.ErrAbortHandler) || first.Body.Len() == 0 {
			t.Fatalf("the stream ends with %v after %q", p, first.Body)
		}

		retry := w.want(200, request{method: "POST", path: "/v1/chat/completions", key: key, body: body})
		if got, want := retry.Header.Get("X-AgentOS-Run-Id"), first.Header().Get("X-AgentOS-Run-Id"); got != want {
			t.Errorf("the retry gets the run %s, want %s", got, want)
		}
	})
}

// The id of a client's tool call brings back the steps of its run, but only for that run's principal.
func TestAgentModel_Steps(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	own, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	other, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	ask := func(key, more string) *answer {
		body := `{"model":"agent/agt_a","tools":[{"type":"function","function":{"name":"lookup"}}],"messages":[` +
			`{"role":"user","content":"/call tool.echo {}\n/call lookup {}\n/say done"}` + more + `]}`
		return w.want(200, request{method: "POST", path: "/v1/chat/completions", key: key, body: body})
	}
	callID := history.ClientCallID(ask(own, "").Header.Get("X-AgentOS-Run-Id"), 0)
	result := fmt.Sprintf(`,{"role":"assistant","tool_calls":[{"id":%q,"type":"function",`+
		`"function":{"name":"lookup","arguments":"{}"}}]},{"role":"tool","tool_call_id":%[1]q,"content":"found"}`, callID)
	// The built-in model counts its earlier turns, so it only gets to /say with the first run's step.
	for key, want := range map[string]string{own: `"content":"done"`, other: `"finish_reason":"tool_calls"`} {
		if a := ask(key, result); !strings.Contains(string(a.raw), want) {
			t.Errorf("want %s in %s", want, a.raw)
		}
	}
}

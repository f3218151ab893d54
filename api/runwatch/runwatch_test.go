package runwatch_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/api/a2a"
	"github.com/nexixai/agentos/api/mcp"
)

// lagging is the API of a node that learns of a run's question only through a linearizable read.
type lagging struct{ caughtUp, answered atomic.Bool }

func (n *lagging) RoundTrip(r *http.Request) (*http.Response, error) {
	const (
		run  = `{"run":{"run_id":"run_1","agent_id":"agt_1","status":%q%s}}`
		call = `{"run_id":"run_1","tool_call_id":"tcall_1","needs":"answer","input":{"question":"Which?"}}`
	)
	if r.URL.Query().Get("consistency") == "linearizable" {
		n.caughtUp.Store(true)
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	switch {
	case strings.HasSuffix(r.URL.Path, "/tcall_1:resolve"):
		n.answered.Store(true)
		fmt.Fprintf(w, `{"call":%s}`, call)
	case n.answered.Load():
		w.WriteHeader(http.StatusForbidden) // ends the wait for the run
	case r.URL.Path == "/v1/calls":
		fmt.Fprintf(w, `{"calls":[%s]}`, call)
	case n.caughtUp.Load():
		fmt.Fprintf(w, run, "running", `,"waiting":{"for":"call","calls":[`+call+`]}`)
	default:
		fmt.Fprintf(w, run, "running", "")
	}
	return w.Result(), nil
}

// Behind a load balancer, an answer may reach a node that hasn't applied the question yet.
func TestCatchUp(t *testing.T) {
	rpc := func(method, params string) api.RPCRequest {
		return api.RPCRequest{JSONRPC: "2.0", ID: []byte("1"), Method: method, Params: []byte(params)}
	}
	for name, answer := range map[string]func(http.ResponseWriter, *http.Request, *lagging){
		"MCP": func(w http.ResponseWriter, r *http.Request, n *lagging) {
			const params = `{"name":"answer_question","arguments":{"run_id":"run_1","question_id":"tcall_1","answer":"Red"}}`
			mcp.Protocol{}.Serve(w, r, &api.MCPRequest{RPCRequest: rpc("tools/call", params), API: n, Wait: time.Minute})
		},
		"A2A": func(w http.ResponseWriter, r *http.Request, n *lagging) {
			const params = `{"message":{"messageId":"m","taskId":"run_1","role":"ROLE_USER","parts":[{"text":"Red"}]}}`
			q := &api.A2ARequest{RPCRequest: rpc("SendMessage", params), API: n, Version: "1.0", AgentID: "agt_1"}
			fmt.Fprintf(w, "%s", a2a.Protocol{}.Answer(r.Context(), q).Body)
		},
	} {
		w, n := httptest.NewRecorder(), new(lagging)
		if answer(w, httptest.NewRequest("POST", "/", nil), n); !n.answered.Load() {
			t.Errorf("%s: the question wasn't answered: %s", name, w.Body)
		}
	}
}

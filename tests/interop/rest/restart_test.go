package rest_test

import (
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// listen serves at address until stop is called, or the test ends.
func listen(t *testing.T, address string, handler http.Handler) (stop func()) {
	server, listener := &http.Server{Handler: handler}, must(net.Listen("tcp", address))
	server.SetKeepAlivesEnabled(false) // a call on a connection that is being closed has an unknown outcome
	go server.Serve(listener)
	stop = func() { server.Close(); listener.Close() }
	t.Cleanup(stop)
	return stop
}

// TestRestart: calls of each kind succeed once their server is back, and each has its effect once.
//
// Requirements: A4.
func TestRestart(t *testing.T) {
	t.Parallel()
	w, address, mux, outside := newWorld(t), freeAddress(), http.NewServeMux(), new(a2aserver.Agent)
	var effects, crashes atomic.Int32
	mux.Handle("/", outside)
	mux.HandleFunc("/op", func(http.ResponseWriter, *http.Request) { effects.Add(1) })
	mux.Handle("/mcp", mcpserver.Start(t, mcpserver.Sessions, mcpserver.Tool{
		Name: "op", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
			if crashes.Add(-1) >= 0 {
				panic(http.ErrAbortHandler)
			}
			return mcpserver.Text(fmt.Sprint(effects.Add(1)))
		},
	}))
	outside.SetCard(a2aserver.Card("Answers.", "http://"+address+"/"))
	stop := listen(t, address, mux)
	var toolIDs, calls, runIDs []string
	for _, c := range []struct{ kind, path, config, call string }{
		{"http", "/op", "", " {}"},
		{"mcp", "/mcp", "", ".op {}"},
		{"a2a", "", `,"max_data_classification":"restricted"`, ` {"text":"say hi"}`},
		{"rest", "", `,"operations":[{"name":"op","method":"POST","path":"/op"}]`, ".op {}"},
	} {
		for name, setting := range map[string]string{"read": `"idempotent":true`, "write": `"idempotent":false`} {
			toolID := "tool." + c.kind + "_" + name
			w.Want(t, 201, "PUT", "/v1/tools/"+toolID,
				harness.JSON(`{"tool":{"kind":%q,%s,"retry_for_ms":120000,"config":{"url":"http://%s"%s}}}`, c.kind, setting, address+c.path, c.config))
			toolIDs, calls = append(toolIDs, toolID), append(calls, toolID+c.call)
		}
	}
	w.putAgent(toolIDs...)
	stop()
	for _, call := range calls {
		runIDs = append(runIDs, w.start(call))
	}
	for _, runID := range runIDs {
		w.awaitEvent(runID, "agentos.tool.call.requested")
	}
	back := time.Now().Add(form.Pick(2*time.Second, 20*time.Second))
	w.await("the end of the outage", func() bool { return time.Now().After(back) })
	listen(t, address, mux)
	for _, runID := range runIDs {
		w.outcome(runID, "status:ok")
	}
	if got := int(effects.Load()) + len(outside.Messages()); got != len(calls) {
		t.Errorf("got %d effects, want %d", got, len(calls))
	}

	crashes.Store(1)
	w.outcome(w.start("tool.mcp_read.op {}"), "status:ok")
	crashes.Store(1)
	w.outcome(w.start("tool.mcp_write.op {}"), "may have had its effect")
}

package tools_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// TestMCPSessions reaches the reference server of the TypeScript SDK by each transport. Its switch
// for logging is state of the session, which a run keeps and no other run sees.
//
// Requirements: A4.
func TestMCPSessions(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "npm", "node")
	dir := harness.NodeModules(t, "servers")
	const everything = "node_modules/@modelcontextprotocol/server-everything/dist/index.js"
	d := harness.Up(t, suite.Binary(t))
	c := d.Client(d.Key(t, "tnt_demo", "tenant_admin"))
	for transport, path := range map[string]string{"streamableHttp": "/mcp", "sse": "/sse", "stdio": ""} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			var starter harness.Starter
			name := strings.ToLower(transport)
			if path == "" {
				worker := starter.Launch(t, dir, nil, d.Argv("tools", "serve", "--queue", name, "--mcp", "node "+everything))
				if !harness.Poll(2*time.Minute, 50*time.Millisecond, func() bool { return strings.Contains(worker.Output(), "serving tool.") }) {
					t.Fatalf("the worker doesn't serve:\n%s", worker.Output())
				}
			} else {
				port, err := ports.Free(1)
				if err != nil {
					t.Fatal(err)
				}
				address := fmt.Sprintf("127.0.0.1:%d", port)
				server := starter.Launch(t, dir, []string{fmt.Sprintf("PORT=%d", port)}, []string{"node", everything, transport})
				if !harness.Poll(2*time.Minute, 50*time.Millisecond, func() bool {
					conn, err := net.Dial("tcp", address)
					return err == nil && conn.Close() == nil
				}) {
					t.Fatalf("the server doesn't listen:\n%s", server.Output())
				}
				run(t, dir, nil, d.Argv("tools", "add", name, "--mcp", "http://"+address+path)...)
			}
			checkEverything(t, c, name, path != "")
		})
	}
}

// checkEverything has runs call the reference server, which is tool.NAME.
func checkEverything(t *testing.T, c *harness.Client, name string, asks bool) {
	c.Want(t, 201, "PUT", "/v1/agents/agt_"+name, harness.JSON(`{"agent":{"model_ref":"tier:fast","tool_ids":["tool.%s","tool.ask"]}}`, name))
	call := func(tool string) string { return "/call tool." + name + "." + tool + " {}\n" }
	create := func(text string) string {
		return c.Want(t, 201, "POST", "/v1/agents/agt_"+name+"/runs", harness.Body(text, nil)).Str("run.run_id")
	}
	question := func(runID string) (resolve string) {
		t.Helper()
		var got harness.Answer
		if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
			got = c.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
			return got.Str("run.waiting.calls.0.needs") == "answer"
		}) {
			t.Fatalf("nothing is asked: %s", got.Body)
		}
		return "/v1/runs/" + runID + "/calls/" + got.Str("run.waiting.calls.0.tool_call_id") + ":resolve"
	}
	lastOutcome := func(runID string) (last harness.Event) {
		for _, e := range c.Journal(t, runID) {
			if e.Type == "agentos.tool.call.completed" {
				last = e
			}
		}
		return last
	}
	toggle := call("toggle-simulated-logging")
	first := create(toggle + `/call tool.ask {"question":"Go on?"}` + "\n" + toggle)
	resolve := question(first)
	if e := lastOutcome(create(toggle)); !strings.HasPrefix(e.Str("output"), "Started") {
		t.Errorf("another run: %v", e.Payload)
	}
	c.Want(t, 200, "POST", resolve, harness.JSON(`{"resolve":{"output":"yes"}}`))
	if e := lastOutcome(first); !strings.HasPrefix(e.Str("output"), "Stopped") {
		t.Errorf("after a wait: %v", e.Payload)
	}
	if e := lastOutcome(create(call("get-tiny-image"))); e.Str("images.0.media_type") != "image/png" || e.Str("output.0.text") == "" {
		t.Errorf("an image: %v", e.Payload)
	}
	if !asks {
		return
	}
	asking := create(call("trigger-elicitation-request"))
	c.Want(t, 200, "POST", question(asking), harness.JSON(`{"resolve":{"output":{"name":"Ann"}}}`))
	if got := fmt.Sprint(lastOutcome(asking).Payload); !strings.Contains(got, "Ann") || !strings.Contains(got, `"integer": 42`) {
		t.Errorf("an answer with defaults: %s", got)
	}
}

package tools_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// TestMCPServer adds a published MCP server over HTTP, has a run call its tools, and kills it in the middle of a call: the model is told that
// the outcome is unknown, and the call isn't repeated.
//
// Requirements: A4.
func TestMCPServer(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "npm", "node")
	dir := harness.NodeModules(t, "servers")
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	var starter harness.Starter
	start := func() *harness.Process {
		p := starter.Launch(t, dir, []string{fmt.Sprintf("PORT=%d", port)}, []string{"node", "node_modules/@modelcontextprotocol/server-everything/dist/index.js", "streamableHttp"})
		if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool {
			conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
			return err == nil && conn.Close() == nil
		}) {
			t.Fatalf("the server doesn't listen:\n%s", p.Output())
		}
		return p
	}
	server := start()
	d := harness.Up(t, suite.Binary(t))
	if out := run(t, dir, nil, d.Argv("tools", "add", "everything", "--mcp", fmt.Sprintf("http://127.0.0.1:%d/mcp", port))...); !strings.Contains(out.Stdout, "tool.everything.get-sum") {
		t.Fatalf("adding it prints\n%s\n%s", out.Stdout, out.Stderr)
	}
	c := d.Client(d.Key(t, "tnt_demo", "tenant_admin"))
	c.Want(t, 201, "PUT", "/v1/agents/agt_all", map[string]any{"agent": map[string]any{"model_ref": "tier:fast", "tool_ids": []string{"tool.everything"}}})
	create := func(text string) string {
		return c.Want(t, 201, "POST", "/v1/agents/agt_all/runs", harness.Body(text, nil)).Str("run.run_id")
	}
	calls := func(runID string) (all []harness.Event) {
		for _, e := range c.Journal(t, runID) {
			if e.Type == "agentos.tool.call.completed" {
				all = append(all, e)
			}
		}
		return all
	}
	all := calls(create("/call tool.everything.get-sum {\"a\":2,\"b\":3}\n/call tool.everything.get-structured-content {\"location\":\"New York\"}\n/call tool.everything.get-sum {\"a\":\"x\"}"))
	if len(all) != 3 || !strings.Contains(all[0].Str("output"), "5") || all[1].Str("output.conditions") == "" || all[2].Str("error.code") != "invalid_request" {
		t.Errorf("its tools: %v", all)
	}

	const session = "Session initialized" // the server logs it before the notification that confirms it, and the call
	before := strings.Count(server.Output(), session)
	long := create(`/call tool.everything.trigger-long-running-operation {"duration":600,"steps":600}`)
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		log := server.Output()
		return strings.Count(log, session) > before && strings.Count(log[strings.LastIndex(log, session):], "POST request") == 2
	}) {
		t.Fatalf("the call doesn't arrive:\n%s", server.Output())
	}
	server.Signal(t, 9)
	if all = calls(long); len(all) != 1 || all[0].Str("error.code") != "dependency_unavailable" || all[0].Str("error.details.outcome") != "unknown" {
		t.Errorf("killed in the middle of a call: %v", all)
	}
	start()
	if all = calls(create(`/call tool.everything.echo {"message":"again"}`)); len(all) != 1 || all[0].Str("output") != "Echo: again" {
		t.Errorf("started again: %v", all)
	}

	headers := filepath.Join(dir, "headers")
	if err := os.WriteFile(headers, []byte("Authorization: Bearer s3cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	worker := starter.Launch(t, d.Dir, d.Env, d.Argv("tools", "serve", "--queue", "behind", "--mcp-url", fmt.Sprintf("http://127.0.0.1:%d/mcp", port), "--header-file", headers))
	if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool { return strings.Contains(worker.Output(), "serving tool.behind") }) {
		t.Fatalf("the server isn't served:\n%s", worker.Output())
	}
	c.Want(t, 200, "PUT", "/v1/agents/agt_all", map[string]any{"agent": map[string]any{"model_ref": "tier:fast", "tool_ids": []string{"tool.behind"}}})
	if all = calls(create(`/call tool.behind.echo {"message":"hello"}`)); len(all) != 1 || all[0].Str("output") != "Echo: hello" || strings.Contains(worker.Output(), "s3cret") {
		t.Errorf("behind a worker: %v\n%s", all, worker.Output())
	}
}

package tools_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// children returns the processes that a process has started.
func children(t *testing.T, pid int) (pids []int) {
	t.Helper()
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range lists {
		raw, _ := os.ReadFile(name) // the thread may have ended
		for _, field := range strings.Fields(string(raw)) {
			child, err := strconv.Atoi(field)
			if err != nil {
				t.Fatal(err)
			}
			pids = append(pids, child)
		}
	}
	return pids
}

// TestServe_MCP serves a published MCP server from this machine, which the nodes can't reach, has runs call its tools, and kills it in the
// middle of a call: the model is told that the outcome is unknown, and the next call reaches the server again.
//
// Requirements: A4.
func TestServe_MCP(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "npm", "node")
	dir := harness.NodeModules(t, "servers")
	files := filepath.Join(dir, "files")
	if err := os.Mkdir(files, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(files, "note"), []byte("Call Ann."), 0o600); err != nil {
		t.Fatal(err)
	}
	slow := filepath.Join(files, "slow")
	if err := syscall.Mkfifo(slow, 0o600); err != nil {
		t.Fatal(err)
	}

	d := harness.Up(t, suite.Binary(t))
	var starter harness.Starter
	worker := starter.Launch(t, dir, nil, d.Argv("tools", "serve", "--queue", "files", "--mcp", "node node_modules/@modelcontextprotocol/server-filesystem/dist/index.js '"+files+"'"))
	if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool { return strings.Contains(worker.Output(), "serving tool.files") }) {
		t.Fatalf("the worker doesn't serve:\n%s", worker.Output())
	}
	c := d.Client(d.Key(t, "tnt_demo", "tenant_admin"))
	c.Want(t, 201, "PUT", "/v1/agents/agt_files", map[string]any{"agent": map[string]any{"model_ref": "tier:fast", "tool_ids": []string{"tool.files"}}})
	create := func(name string) string {
		return c.Want(t, 201, "POST", "/v1/agents/agt_files/runs", harness.Body(fmt.Sprintf(`/call tool.files.read_text_file {"path":%q}`, filepath.Join(files, name)), nil)).Str("run.run_id")
	}
	outcome := func(runID string) harness.Event {
		t.Helper()
		for _, e := range c.Journal(t, runID) {
			if e.Type == "agentos.tool.call.completed" {
				return e
			}
		}
		t.Fatalf("run %s has no outcome of its call; the worker says\n%s", runID, worker.Output())
		return harness.Event{}
	}
	if e := outcome(create("note")); e.Str("output.content") != "Call Ann." {
		t.Errorf("reading a file: %v", e.Payload)
	}
	if e := outcome(create("none")); e.Str("status") != "error" || e.Str("error.code") != "invalid_request" {
		t.Errorf("reading a file that isn't there: %v", e.Payload)
	}

	reading := create("slow")
	var pipe *os.File
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool { // it can be opened once the server reads it
		var err error
		pipe, err = os.OpenFile(slow, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil
	}) {
		t.Fatalf("the call doesn't arrive:\n%s", worker.Output())
	}
	defer pipe.Close()
	for _, pid := range children(t, worker.Pid()) {
		// The process of the previous run may just have ended by itself.
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			t.Error(err)
		}
	}
	if e := outcome(reading); e.Str("error.details.outcome") != "unknown" {
		t.Errorf("killed in the middle of a call: %v", e.Payload)
	}
	if e := outcome(create("note")); e.Str("output.content") != "Call Ann." {
		t.Errorf("after the server was started again: %v", e.Payload)
	}
	worker.Signal(t, syscall.SIGTERM)
	if code := worker.Wait(t, time.Minute); code != 0 {
		t.Errorf("the worker ended with %d:\n%s", code, worker.Output())
	}
}

package onenode_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// foreignModule copies docs/examples into a module of its own that requires this one.
func foreignModule(t *testing.T) string {
	t.Helper()
	const own, foreign = "github.com/nexixai/agentos", "example.com/custom"
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	dir, examples := t.TempDir(), os.DirFS(filepath.Join(root, "docs", "examples"))
	if err := os.CopyFS(dir, examples); err != nil {
		t.Fatal(err)
	}
	rewrite := func(from, to, old, replacement string) {
		text, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(to, []byte(strings.ReplaceAll(string(text), old, replacement)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	sources, _ := fs.Glob(examples, "*/*.go")
	for _, name := range sources {
		rewrite(filepath.Join(dir, name), filepath.Join(dir, name), own+"/docs/examples", foreign)
	}
	rewrite(filepath.Join(root, "go.mod"), filepath.Join(dir, "go.mod"), "module "+own, "module "+foreign)

	// A workspace reuses the compiled packages. With a replace directive, all would be compiled again.
	if out := harness.Command(t, time.Minute, dir, nil, "go", "work", "init", ".", root); out.Code != 0 {
		t.Fatalf("go work init: got exit code %d, want 0\n%s", out.Code, out.Stderr)
	}
	return dir
}

// linesServer speaks the protocol of the example backend. It calls the tool, and then repeats its result.
func linesServer(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Request struct {
			Messages []struct{ Role, Content string }
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil || len(body.Request.Messages) == 0 {
		http.Error(w, "no chat", http.StatusBadRequest)
		return
	}
	if last := body.Request.Messages[len(body.Request.Messages)-1]; last.Role == "tool" {
		fmt.Fprintf(w, `{"whole":{"FinishReason":"stop","Message":{"role":"assistant","content":%q}}}`, last.Content)
		return
	}
	fmt.Fprint(w, `{"whole":{"FinishReason":"tool_calls","Message":{"role":"assistant",
		"tool_calls":[{"tool_call_id":"c1","name":"books_read","arguments":{"name":"travel.md"}}]}}}`)
}

// TestExtension builds the examples in another module, and completes a run with their backend and
// their kind of tool.
//
// Requirements: V3, Q4.
func TestExtension(t *testing.T) {
	t.Parallel()
	program := harness.Compile(t, foreignModule(t), "./custom", "custom", "")
	server := httptest.NewServer(http.HandlerFunc(linesServer))
	defer server.Close()
	port, err := ports.Free(5)
	if err != nil {
		t.Fatal(err)
	}
	data, shelf := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(shelf, "travel.md"), []byte("Take the train."), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"AGENTOS_INIT=true", "AGENTOS_DATA_DIR=" + data, "SHELF_DIR=" + shelf, "LINES_URL=" + server.URL}
	for i, name := range []string{"API", "FEDERATION", "CLUSTER", "GOSSIP", "ADMIN"} {
		env = append(env, fmt.Sprintf("AGENTOS_%s_LISTEN=127.0.0.1:%d", name, port+i))
	}
	p := new(harness.Starter).Launch(t, data, env, []string{program})
	keyFile := filepath.Join(data, "platform_admin.key")
	cli := func(args ...string) harness.Outcome {
		at := []string{suite.Binary(t), fmt.Sprintf("--api-url=http://127.0.0.1:%d", port), "--key-file=" + keyFile}
		return harness.Command(t, soon, shelf, nil, append(at, args...)...)
	}
	if !harness.Poll(soon, 100*time.Millisecond, func() bool { return cli("tenants", "get", "tnt_demo").Code == 0 }) {
		t.Fatalf("the node doesn't start:\n%s", p.Output())
	}
	for _, step := range [][4]string{
		{"tenants", "update", "tnt_demo", `{"entitlements": {"model_backends_allowed": ["lines"]}}`},
		{"tools", "put", "tool.books.read", `{"kind": "shelf", "config": {"folder": "."}}`},
		{"agents", "put", "agt_reader", `{"name": "Reader", "model_ref": "lines/echo-1", "tool_ids": ["tool.books.read"]}`},
	} {
		if err := os.WriteFile(filepath.Join(shelf, "body.json"), []byte(step[3]), 0o600); err != nil {
			t.Fatal(err)
		}
		if out := cli(step[0], step[1], step[2], "--file=body.json"); out.Code != 0 {
			t.Fatalf("%v: %s", step, out.Stderr)
		}
	}
	out := cli("runs", "create", "--agent=agt_reader", "--watch", "--output=json", "--text=How do I travel?")
	if out.Code != 0 || !strings.Contains(out.Stdout, "Take the train.") || !strings.Contains(out.Stdout, `"lines"`) {
		t.Errorf("exit code %d:\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
}

package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

const stock = `{"tool_id":"tool.stock","tenant_id":"tnt_a","kind":"worker","description":"Old.","approval":"always","config":{"queue":"stock","timeout_ms":30000}}`

// TestTools_approval: whether people are asked before a tool is called is seen where the tool is.
func TestTools_approval(t *testing.T) {
	node := map[string]string{"GET /v1/tools/tool.stock": `{"tool":` + stock + `}`, "GET /v1/tools": `{"tools":[` + stock + `],"next_cursor":null}`}
	for _, args := range [][]string{{"tools", "get", "tool.stock"}, {"tools", "list"}} {
		if out, voice, _ := told(t, node, args...); !strings.Contains(out, "always") {
			t.Errorf("%q:\n%s%s", args, out, voice)
		}
	}
}

// TestToolsPut_readOnly: "tools put" accepts the read-only fields that "tools get" prints, and
// doesn't send them.
func TestToolsPut_readOnly(t *testing.T) {
	const printed = `{"tool":{"tool_id":"tool.a","tenant_id":"tnt_a","kind":"mcp","name":"a","server":"tool.b",
		"offers":[{"name":"b"}],"left_out":[{"name":"c"}],"card":{"name":"d"},
		"created_at":"2026-12-01T00:00:00Z","updated_at":"2026-12-01T00:00:00Z"}}`
	var sent struct{ Tool map[string]json.RawMessage }
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewDecoder(r.Body).Decode(&sent)
		_, _ = w.Write([]byte(printed))
	}))
	defer node.Close()
	file := filepath.Join(t.TempDir(), "tool.json")
	if err := os.WriteFile(file, []byte(printed), 0o600); err != nil {
		t.Fatal(err)
	}
	a := testApp()
	args := []string{"tools", "put", "tool.a", "--file", file, "--api-url", node.URL, "--key-file", someKey(t)}
	if code := a.Run(t.Context(), args); code != cli.ExitOK || sent.Tool == nil {
		t.Fatalf("got exit code %d and the request %s, want 0 and a tool: %s", code, sent.Tool, a.Err)
	}
	for _, field := range resourcekind.Of("tool").ReadOnly {
		if !strings.Contains(printed, `"`+field+`":`) {
			t.Errorf("the test's tool must set %s", field)
		}
		if got, ok := sent.Tool[field]; ok {
			t.Errorf("%s: got %s in the request, want it omitted", field, got)
		}
	}
}

// TestToolsServe_defined: flags that describe a tool don't change one that is there, and people are told.
func TestToolsServe_defined(t *testing.T) {
	node := map[string]string{"GET /v1/tools/tool.stock": `{"tool":` + stock + `}`, "POST /v1/tools:fetch": `{"error":{"code":"forbidden","message":"No."}}`}
	serve := []string{"tools", "serve", "--queue", "stock", "--command", "cat", "--timeout", "30s"}
	if _, voice, _ := told(t, node, serve...); strings.Contains(voice, "flags are ignored") {
		t.Errorf("what is as it was is warned of:\n%s", voice)
	}
	_, voice, _ := told(t, node, append(serve, "--description", "New.", "--idempotent")...)
	if !strings.Contains(voice, "flags are ignored: --description, --idempotent") || !strings.Contains(voice, "agentos tools put tool.stock") {
		t.Errorf("ignored flags:\n%s", voice)
	}
	_, voice, code := told(t, node, "tools", "serve", "--queue", "stock", "--command", "no_such_program x")
	if code != cli.ExitUsage || strings.Contains(voice, "serving") {
		t.Errorf("a program that isn't there: code %d\n%s", code, voice)
	}
}

// A worker whose node fails while the worker starts goes on with the next node.
func TestToolsServe_nodeFailsAtStart(t *testing.T) {
	fallback := fixedNode(map[string]string{
		"GET /v1/tools/tool.stock": `{"tool":` + stock + `}`,
		"POST /v1/tools:fetch":     `{"error":{"code":"forbidden","message":"No."}}`,
	})
	defer fallback.Close()

	failing := map[string]string{
		"PUT /v1/tools/tool.stock": `{"error":{"code":"dependency_unavailable","message":"Stopping.","retryable":true}}`,
	}
	_, voice, _ := told(t, failing, "tools", "serve", "--queue", "stock", "--command", "cat", "--fallback-url", fallback.URL)
	if !strings.Contains(voice, "serving tool.stock") {
		t.Errorf("got no start at the second node:\n%s", voice)
	}
}

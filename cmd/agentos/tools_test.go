package main

import (
	"strings"
	"testing"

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

// TestToolsServe_defined: flags that describe a tool don't change one that is there, and people are told.
func TestToolsServe_defined(t *testing.T) {
	node := map[string]string{"GET /v1/tools/tool.stock": `{"tool":` + stock + `}`, "POST /v1/tools:fetch": `{"error":{"code":"forbidden","message":"No."}}`}
	serve := []string{"tools", "serve", "--queue", "stock", "--command", "cat", "--timeout", "30s"}
	if _, voice, _ := told(t, node, serve...); strings.Contains(voice, "no effect") {
		t.Errorf("what is as it was is warned of:\n%s", voice)
	}
	_, voice, _ := told(t, node, append(serve, "--description", "New.", "--idempotent")...)
	if !strings.Contains(voice, "no effect: --description, --idempotent") || !strings.Contains(voice, "agentos tools put tool.stock") {
		t.Errorf("ignored flags:\n%s", voice)
	}
	_, voice, code := told(t, node, "tools", "serve", "--queue", "stock", "--command", "no_such_program x")
	if code != cli.ExitUsage || strings.Contains(voice, "serving") {
		t.Errorf("a program that isn't there: code %d\n%s", code, voice)
	}
}

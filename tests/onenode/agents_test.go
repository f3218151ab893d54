package onenode_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// TestAgents_Document runs every code block of the first tutorial, and of the guides that continue it, in one shell. It changes only
// their ports, and checks what they print.
func TestAgents_Document(t *testing.T) {
	t.Parallel()
	followGuides(t, "tools", "change-an-agent", "conversations", "approvals", "structured-output", "webhooks", "schedules")
}

// TestApply_Document does the same for the guide to apply and replay, with the example directory.
//
// Requirements: A7.
func TestApply_Document(t *testing.T) {
	t.Parallel()
	followGuides(t, "apply")
}

// TestCompanyData_Document does the same for the guide to documents and callers.
//
// Requirements: A8.
func TestCompanyData_Document(t *testing.T) {
	t.Parallel()
	followGuides(t, "company-data")
}

// copyExample copies the guides and the support desk's files to where the guides expect them, with another port for the shop.
func copyExample(t *testing.T, dir string, shop int) {
	t.Helper()
	to := filepath.Join(dir, "docs/examples/desk")
	err := errors.Join(
		os.CopyFS(to, os.DirFS("../../docs/examples/desk")), os.CopyFS(filepath.Join(dir, "docs/how-to"), os.DirFS("../../docs/how-to")))
	files, _ := filepath.Glob(to + "/*/*.yaml")
	for i := 0; i < len(files) && err == nil; i++ {
		var text []byte
		if text, err = os.ReadFile(files[i]); err == nil {
			err = os.WriteFile(files[i], []byte(strings.ReplaceAll(string(text), "3002", strconv.Itoa(shop))), 0o600)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func followGuides(t *testing.T, guides ...string) {
	harness.Needs(t, "bash", "curl", "jq", "python3")
	d := harness.NewDeployment(t, suite.Binary(t)) // the tutorial starts it
	d.StateDir = filepath.Join(d.Dir, ".agentos")
	server := mcpserver.Start(t, mcpserver.Sessions, mcpserver.Tool{Name: "echo", Call: func(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
		var in struct{ Message string }
		_ = json.Unmarshal(c.Arguments, &in)
		return mcpserver.Text("Echo: " + in.Message)
	}})
	const cut = "=== the next block ==="
	shop, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	copyExample(t, d.Dir, shop)
	script := "set -euo pipefail\ntrap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n" // also if a block fails
	found := blocks(t, "tutorials/first-agent.md")
	for _, guide := range guides {
		more := blocks(t, "how-to/"+guide+".md")
		if len(more) == 0 {
			t.Errorf("docs/how-to/%s.md has no commands: the search is broken", guide)
		}
		found = slices.Insert(found, len(found)-1, more...) // the tutorial's last block stops everything
	}
	for _, b := range found {
		if b.language != "sh" {
			t.Errorf("docs/%s:%d: nothing runs a block of %s", b.document, b.line, b.language)
		}
		script += strings.NewReplacer("http://localhost:3001", server.URL, "3002", strconv.Itoa(shop)).Replace(b.code) + "echo; echo '" + cut + "'\n"
	}
	if err := os.Symlink(suite.Binary(t), filepath.Join(d.Dir, "agentos")); err != nil {
		t.Fatal(err)
	}
	env := []string{"PATH=" + d.Dir + string(os.PathListSeparator) + os.Getenv("PATH"), "AGENTOS_BASE_PORT=" + strconv.Itoa(d.BasePort)}
	out := harness.Command(t, 5*time.Minute, d.Dir, env, "bash", "-c", script)
	parts := strings.Split(out.Stdout, cut)
	if out.Code != 0 || len(parts) != len(found)+1 {
		t.Fatalf("exit code %d in block %d\n%s\n%s", out.Code, len(parts), out.Stdout, out.Stderr)
	}
	for i, b := range found {
		printed(t, b, parts[i])
	}
}

package tools_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// quiet returns the environment that disables the linter's telemetry and update check.
func quiet() []string {
	return []string{"REDOCLY_TELEMETRY=off", "REDOCLY_SUPPRESS_UPDATE_NOTICE=true"}
}

// TestRedocly checks that Redocly's linter finds no errors in the contracts, and that it locates an error that the test inserts.
//
// Requirements: Q1.
func TestRedocly(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "npm", "node")
	dir := harness.NodeModules(t, ".")
	mustCopy(t, "redocly.yaml", filepath.Join(dir, "redocly.yaml"))
	mustContracts(t, dir)
	lint := []string{filepath.Join(dir, "node_modules", ".bin", "redocly"), "lint", "stack-a", "stack-b", "federation", "common"}
	out := run(t, dir, quiet(), lint...)
	for _, name := range []string{"stack-a/openapi.yaml", "stack-b/openapi.yaml", "federation/openapi.yaml", "common.yaml"} {
		if all := out.Stdout + out.Stderr; !strings.Contains(all, "validating docs/api/"+name) {
			t.Errorf("%s was not looked at:\n%s", name, all)
		}
	}

	file := filepath.Join(dir, "docs", "api", "federation", "openapi.yaml")
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	const id = "operationId: peersGet"
	broken := strings.Replace(string(raw), id, "operationId: peersList", 1)
	if broken == string(raw) {
		t.Fatalf("%s does not hold %q", file, id)
	}
	if err := os.WriteFile(file, []byte(broken), 0o644); err != nil {
		t.Fatal(err)
	}
	out = harness.Command(t, bound, dir, quiet(), lint...)
	if all := out.Stdout + out.Stderr; out.Code == 0 || !strings.Contains(all, "operation-operationId-unique") || !strings.Contains(all, "federation/openapi.yaml:") {
		t.Errorf("an operationId that is there twice: exit code %d\n%s", out.Code, all)
	}
}

// Package tools_test runs third-party tools on the API contracts, a linter and a client generator, and a third-party MCP server beside a
// node. They read the same documents as any user's tools would. Their npm packages and Go modules have pinned versions, and are downloaded only
// with the npm and go commands.
package tools_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var suite = harness.Suite{Target: "make faults PART=interop/tools"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// bound is the timeout for one step of a tool, which may include its download.
const bound = 5 * time.Minute

// run runs a command in dir, fails the test unless it succeeds, and returns its output.
func run(tb testing.TB, dir string, env []string, argv ...string) harness.Outcome {
	tb.Helper()
	out := harness.Command(tb, bound, dir, env, argv...)
	if out.Code != 0 {
		tb.Fatalf("%v: exit code %d\n%s\n%s", argv, out.Code, out.Stdout, out.Stderr)
	}
	return out
}

// mustContracts copies the contracts below dir with their directory structure, so that tools can write next to them and
// tests can modify them.
func mustContracts(tb testing.TB, dir string) {
	tb.Helper()
	root, err := harness.Root()
	if err != nil {
		tb.Fatal(err)
	}
	for _, part := range []string{"common.yaml", "stack-a", "stack-b", "federation"} {
		from, to := filepath.Join(root, "docs", "api", part), filepath.Join(dir, "docs", "api", part)
		info, err := os.Stat(from)
		if err != nil {
			tb.Fatal(err)
		}
		if info.IsDir() {
			err = os.CopyFS(to, os.DirFS(from))
		} else {
			mustCopy(tb, from, to)
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
}

func mustCopy(tb testing.TB, from, to string) {
	tb.Helper()
	raw, err := os.ReadFile(from)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(to), 0o755)
	}
	if err == nil {
		err = os.WriteFile(to, raw, 0o644)
	}
	if err != nil {
		tb.Fatal(err)
	}
}

package clustertest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// Run runs a command of a binary and returns its output. It fails the test if the command fails.
func Run(t *testing.T, binary string, args ...string) string {
	t.Helper()
	out := harness.Command(t, 2*time.Minute, t.TempDir(), nil, append([]string{binary}, args...)...)
	if out.Code != 0 {
		t.Fatalf("agentos %v: exit code %d\n%s\n%s", args, out.Code, out.Stdout, out.Stderr)
	}
	return out.Stdout
}

// AdminFlags returns the flags that select node i and the administrator's key.
func AdminFlags(t *testing.T, c *harness.Cluster, i int) []string {
	t.Helper()
	return AdminFlagsOf(t, c.Nodes[i], c.AdminKey(t))
}

// AdminFlagsOf returns the flags that select a node and a key.
func AdminFlagsOf(t *testing.T, n *harness.Node, key string) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "admin.key")
	if err := os.WriteFile(file, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--api-url", n.URL(), "--key-file", file}
}

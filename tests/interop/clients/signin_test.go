package clients_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// TestSignIn runs signin.test.mjs with oidc-provider and the official MCP client from npm.
func TestSignIn(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node")
	harness.NeedsFile(t, "../../js/node_modules/oidc-provider/package.json")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	root := harness.Up(t, suite.Binary(t)).Admin(t)
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(root.Key), 0o600); err != nil {
		t.Fatal(err)
	}
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	node(t, "oidc-provider", "signin.test.mjs", "NODE_URL="+root.Base, "ROOT_KEY="+root.Key, "ROOT_KEY_FILE="+keyFile,
		"BINARY="+suite.Binary(t), fmt.Sprint("FREE_PORT=", port))
}

package clients_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// node runs a file with tests in JavaScript, which finds the npm packages of tests/js (install them with `npm ci --prefix tests/js`).
func node(t *testing.T, needs, file string, env ...string) {
	t.Helper()
	harness.Needs(t, "node")
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	modules := filepath.Join(root, "tests", "js", "node_modules")
	harness.NeedsFile(t, filepath.Join(modules, needs, "package.json"))
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(".")); err != nil { // packages are resolved relative to the importing file
		t.Fatal(err)
	}
	if err := os.Symlink(modules, filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	if out := harness.Command(t, 2*time.Minute, dir, env, "node", "--test", file); out.Code != 0 {
		t.Errorf("exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
}

// offer puts an agent that clients of the Agent2Agent protocol can use.
func offer(t *testing.T, c *harness.Client, agentID, to string, tools ...string) {
	t.Helper()
	a := c.Do(t, "PUT", "/v1/agents/"+agentID, map[string]any{"agent": map[string]any{"name": "echo", "tool_ids": append([]string{}, tools...), "a2a": to}})
	if a.Status > 201 {
		t.Fatalf("offer %s: %d %s", agentID, a.Status, a.Body)
	}
}

// TestA2A uses an agent with the official client, in both versions of the protocol that a node speaks.
//
// Requirements: P10.
func TestA2A(t *testing.T) {
	t.Parallel()
	tn, other := suite.Tenant(t, nil), suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.pay", map[string]any{"tool": map[string]any{
		"kind": "agent", "approval": "always", "input_schema": map[string]any{"type": "object"}, "config": map[string]any{"agent_id": tn.Agent},
	}})
	offer(t, tn.Client, tn.Agent, "public", "tool.ask", "tool.pay")
	offer(t, tn.Client, "agt_private", "tenant")
	node(t, "@a2a-js/sdk", "a2a.test.mjs",
		"AGENTOS_URL="+tn.Base, "AGENTOS_KEY="+tn.Key, "AGENTOS_OTHER_KEY="+other.Key, "AGENTOS_AGENT="+tn.Agent, "AGENTOS_TENANT="+tn.ID)
}

// TestA2A_Cluster follows a task whose node is killed, and uses an agent that another organisation hosts.
//
// Requirements: P10.
func TestA2A_Cluster(t *testing.T) {
	t.Parallel()
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{}
	d.Up(t)
	acme := d.Org(t, "acme")
	admin := d.Client(d.Key(t, "tnt_demo", "tenant_admin"))
	offer(t, admin, "agt_echo", "tenant")
	offer(t, admin, "agt_globex_summarizer_v1", "tenant") // a route leads its runs to globex
	var urls []string
	for _, n := range acme.Nodes {
		urls = append(urls, n.APIURL)
	}
	node(t, "@a2a-js/sdk", "a2a-cluster.test.mjs",
		"AGENTOS_URLS="+strings.Join(urls, " "), "AGENTOS_KEY="+d.Key(t, "tnt_demo", "tenant_user"), fmt.Sprintf("AGENTOS_PID=%d", acme.Nodes[0].Pid))
}

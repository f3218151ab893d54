package federation_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// operate runs a command at a node with a key. It fails the test unless the command exits with code.
func operate(t *testing.T, n *harness.Node, key string, code int, args ...string) string {
	t.Helper()
	out := tryOperate(t, n, key, args...)
	if out.Code != code {
		t.Fatalf("agentos %v: exit code %d, want %d\n%s\n%s", args, out.Code, code, out.Stdout, out.Stderr)
	}
	return strings.Join(strings.Fields(out.Stdout+" "+out.Stderr), " ")
}

func tryOperate(t *testing.T, n *harness.Node, key string, args ...string) harness.Outcome {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "key")
	if err := os.WriteFile(file, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	argv := append([]string{suite.Binary(t), "--api-url", n.URL(), "--key-file", file}, args...)
	if n.Machine != nil {
		return n.Machine.Run(t, time.Minute, dir, nil, argv...)
	}
	return harness.Command(t, time.Minute, dir, nil, argv...)
}

func mentions(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in: %s", part, text)
		}
	}
}

// TestNamesakes pairs three organisations that all call their node agentos-0. No command may pick one
// of them silently, and every one can be named.
func TestNamesakes(t *testing.T) {
	t.Parallel()
	orgs, gate := map[string]*harness.Cluster{}, harness.NewProxy(t)
	for name, args := range map[string][]string{"acme": nil, "globex": nil, "initech": {"--federation-advertise=" + gate.Addr()}} {
		orgs[name] = harness.NewOrganization(t, suite.Binary(t), &starter, name)
		orgs[name].AddNode(t, "agentos-0", args...)
	}
	node, admin := orgs["acme"].Nodes[0], orgs["acme"].Admin(t, 0)
	here := harness.NewTenant(t, admin, nil)
	for _, name := range []string{"globex", "initech"} {
		host := orgs[name].Admin(t, 0)
		invite(t, admin, host)
		there := harness.NewTenant(t, host, nil)
		there.Want(t, 201, "PUT", "/v1/agents/agt_shared", harness.JSON(`{"agent":{"name":"s","version":%q,"model_ref":"tier:fast"}}`, name))
		operate(t, orgs[name].Nodes[0], host.Key, 0, "peerings", "exports", "acme", "--tenant", here.ID+"="+there.ID,
			"--agents", "agt_shared", "--scopes", "runs:create,runs:read,agents:read")
	}

	operate(t, node, here.Key, 0, "routes", "put", "rte_a", "--agent", "agt_shared", "--to", "initech/agentos-0")
	explains := func(want string) (text string) {
		t.Helper()
		if !harness.Poll(bound, 100*time.Millisecond, func() bool {
			text = operate(t, node, here.Key, 0, "routes", "explain", "--agent", "agt_shared")
			return strings.Contains(text, want)
		}) {
			t.Fatalf("%q is missing in: %s", want, text)
		}
		return text
	}
	mentions(t, explains("The peer initech is unreachable at"), "initech no live The peer is unreachable at "+gate.Addr())
	mentions(t, operate(t, node, here.Key, 3, "peers", "get", "initech"), "Peer initech has not responded yet", gate.Addr())
	gate.To(orgs["initech"].Nodes[0].FederationAddr())
	explains("target initech/agentos-0")
	ran := await(t, here.Client, here.Ask(t, "agt_shared", "hello"), status("completed"))
	if got := ran.Str("run.placement.organization"); got != "initech" {
		t.Errorf("the run went to %s", got)
	}
	if got := here.Want(t, 200, "GET", "/v1/agents/agt_shared", nil).Str("agent.version"); got != "initech" {
		t.Errorf("the agent at initech has the version %q", got)
	}

	for path, want := range map[string]string{"agentos-0": "acme", "acme": "acme", "globex": "globex", "initech/agentos-0": "initech", "globex%2Fagentos-0": "globex"} {
		if got := here.Want(t, 200, "GET", "/v1/federation/peers/"+path, nil).Str("peer.organization"); got != want {
			t.Errorf("%s is a node of %s", path, got)
		}
	}
	here.Want(t, 404, "GET", "/v1/federation/peers/globex/agentos-1", nil)
	forms := "globex/agentos-0, initech/agentos-0"
	mentions(t, operate(t, node, here.Key, 0, "peers", "get", "agentos-0"), "organisation acme", "ambiguous", forms)
	mentions(t, operate(t, node, here.Key, 2, "peers", "ping", "agentos-0"), forms)
	mentions(t, operate(t, node, here.Key, 0, "peers", "ping", "globex/agentos-0"), "agentos-0 of globex responded")
	mentions(t, operate(t, node, here.Key, 0, "peers", "compare", "globex", "initech/agentos-0"), "organisation differs globex initech")
	mentions(t, operate(t, node, here.Key, 0, "routes", "put", "rte_a", "--agent", "agt_shared", "--to", "node:agentos-0"), "ambiguous", forms)
	operate(t, node, here.Key, 0, "routes", "delete", "rte_a")
	mentions(t, operate(t, node, here.Key, 0, "routes", "explain", "--agent", "agt_shared", "--to-stack", "initech/agentos-0"), "target initech/agentos-0")

	mentions(t, operate(t, node, admin.Key, 0, "peerings", "suspend", "globex"), "state suspended organisation globex")
	operate(t, node, admin.Key, 0, "peerings", "delete", "globex", "--yes-really")
	mentions(t, operate(t, node, admin.Key, 0, "peerings", "get", "globex"), "state revoked")

	// globex pairs again, and chooses the name of a third organisation as the peering's id.
	globex := orgs["globex"].Admin(t, 0)
	globex.Want(t, 204, "DELETE", "/v1/federation/peerings/acme", nil)
	token := globex.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"peering_id":"initech"}`)).Str("token")
	admin.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"token":%q}`, token))
	mentions(t, operate(t, node, admin.Key, 5, "peerings", "exports", "initech", "--tenant", here.ID), "ambiguous", "prg_", "globex")
	mentions(t, operate(t, node, admin.Key, 0, "peerings", "get", "globex"), "peering initech state active")
}

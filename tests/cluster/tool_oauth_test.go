package cluster_test

import (
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// TestToolOAuth logs in to an MCP server through two nodes, and has runs on all nodes find the token
// expired, also after the leader's death. A second use of a refresh token would end the login.
//
// Requirements: A4.
func TestToolOAuth(t *testing.T) {
	t.Parallel()
	find := mcpserver.Tool{Name: "find", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
		return mcpserver.Text("found")
	}}
	server := mcpserver.Protect(t, mcpserver.Start(t, mcpserver.Latest, find))
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3, "--tool-networks=127.0.0.1/32")
	c.AwaitVoters(t, 3)
	tenant := harness.NewTenant(t, c.Admin(t, 0), nil)
	clients := c.Clients(tenant.Key)

	tenant.Want(t, 201, "PUT", "/v1/tools/tool.crm", harness.JSON(
		`{"tool":{"kind":"mcp","idempotent":true,"config":{"url":%q,"oauth":{"client_id":%q,"client_secret":%q}}}}`,
		server.URL, mcpserver.ClientID, mcpserver.ClientSecret))
	login := clients[1].Want(t, 200, "POST", "/v1/tools/tool.crm:login", harness.JSON(`{"login":{"redirect_uri":"http://127.0.0.1/"}}`))
	back := mcpserver.Consent(t, login.Str("login.authorization_url"))
	done := clients[2].Want(t, 200, "POST", "/v1/tools/tool.crm:complete-login", harness.JSON(
		`{"login":{"attempt":%q,"code":%q,"state":%q,"iss":%q}}`,
		login.Str("login.attempt"), back.Get("code"), back.Get("state"), back.Get("iss")))
	if done.Str("tool.offers.0.name") != "find" || done.Str("tool.config.oauth.client_secret") != "********" {
		t.Fatalf("after the login: %s", done.Body)
	}
	tenant.Want(t, 201, "PUT", "/v1/agents/agt_crm", harness.JSON(`{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.crm"]}}`))
	callEverywhere := func(member, want string) {
		t.Helper()
		runs := map[string]*harness.Client{}
		for i := range 9 {
			if c.Nodes[i%3].Running() {
				runs[clients[i%3].Ask(t, "agt_crm", "/call tool.crm.find {}")] = clients[i%3]
			}
		}
		for runID, client := range runs {
			got, failures := "", ""
			for _, e := range client.Journal(t, runID) {
				got += e.Str(member)
				failures += e.Str("error.message")
			}
			if !strings.Contains(got, want) {
				t.Errorf("%s of %s is %q, want %q; errors: %s", member, runID, got, want, failures)
			}
		}
	}
	server.Expire()
	callEverywhere("output", "found")
	c.Leader(t).Kill(t)
	leader := c.Leader(t)
	for i, n := range c.Nodes { // an election can end a node's leases, and with them its calls
		if n.Running() {
			clients[i].Journal(t, clients[i].Ask(t, "agt_crm", "hello"))
		}
	}
	server.Expire()
	callEverywhere("output", "found")
	if n := server.Grants("refresh_token"); n != 2 {
		t.Errorf("two expired tokens were refreshed %d times", n)
	}
	wantLogin := func(want string) {
		t.Helper()
		key := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(key, []byte(tenant.Key), 0o600); err != nil {
			t.Fatal(err)
		}
		out := harness.Command(t, time.Minute, "", nil, suite.Binary(t), "tools", "get", "tool.crm", "--api-url", leader.URL(), "--key-file", key)
		if !strings.Contains(strings.Join(strings.Fields(out.Stdout), " "), "login "+want) {
			t.Errorf("tools get: got %+v, want the login %s", out, want)
		}
	}
	wantLogin("valid")
	server.Revoke()
	callEverywhere("error.message", "agentos tools login tool.crm")
	wantLogin("required")

	export := leader.Client(c.AdminKey(t)).Want(t, 200, "GET", "/v1/admin/tenants/"+tenant.ID+"/export", nil)
	if !strings.Contains(string(export.Body), `"client_secret":"********"`) || !strings.Contains(string(export.Body), `"tool.login"`) {
		t.Errorf("the export lacks the masked secret or the login's audit record")
	}
	wantNoOAuthSecret(t, "the export", export.Body)
	for _, n := range c.Nodes {
		wantNoOAuthSecret(t, "the log of "+n.Name, []byte(n.Output()))
		_ = filepath.WalkDir(n.DataDir, func(path string, _ fs.DirEntry, _ error) error {
			raw, _ := os.ReadFile(path) // a running node removes files
			wantNoOAuthSecret(t, path, raw)
			return nil
		})
	}
}

func wantNoOAuthSecret(t *testing.T, where string, content []byte) {
	t.Helper()
	if strings.Contains(string(content), mcpserver.SecretPrefix) {
		t.Errorf("%s has a secret", where)
	}
}

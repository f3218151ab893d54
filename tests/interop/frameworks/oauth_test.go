package frameworks_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const oauthURL = "http://127.0.0.1:3004"

// TestSell_BehindOAuth sells an agent of a2a-sdk that accepts only the short-lived tokens of a real
// OAuth server, also for its card.
//
// Requirements: P10.
func TestSell_BehindOAuth(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "node")
	dir := harness.NodeModules(t, "../../js")

	m := openMarket(t, "adk")
	if m == nil {
		return
	}

	script, err := os.ReadFile("oauth-server.mjs")
	if err != nil {
		t.Fatal(err)
	}
	server := writeFile(t, dir, "oauth-server.mjs", string(script))
	serve(t, append(cleanEnvironment(t), "node", server, oauthURL), oauthURL+"/jwks", 200)

	argv := m.program(t, "sdk_agent.py", "PORT="+agentPort, "INTROSPECTION_URL="+oauthURL+"/token/introspection")
	s := &sale{market: m, agent: serve(t, argv, agentURL+cardPath, 401)}

	m.command(t, "agents connect "+soldAgent+" --org globex --max-class internal --a2a "+agentURL+
		" --oauth client-credentials --oauth-token-url "+oauthURL+"/token --oauth-client-id agentos"+
		" --oauth-client-secret-file "+writeFile(t, dir, "client.secret", "agentos-secret"))
	m.sell(t)

	before := len(s.agent.Output())
	s.wantAnswer(t, s.buyer.Ask(t, soldAgent, "long"), "The lamp costs 10 euros.")

	tokens := map[string]bool{}
	for _, line := range regexp.MustCompile(`accepted the token \S+`).FindAllString(s.agent.Output()[before:], -1) {
		tokens[line] = true
	}
	if len(tokens) < 3 {
		t.Errorf("the task used %d tokens, want at least 3", len(tokens))
	}

	s.try(t, "question", "crash")
}

// writeFile writes a file, and returns its path.
func writeFile(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

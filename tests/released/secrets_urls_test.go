package released_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// putToolsWithKeysInURLs stores tools whose servers demand a key in the URL, and logs in where needed.
func (w *secretsWorld) putToolsWithKeysInURLs() {
	key := "7q" + w.mark("ToolConfig.url")
	outside := new(a2aserver.Agent)

	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		out.Header().Set("Content-Type", "application/json")
		switch {
		case !strings.Contains(r.RequestURI, key):
			out.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/card.json":
			fmt.Fprint(out, a2aserver.Card("Books trips.", "http://"+r.Host+"/rpc?code="+key))
		case r.URL.Path == "/rpc":
			outside.ServeHTTP(out, r)
		default:
			fmt.Fprint(out, `"accepted"`)
		}
	}))
	w.Cleanup(server.Close)

	find := mcpserver.Tool{Name: "find", Call: func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
		return mcpserver.Text(map[bool]string{true: "accepted", false: "refused"}[r.FormValue("api_key") == key])
	}}
	protected := func() string {
		return mcpserver.Protect(w.T, mcpserver.Start(w.T, mcpserver.Latest, find)).URL + "?api_key=" + key
	}
	body := func(kind, address, more string) string {
		return fmt.Sprintf(`{"tool":{"kind":%q,"config":{"url":%q%s}}}`, kind, address, more)
	}

	w.tools = map[string]string{
		"tool.hook":    body("http", server.URL+"/hooks/"+key+"?lang=de", ""),
		"tool.shop":    body("rest", server.URL+"?lang=de&token="+key, `,"operations":[{"name":"list","method":"GET","path":"/all"}]`),
		"tool.travel":  body("a2a", server.URL+"/card.json?code="+key, `,"max_data_classification":"confidential"`),
		"tool.crm":     body("mcp", protected(), fmt.Sprintf(`,"oauth":{},"headers":{"X-Key":%q}`, w.header)),
		"tool.guarded": body("mcp", protected(), `,"oauth":{"grant":"personal"}`),
	}
	for toolID, body := range w.tools {
		w.tenant.Want(w.T, 201, "PUT", "/v1/tools/"+toolID, body)
	}

	for _, path := range []string{"/v1/tools/tool.crm", "/v1/tools/tool.guarded"} {
		w.logIn(path)
		w.tenant.Want(w.T, 200, "POST", path+":refresh", nil)
	}
}

func (w *secretsWorld) logIn(path string) {
	login := w.tenant.Want(w.T, 200, "POST", path+":login", `{"login":{"redirect_uri":"http://127.0.0.1/"}}`)
	back := mcpserver.Consent(w.T, login.Str("login.authorization_url"))
	w.tenant.Want(w.T, 200, "POST", path+":complete-login", harness.JSON(`{"login":{"attempt":%q,"code":%q,"state":%q,"iss":%q}}`,
		login.Str("login.attempt"), back.Get("code"), back.Get("state"), back.Get("iss")))
}

// putBack puts each tool as a member shows it, and checks that no response has a secret.
func (w *secretsWorld) putBack(n *harness.Node) {
	w.Helper()
	c := n.Client(w.tenant.Key)
	defer c.Close()

	answers := []harness.Answer{
		c.Want(w.T, 200, "GET", "/v1/tools", nil),
		c.Want(w.T, 200, "GET", "/v1/tools/tool.crm.find", nil),
		n.Client(w.tenant.Root.Key).Want(w.T, 200, "GET", "/v1/admin/tenants/"+w.tenant.ID+"/export", nil),
	}
	for toolID, body := range w.tools {
		path := "/v1/tools/" + toolID
		shown := c.Want(w.T, 200, "GET", path, nil)
		w.wantText(c.Want(w.T, 200, "POST", path+":plan", body), `"unchanged"`, true)

		if toolID == "tool.crm" { // it has headers too
			path += "?keep_secrets=true"
		}
		answers = append(answers, shown, c.Want(w.T, 200, "PUT", path, string(shown.Body)))
	}

	refreshed := c.Want(w.T, 200, "POST", "/v1/tools/tool.travel:refresh", nil)
	w.wantText(refreshed, `"changed":[]`, true)

	for _, a := range append(answers, refreshed) {
		w.wantText(a, "oauth_binding", false)
		w.wantText(a, "no login", false)
		w.wantText(a, "ends all", false)
		if found := w.readable(a.Body); len(found) > 0 {
			w.Errorf("got %v in %s, want no secret", found, a.Body)
		}
	}
}

// checkToolsWithKeysInURLs checks that the tools and their logins work at every member, also after they
// are put back as shown and after a new login, and that a backup has no key.
func (w *secretsWorld) checkToolsWithKeysInURLs() {
	callAll := func() {
		for _, n := range w.cluster.Nodes {
			w.callTools(n)
			w.call(n, "tool.guarded.find {}")
		}
	}
	last := w.cluster.Nodes[len(w.cluster.Nodes)-1]
	callAll()

	w.putBack(last)
	w.wantText(w.tenant.Want(w.T, 200, "GET", "/v1/tool-logins", nil), `"state":"valid"`, true)
	callAll()

	w.logIn("/v1/tools/tool.guarded")
	callAll()
	if found := w.inBackup(last); len(found) > 0 {
		w.Errorf("got %v in the backup, want no secret", found)
	}
}

// TestReleased_URLsAreSealed upgrades a cluster of Preview 9, which has stored the keys in the URLs of its
// tools unsealed. The tools must keep their ETags and their logins.
func TestReleased_URLsAreSealed(t *testing.T) {
	t.Parallel()
	w := newSecretsWorld(t, harness.ReleasedBinary(t, harness.NinthRelease), 3)
	w.putToolsWithKeysInURLs()
	if found := w.inBackup(w.cluster.Nodes[0]); len(found) != 1 {
		t.Fatalf("got secrets in %v, want only the URLs", found)
	}

	before := w.toolETags()
	w.upgrade(w.cluster.Nodes...)
	w.awaitNone(w.inBackup)
	if after := w.toolETags(); !maps.Equal(after, before) {
		t.Errorf("got the ETags %v, want %v", after, before)
	}
	w.checkToolsWithKeysInURLs()
}

// TestSecrets_URLs checks that the key in a URL is never shown, and that a masked key stands for the
// stored one only at the same address.
func TestSecrets_URLs(t *testing.T) {
	t.Parallel()
	w := newSecretsWorld(t, suite.Binary(t), 1)
	w.putToolsWithKeysInURLs()
	w.checkToolsWithKeysInURLs()

	shown := w.tenant.Want(t, 200, "GET", "/v1/tools/tool.shop", nil).Str("tool.config.url")
	put := func(status int, toolID, kind, address string) harness.Answer {
		operations := map[string]string{"rest": `,"operations":[{"name":"list","method":"GET","path":"/all"}]`}
		body := harness.JSON(`{"tool":{"kind":%q,"config":{"url":%q%s}}}`, kind, address, operations[kind])
		return w.tenant.Want(t, status, "PUT", "/v1/tools/"+toolID, body)
	}
	for _, refused := range []harness.Answer{
		put(400, "tool.new", "rest", shown),
		put(400, "tool.shop", "http", shown),
		put(400, "tool.shop", "rest", strings.Replace(shown, "?", "/other?", 1)),
		put(400, "tool.shop", "rest", strings.Replace(shown, "127.0.0.1", "127.0.0.2", 1)),
		put(400, "tool.shop", "rest", strings.Replace(shown, "token=", "echo=", 1)),
	} {
		w.wantText(refused, "must have the real secret", true)
	}

	put(200, "tool.shop", "rest", strings.Replace(shown, "lang=de", "lang=fr", 1))
	w.call(w.cluster.Nodes[0], "tool.shop.list {}")
}

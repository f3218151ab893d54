package api_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/issuer"
)

// The metadata and the challenge have the configured URL, and a token for that URL opens no other route.
func TestMCP_SignIn(t *testing.T) {
	t.Parallel()
	const (
		base     = "https://agentos.example.com/prefix"
		metadata = "/.well-known/oauth-protected-resource/mcp"
	)
	w := newWorld(t, nil)
	root, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	provider := issuer.Start(t)
	w.want(201, request{method: "PUT", path: "/v1/admin/issuers/work", key: root, body: fmt.Sprintf(
		`{"issuer":{"url":%q,"audiences":["agentos"],"mcp":{"url":%q,"scopes":["a","b"]},
		"rules":[{"name":"all","claims":{"sub":["*"]},"tenant_id":"tnt_a","roles":["tenant_admin"]}]}}`, provider.URL, base+"/mcp")})

	want := fmt.Sprintf(`{"resource":%q,"authorization_servers":[%q],"scopes_supported":["a","b"],`, base+"/mcp", provider.URL)
	proxied := http.Header{"X-Forwarded-Host": {"other.example"}}
	if got := w.want(200, request{method: "GET", path: metadata, header: proxied}).raw; !strings.HasPrefix(string(got), want) {
		t.Errorf("got %s, want %s…", got, want)
	}
	w.want(200, request{method: "HEAD", path: metadata})
	params := `, resource_metadata="` + base + metadata + `", scope="a b"`
	for path, want := range map[string]string{"/mcp": params, "/mcp/": params, "/a2a/agt_a": ""} {
		want = `Bearer realm="agentos"` + want
		if got := w.want(401, request{method: "POST", path: path}).Header.Get("WWW-Authenticate"); got != want {
			t.Errorf("%s: got the challenge %s, want %s", path, got, want)
		}
	}

	token := provider.Token(map[string]any{"aud": base + "/mcp"})
	for _, path := range []string{"/mcp", "/mcp/"} {
		a := w.want(200, request{method: "POST", path: path, key: token, body: mcpCallBody("wait_for_run", `{"run_id":"run_none"}`)})
		if !strings.Contains(string(a.raw), "not_found") {
			t.Errorf("%s: got %s, want the inner request's not_found", path, a.raw)
		}
	}
	parameter := regexp.MustCompile(`\{[^}]*\}`)
	for _, r := range w.server.Routes() {
		if !r.Open && r.Template != "/mcp" {
			w.want(401, request{method: r.Method, path: parameter.ReplaceAllString(r.Template, "mcp"), key: token})
		}
	}
}

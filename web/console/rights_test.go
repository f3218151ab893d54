package console_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/web/console"
)

// Pages offer what the reader's key has the right to, and say why they don't offer a decision.
func TestRights(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/agents": `{"agents":[],"next_cursor":null}`, "GET /v1/agents/agt_a": `{"agent":{"agent_id":"agt_a"}}`,
		"GET /v1/runs/run_a": `{"run":{"run_id":"run_a","agent_id":"agt_a","status":"running","waiting":{"for":"call"}}}`, "GET /v1/runs/run_a/events": "",
		"GET /v1/calls": `{"calls":[{"tool_call_id":"tcl_a","run_id":"run_a","needs":"approval"}],"next_cursor":null}`, "GET /v1/federation/peers": `{"peers":[],"next_cursor":null}`,
	})
	scopes, known := []string{"tools:serve"}, true
	c, err := console.New(console.Options{API: api, Seal: seal{"k"}, ClusterID: "clu_1", Operators: true, Reader: func(_ context.Context, key string) (console.Reader, bool) {
		if key != "aos_ann" {
			t.Errorf("asked whose %q is", key)
		}
		return console.Reader{PrincipalID: "usr_ann", Name: "Ann <i>", Roles: []string{"tenant_user"}, Scopes: scopes}, known
	}})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(c)
	t.Cleanup(s.Close)
	b, base := newBrowser(t), s.URL+"/console"
	if page := b.signIn(s.URL, "aos_ann"); !strings.Contains(page, "has no access to console pages") || strings.Contains(page, "Sign out") {
		t.Errorf("a key that is for programs signs in:\n%s", page)
	}
	scopes = []string{"runs:read"}
	b.signIn(s.URL, "aos_ann")
	for _, path := range []string{"/agents/new", "/policies/new", "/runs/new"} {
		if status, page := b.do("GET", base+path, nil); status != 403 || strings.Contains(page, "<textarea") {
			t.Errorf("%s without the right to save it: %d", path, status)
		}
	}
	offers := map[string]map[string]string{ // what each scope adds to a page
		"/runs":         {"runs:create": "New run", "tenants:admin": `href="/console/usage"`, "platform:admin": `href="/console/cluster"`, "peers:read": `href="/console/partners"`},
		"/calls":        {"calls:approve": "Approve"},
		"/runs/run_a":   {"runs:cancel": "Cancel run"},
		"/agents":       {"agents:write": "New agent"},
		"/agents/agt_a": {"agents:write": "Save", "runs:create": "Try this"},
	}
	if page := b.page(base + "/runs"); !strings.Contains(page, `title="usr_ann">Ann &lt;i&gt;</strong>`) || !strings.Contains(page, "tenant_user") {
		t.Errorf("nothing says who is signed in:\n%s", page)
	}
	for path, all := range offers {
		for scope, part := range all {
			scopes, known = []string{"runs:read", "agents:read"}, true
			if page := b.page(base + path); strings.Contains(page, part) {
				t.Errorf("%s offers %q without %s", path, part, scope)
			}
			scopes = append(scopes, scope)
			if page := b.page(base + path); !strings.Contains(page, part) {
				t.Errorf("%s lacks %q with %s", path, part, scope)
			}
			scopes, known = nil, false
			if page := b.page(base + path); !strings.Contains(page, part) {
				t.Errorf("%s lacks %q while the scopes aren't known", path, part)
			}
		}
	}
	scopes, known = []string{"agents:read", "runs:read"}, true
	if page := b.page(base + "/calls"); !strings.Contains(page, "your key lacks the scope <code>calls:approve</code>") {
		t.Errorf("nothing says why there are no buttons:\n%s", page)
	}
	scopes = []string{"runs:read", "platform:admin"}
	if page := b.page(base + "/runs"); !strings.Contains(page, `href="/console/peerings"`) {
		t.Errorf("an operator without peers:read: got %s, want a link to the peerings", page)
	}
	scopes = []string{"agents:read"}
	if page := b.page(base + "/"); !strings.Contains(page, "<h1>Agents</h1>") {
		t.Errorf("the console begins with a page that the reader may not see:\n%s", page)
	}
}

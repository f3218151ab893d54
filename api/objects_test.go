package api_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tenancy"
)

// A tool's signing secret and the headers that it sends are never returned, and their placeholders are not accepted as new
// secrets.
//
// Requirements: A4, T6.
func TestServer_ToolSecret(t *testing.T) {
	w := newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	url := "https://example.com/"
	put := func(secret, header string) request {
		return request{method: "PUT", path: "/v1/tools/tool.signed", key: admin, body: `{"tool":{"kind":"http","config":{"url":"` + url + `","signing_secret":"` +
			secret + `","headers":{"Authorization":"` + header + `"}}}}`}
	}
	const secret = "very-secret-words"
	made := w.want(201, put(secret, "Bearer "+secret))
	for _, a := range []*answer{
		made,
		w.want(200, request{method: "GET", path: "/v1/tools/tool.signed", key: admin}),
		w.want(200, request{method: "GET", path: "/v1/tools", key: admin}),
	} {
		if s := string(a.raw); strings.Contains(s, secret) || !strings.Contains(s, `"signing_secret":"********"`) || !strings.Contains(s, `"headers":{"Authorization":"********"}`) {
			t.Errorf("answered %s", s)
		}
	}

	w.want(200, put("********", "********"))
	url = "https://example.org/" // a stored secret doesn't follow
	if a := w.refuse(400, "invalid_request", put("********", "x")); !strings.Contains(string(a.raw), `"tool.config.signing_secret"`) {
		t.Errorf("answered %s", a.raw)
	}
	if a := w.refuse(400, "invalid_request", put(secret, "********")); !strings.Contains(string(a.raw), `"tool.config.headers"`) {
		t.Errorf("answered %s", a.raw)
	}
}

// Members without a value are present all the same.
//
// Requirements: Q1.
func TestServer_WholeObjects(t *testing.T) {
	w := newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	for _, c := range []struct{ method, path, body, holds string }{
		{"PUT", "/v1/agents/agt_bare", `{"agent":{}}`, `"run_defaults":{},"policy_id":null`},
		{"PUT", "/v1/agents/agt_bare", `{"agent":{"policy_id":"pol_x","run_defaults":{"max_steps":3,"priority":null}}}`, `"run_defaults":{"max_steps":3},"policy_id":"pol_x"`},
		{"GET", "/v1/agents/agt_bare", "", `"run_defaults":{"max_steps":3},"policy_id":"pol_x"`},
		{"GET", "/v1/tools/tool.echo", "", `"config":{}`},
		{"PUT", "/v1/tools/tool.z", `{"tool":{"kind":"http","config":{"url":"https://example.com/"},"input_schema":{"properties":{"z":{"pattern":"(?!a)"},"a":{}}}}}`, `"warnings":["input_schema.properties.z.pattern is not checked: `},
		{"GET", "/v1/tools/tool.z", "", `"input_schema":{"properties":{"z":{"pattern":"(?!a)"},"a":{}}}`},
		{"POST", "/v1/admin/tenants/tnt_a/keys", `{"principal_id":"svc_a","expires_at":"2999-01-01T02:00:00+02:00"}`, `"expires_at":"2999-01-01T00:00:00Z"`},
	} {
		if a := w.do(request{method: c.method, path: c.path, key: admin, body: c.body}); a.StatusCode >= 300 || !strings.Contains(string(a.raw), c.holds) {
			t.Errorf("%s %s: %d %s, want %s", c.method, c.path, a.StatusCode, a.raw, c.holds)
		}
	}
	for _, path := range []string{"/v1/admin/cluster", "/v1/admin/backends"} {
		w.refuse(400, "invalid_request", request{method: "GET", path: path + "?consistency=fresh", key: admin})
	}
	w.refuse(400, "invalid_request", request{method: "POST", path: "/v1/admin/cluster/join-tokens", key: admin, body: `{"uses":-1}`})
}

// The response for a run without a receipt says no more than that: where the run was executed is in its placement.
//
// Requirements: Q1.
func TestServer_Receipt(t *testing.T) {
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	a := w.refuse(404, "not_found", request{method: "GET", path: "/v1/runs/" + w.create("x") + "/receipt", key: key})
	if s := string(a.raw); !strings.Contains(s, `"reason":"not_forwarded"`) || strings.Contains(s, "ran here") {
		t.Errorf("answered %s", s)
	}
}

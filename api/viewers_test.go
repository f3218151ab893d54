package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tenancy"
)

// A tenant's administrator would gain the whole cluster's view by issuing or rotating a viewer's key.
//
// Requirements: T3.
func TestViewers_Keys(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	const keys = "/v1/admin/tenants/tnt_a/keys"
	owner, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	admin, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	_, viewerID := w.key("tnt_a", tenancy.RolePlatformViewer)

	for _, q := range []request{
		{method: "POST", path: keys, body: `{"principal_id":"usr_a","roles":["platform_viewer"]}`},
		{method: "POST", path: keys, body: `{"principal_id":"usr_a","roles":["platform_viewer"],"scopes":["peers:read"]}`},
		{method: "POST", path: keys + "/" + viewerID + ":rotate"},
		{method: "DELETE", path: keys + "/" + viewerID},
	} {
		q.key = admin
		if a := w.refuse(403, "forbidden", q); !strings.Contains(string(a.raw), "platform:read") {
			t.Errorf("%s %s: got %s, want the missing scope platform:read", q.method, q.path, a.raw)
		}
	}
	w.want(200, request{method: "POST", path: keys + "/" + viewerID + ":rotate", key: owner})

	for _, rights := range []string{
		`"roles":["tenant_admin"],"scopes":["platform:read"]`,
		`"roles":["platform_viewer","tenant_customer"]`,
		`"roles":["platform_viewer","tenant_member"],"agent_ids":["agt_a"]`,
	} {
		w.refuse(400, "invalid_request", request{method: "POST", path: keys, key: owner, body: `{"principal_id":"usr_a",` + rights + `}`})
	}

	for _, path := range []string{"/v1/usage", "/v1/federation/routes", "/v1/admin/audit"} {
		w.refuse(403, "forbidden", request{method: "GET", path: path, key: admin, header: http.Header{"X-Tenant-Id": {"tnt_b"}}})
	}
}

// Who administers one tenant and views the others reads only the own tenant's whole audit log.
func TestViewers_AuditOfOtherTenants(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	own := w.keyOfRoles("tnt_a", tenancy.RolePlatformViewer, tenancy.RoleTenantAdmin)
	foreign := w.keyOfRoles("tnt_b", tenancy.RolePlatformViewer, tenancy.RoleTenantAdmin)

	for name, c := range map[string]struct {
		request
		whole bool
	}{
		"own tenant":   {request{path: "/v1/admin/audit", key: own}, true},
		"by parameter": {request{path: "/v1/admin/audit?tenant_id=tnt_a", key: foreign}, false},
		"by header":    {request{path: "/v1/admin/audit", key: foreign, header: http.Header{"X-Tenant-Id": {"tnt_a"}}}, false},
	} {
		c.method = "GET"
		got := string(w.want(200, c.request).raw)
		if strings.Contains(got, "memory/notes/k") != c.whole || strings.Contains(got, "omitted_actions") == c.whole {
			t.Errorf("%s: got %s, want the whole log: %t", name, got, c.whole)
		}
	}
}

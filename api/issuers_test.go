package api_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/issuer"
)

// A token isn't explained as accepted when its tenant lets nobody in.
func TestServer_ExplainTokenOfClosedTenant(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	root, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	provider := issuer.Start(t)
	w.want(201, request{method: "PUT", path: "/v1/admin/issuers/work", key: root, body: fmt.Sprintf(
		`{"issuer":{"url":%q,"audiences":["agentos"],"rules":[{"name":"all","claims":{"sub":["*"]},"tenant_claim":"tenant","roles":["tenant_user"]}]}}`, provider.URL)})
	explain := func(tenantID string) string {
		t.Helper()
		body, err := json.Marshal(map[string]any{"token": provider.Token(map[string]any{"tenant": tenantID})})
		w.must(err)
		return string(w.want(200, request{method: "POST", path: "/v1/admin/issuers:explain", key: root, body: string(body)}).raw)
	}
	if e := explain("tnt_b"); !strings.Contains(e, `"accepted":true`) {
		t.Errorf("an open tenant: %s", e)
	}
	if e := explain("tnt_none"); !strings.Contains(e, `"accepted":false`) || !strings.Contains(e, "does not exist") {
		t.Errorf("a tenant that doesn't exist: %s", e)
	}
	_, _, _, err := w.tenants.SetTenantStatus(t.Context(), actor("tnt_a"), "tnt_b", tenancy.Disabled)
	w.must(err)
	if e := explain("tnt_b"); !strings.Contains(e, `"accepted":false`) || !strings.Contains(e, "is disabled") {
		t.Errorf("a disabled tenant: %s", e)
	}
}

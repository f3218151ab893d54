package models_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// A tenant with backends of its own isn't sent to another's, and nobody else reaches an exclusive one.
func TestBackends_OfTenants(t *testing.T) {
	t.Parallel()
	d, one, two := harness.Up(t, suite.Binary(t)), vendors.Start(t, "mistral"), vendors.Start(t, "mistral")
	cli, root := commandsOf(t, d), d.Admin(t)
	a, b, c := harness.NewTenant(t, root, nil), harness.NewTenant(t, root, nil), harness.NewTenant(t, root, nil)
	// answers checks which backend answers a tenant; "" stands for a failure.
	answers := func(by *harness.Tenant, ref, want string) {
		t.Helper()
		path, body := "/v1/chat/completions", map[string]any{"model": ref, "messages": say("hello")}
		if embed, ok := strings.CutPrefix(ref, "embed "); ok {
			path, body = "/v1/embeddings", map[string]any{"model": embed, "input": "hello"}
		}
		r := by.Do(t, "POST", path, body)
		if got := r.Str("route.backend"); got != want {
			t.Errorf("%s: got the backend %q, want %q: %s", ref, got, want, r.Body)
		}
	}
	cli(b.ID, putArgs(t, "one", one, "--tenant", a.ID, "--exclusive=false")...)
	cli(a.ID, putArgs(t, "two", two, "--tenant", b.ID, "--exclusive=false")...)
	before := root.Want(t, 200, "GET", "/v1/admin/tenants/tnt_demo", nil).At("tenant.entitlements")
	cli("the memory of "+b.ID, putArgs(t, "two", two)...)
	if got := root.Want(t, 200, "GET", "/v1/admin/tenants/tnt_demo", nil).At("tenant.entitlements"); !reflect.DeepEqual(got, before) {
		t.Errorf("after a put without tenants: got the caller's entitlements %v, want %v", got, before)
	}
	atOne, atTwo := "one/"+one.Model, "two/"+two.Model
	for _, ref := range []string{"tier:fast", two.Model, "embed tier:fast"} {
		answers(a, ref, "one")
		answers(b, ref, "two")
		answers(c, ref, "one")
	}
	answers(b, atOne, "one")
	cli("", "models", "tier", "balanced", atOne+","+atTwo, "--canary", atOne, "--percent", "100")
	answers(b, "tier:balanced", "two")
	cli("other tenants' prompts", "models", "tier", "premium", atOne)
	answers(b, "tier:premium", "one")
	cli("", "models", "tier", "premium", atOne, "--canary", "two/mistral-embed", "--percent", "100")
	answers(b, "tier:premium", "one") // its own canary can't chat, so it isn't tried
	cli("", "models", "tier", "premium", atOne, "--canary", atTwo, "--percent", "100")
	answers(b, "tier:premium", "two")
	key := two.Key
	two.SetKey("revoked")
	answers(b, "tier:premium", "") // its own canary doesn't fall back to another tenant's backend
	answers(c, "tier:premium", "one")
	answers(b, "tier:fast", "")
	answers(b, "tier:balanced", "")
	two.SetKey(key)

	cli("exclusive", putArgs(t, "one", one, "--tenant", a.ID, "--exclusive")...)
	cli("exclusive", putArgs(t, "one", one)...)
	cli("warning: the backend one is exclusive", "models", "tier", "premium", atOne, "--canary", "")
	for _, other := range []*harness.Tenant{b, c} {
		for _, ref := range []string{atOne, "tier:premium", "embed one/mistral-embed"} {
			answers(other, ref, "")
		}
		for _, path := range []string{"/v1/models", "/v1/admin/backends"} {
			if got := string(other.Want(t, 200, "GET", path, nil).Body); strings.Contains(got, `"one`) {
				t.Errorf("%s: got %s, want it without the backend one", path, got)
			}
		}
	}
	answers(c, "tier:balanced", "two")
	answers(a, "tier:premium", "one")
	root.Want(t, 400, "PUT", "/v1/admin/backends/three", harness.JSON(`{"backend":{"url":%q,"exclusive":true}}`, one.URL))

	cli("", "tenants", "disable", a.ID)
	cli("", "tenants", "delete", a.ID, "--yes-really")
	root.Want(t, 409, "POST", "/v1/admin/tenants", harness.JSON(`{"tenant_create":{"tenant_id":%q}}`, a.ID))
	answers(c, atOne, "")
	cli("", putArgs(t, "one", one, "--exclusive=false")...)
	answers(c, atOne, "one")
}

package console_test

import (
	"net/url"
	"strings"
	"testing"
)

func TestTenants(t *testing.T) {
	const red = `{"tenant_id":"tnt_red","name":"Red","status":"active","plan_tier":"demo","quotas":{"runs":{"max_concurrent_runs":4},"models":{"token_budget":{"window":"day","max_cost_usd":5}}}}`
	const blue = `{"tenant_id":"tnt_blue","name":"Blue","status":"disabled","run_retention_ms":2592000000}`
	api := of(map[string]string{
		"GET /v1/admin/tenants":          `{"tenants":[` + blue + `,` + red + `],"next_cursor":null}`,
		"GET /v1/admin/tenant-deletions": `{"tenant_deletions":[{"tenant_id":"tnt_former","status":"ending_runs","requested_at":"2026-12-24T00:00:00Z","waits_for":[{"runs":2,"peer":"globex","until":"2026-12-24T01:00:00Z"}]},{"tenant_id":"tnt_late","status":"ending_runs","waits_for_audit_until":"2026-12-31T00:00:00Z"}],"next_cursor":null}`,
		"GET /v1/admin/cluster":          `{"cluster":{"run_storage":{"bytes":3145728,"kept_for_ever":[{"tenant_id":"tnt_red","bytes":2097152}]}}}`,
		"GET /v1/admin/tenants/tnt_red":  `{"tenant":` + red + `}`, "PATCH /v1/admin/tenants/tnt_red": `{"tenant":` + red + `}`, "POST /v1/admin/tenants/tnt_red:disable": `{"tenant":` + red + `}`,
		"GET /v1/admin/tenants/tnt_red/keys":          `{"keys":[{"key_id":"key_1","principal_id":"usr_ann","roles":["tenant_admin"]}],"next_cursor":null}`,
		"DELETE /v1/admin/tenants/tnt_red/keys/key_1": "{}", "PUT /v1/admin/tenants/tnt_red/quotas": `{"quota_config":{}}`,
	})
	b, base := signedIn(t, api)
	list := b.page(base + "/tenants")
	for _, want := range []string{
		"Runs use 3.0 MiB", "30 days", "tnt_former", "ending runs",
		"waiting for 2 runs at globex, until 2026-12-24T01:00:00Z", "to PostgreSQL, until 2026-12-31",
		"4 concurrent runs · $5.00 per day", "2.0 MiB", "30 d", "forever", `data-status="disabled"`,
	} {
		if !strings.Contains(list, want) {
			t.Errorf("the list lacks %q:\n%s", want, list)
		}
	}
	page := b.page(base + "/tenants/tnt_red")
	if !strings.Contains(page, "usr_ann") || !strings.Contains(page, "&#34;max_concurrent_runs&#34;: 4") {
		t.Errorf("the page is\n%s", page)
	}
	post := func(pairs ...string) (int, string) {
		form := url.Values{"token": {token(t, page)}}
		for i := 0; i < len(pairs); i += 2 {
			form.Set(pairs[i], pairs[i+1])
		}
		return b.do("POST", base+"/tenants/tnt_red", form)
	}
	post("do", "disable")
	post("do", "keep", "days", "30")
	post("do", "keep", "days", "")
	post("do", "revoke", "key", "key_1")
	post("do", "quotas", "quotas", `{"runs":{}}`)
	post("do", "entitlements", "entitlements", `{"tool_ids_allowed":["tool.echo"]}`)
	want := []string{
		"POST /v1/admin/tenants/tnt_red:disable ", `PATCH /v1/admin/tenants/tnt_red {"tenant_update":{"run_retention_ms":2592000000}}`, `PATCH /v1/admin/tenants/tnt_red {"tenant_update":{"run_retention_ms":null}}`,
		"DELETE /v1/admin/tenants/tnt_red/keys/key_1 ", `PUT /v1/admin/tenants/tnt_red/quotas {"quota_config":{"runs":{}}}`,
		`PATCH /v1/admin/tenants/tnt_red {"tenant_update":{"entitlements":{"model_tiers_allowed":null,"model_backends_allowed":null,"tool_ids_allowed":["tool.echo"]}}}`,
	}
	if got := strings.Join(api.asked, "\n"); got != strings.Join(want, "\n") {
		t.Errorf("the forms ask for\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
	api.asked = nil
	api.fixed["POST /v1/admin/tenants/tnt_red/keys"] = `{"key":{"key_id":"key_2","principal_id":"usr_bob","secret":"aos_once"}}`
	if _, page := post("do", "issue", "principal", "usr_bob", "role", "tenant_user"); strings.Count(page, "aos_once") != 1 {
		t.Errorf("a new key isn't shown once:\n%s", page)
	}
	api.fixed["POST /v1/admin/tenants"] = `{"tenant":` + red + `}`
	form := url.Values{"token": {token(t, page)}, "id": {"tnt_red"}, "name": {"Red"}, "plan": {"standard"}}
	if status, page := b.do("POST", base+"/tenants", form); status != 200 || !strings.Contains(page, "<h1><bdi>Red") {
		t.Errorf("a new tenant: %d\n%s", status, page)
	}
	want = []string{
		`POST /v1/admin/tenants/tnt_red/keys {"principal_id":"usr_bob","principal_type":"user","roles":["tenant_user"]}`,
		`POST /v1/admin/tenants {"tenant_create":{"tenant_id":"tnt_red","name":"Red","plan_tier":"standard"}}`,
	}
	if got := strings.Join(api.asked, "\n"); got != strings.Join(want, "\n") {
		t.Errorf("the forms ask for\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
	for _, days := range []string{"0", "-1", "many", "NaN", "1e9"} {
		if status, page := post("do", "keep", "days", days); status != 400 || !strings.Contains(page, "at most 36,500 days") {
			t.Errorf("%s days: %d, want 400", days, status)
		}
	}
	api.fixed["PUT /v1/admin/tenants/tnt_red/quotas"] = "!400 invalid_request quota_config.runs.max"
	if status, page := post("do", "quotas", "quotas", "{\n\"runs\": {\n\"max\": -1}}"); status != 400 || !strings.Contains(page, "<code>runs.max</code>") || !strings.Contains(page, `<span class="quiet">3</span>`) {
		t.Errorf("wrong quotas: %d\n%s", status, page)
	}
	if status, page := post("do", "quotas", "quotas", `{"models": {"token_budget": {"window": "day", "max_cost_us": 5}}}`); status != 400 || !strings.Contains(page, "<code>models.token_budget.max_cost_us</code>") || !strings.Contains(page, "max_cost_usd") {
		t.Errorf("a misspelt limit, which would be none: %d\n%s", status, page)
	}
	if status, _ := b.do("GET", base+"/tenants/tnt_none", nil); status != 404 {
		t.Errorf("a tenant that isn't there: %d, want 404", status)
	}
}

// Whoever saves a part of a tenant reads that it is saved, and which tools in it aren't known.
func TestTenants_Saved(t *testing.T) {
	const red = `{"tenant":{"tenant_id":"tnt_red","quotas":{"runs":{"max_concurrent_runs":4}}}}`
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/admin/tenants/tnt_red": red, "PATCH /v1/admin/tenants/tnt_red": red, "PUT /v1/admin/tenants/tnt_red/quotas": `{"quota_config":{}}`,
		"GET /v1/admin/tenants/tnt_red/keys": `{"keys":[],"next_cursor":null}`, "GET /v1/tools": `{"tools":[{"tool_id":"tool.echo","kind":"builtin"}],"next_cursor":null}`,
	}))
	secret := token(t, b.page(base+"/tenants/tnt_red"))
	for _, c := range []struct{ do, field, value, want string }{
		{"keep", "days", "30", "Saved.</div>"},
		{"quotas", "quotas", `{"runs":{}}`, "Saved.</div>"},
		{"entitlements", "entitlements", `{"tool_ids_allowed":["tool.echo"]}`, "Saved.</div>"},
		{"entitlements", "entitlements", `{"tool_ids_allowed":["tool.ecko"]}`, "Saved. tool.ecko is not a built-in tool"},
	} {
		if status, page := b.do("POST", base+"/tenants/tnt_red", url.Values{"token": {secret}, "do": {c.do}, c.field: {c.value}}); status != 200 || !strings.Contains(page, c.want) || !strings.Contains(page, "&#34;max_concurrent_runs&#34;: 4") {
			t.Errorf("%s %s: %d, want %q, and the tenant as it is now\n%s", c.do, c.value, status, c.want, page)
		}
	}
}

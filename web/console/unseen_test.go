package console_test

import (
	"html"
	"net/url"
	"strings"
	"testing"
)

// hiddenFields returns the fields by which a page's form says what it has shown.
func hiddenFields(t *testing.T, page string, names ...string) url.Values {
	t.Helper()
	fields := url.Values{"token": {token(t, page)}}
	for _, name := range names {
		fields.Set(name, html.UnescapeString(fieldOf(t, page, name)))
	}
	return fields
}

// After a conflict, a save changes only the edited fields, and so doesn't take back a price that was accepted meanwhile.
func TestUnseen_SaveKeepsOtherChanges(t *testing.T) {
	const path = "/v1/federation/routes/rte_b"
	route := func(weight, price string) string {
		return `{"match":{"agent_id":"agt_a"},"targets":[{"organization":"globex","weight":` + weight + `,"terms":{"per_run_usd":` + price + `}}]}`
	}
	api := of(map[string]string{"GET " + path: `{"route":` + route("1", "0.02") + `}`, "PUT " + path: `{"route":{"route_id":"rte_b"}}`})
	b, base := signedIn(t, api)

	page := b.page(base + "/routes/rte_b")
	api.fixed["GET "+path] = `{"route":` + route("1", "0.03") + `}`

	for _, want := range []int{409, 200} {
		fields := hiddenFields(t, page, "seen", "began", "text")
		fields.Set("do", "save")
		fields.Set("editor", "form")
		fields.Set("targets.0.weight", "5")

		var status int
		if status, page = b.do("POST", base+"/routes/rte_b", fields); status != want {
			t.Fatalf("got %d, want %d\n%s", status, want, page)
		}
	}

	if got := strings.Join(api.asked, "\n"); !strings.Contains(got, `"weight":5,"terms":{"per_run_usd":0.03}`) {
		t.Errorf("got the requests %s, want a put with the new weight and the new price", got)
	}
}

// A revert doesn't overwrite a revision that the page hasn't shown.
func TestUnseen_Revert(t *testing.T) {
	const path = "/v1/agents/agt_a"
	const first, second = `{"agent_id":"agt_a","revision":1,"description":"a"}`, `{"agent_id":"agt_a","revision":2,"description":"b"}`
	api := of(map[string]string{
		"GET " + path:                `{"agent":` + second + `}`,
		"GET " + path + "/revisions": `{"revisions":[` + second + `,` + first + `],"next_cursor":null}`,
		"POST " + path + ":revert":   `{"agent":{"agent_id":"agt_a","revision":4}}`,
	})
	b, base := signedIn(t, api)

	page := b.page(base + "/agents/agt_a/revisions")
	api.fixed["GET "+path] = `{"agent":{"agent_id":"agt_a","revision":3,"description":"b","instructions":"Be brief."}}`

	fields := hiddenFields(t, page, "seen")
	fields.Set("revision", "1")
	status, page := b.do("POST", base+"/agents/agt_a/revisions", fields)
	if status != 409 || len(api.asked) != 0 || !strings.Contains(page, "Another user changed this") || !strings.Contains(page, "Be brief.") {
		t.Fatalf("got %d after the requests %v, want a conflict that shows the new instructions\n%s", status, api.asked, page)
	}

	fields.Set("seen", fieldOf(t, page, "seen"))
	if status, page = b.do("POST", base+"/agents/agt_a/revisions", fields); status != 200 || len(api.asked) != 1 {
		t.Errorf("got %d after the requests %v, want the revert\n%s", status, api.asked, page)
	}
}

// A new ruleset doesn't take the place of a built-in one.
func TestUnseen_NewObjectReplacesNothing(t *testing.T) {
	api := of(map[string]string{"GET /v1/policy/rulesets/pol_reversible": `{"ruleset":{"policy_id":"pol_reversible"}}`})
	b, base := signedIn(t, api)

	fields := url.Values{"token": {token(t, b.page(base+"/policies/new"))}, "do": {"save"}, "id": {"pol_reversible"}, "text": {"{}"}}
	status, page := b.do("POST", base+"/policies/new", fields)
	if status != 409 || len(api.asked) != 0 || !strings.Contains(page, "There is already a ruleset with the ID pol_reversible") {
		t.Errorf("got %d after the requests %v, want a refusal\n%s", status, api.asked, page)
	}
}

// The form for a new tenant keeps the plan after an error.
func TestUnseen_NewTenantKeepsPlan(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/admin/tenants":  `{"tenants":[],"next_cursor":null}`,
		"POST /v1/admin/tenants": "!400 invalid_request tenant_create.tenant_id",
	}))

	fields := url.Values{"token": {token(t, b.page(base+"/tenants"))}, "id": {"no id"}, "name": {"Sales"}, "plan": {"enterprise"}}
	if _, page := b.do("POST", base+"/tenants", fields); !strings.Contains(page, "<option selected>enterprise</option>") {
		t.Errorf("got\n%s\nwant the plan enterprise to stay selected", page)
	}
}

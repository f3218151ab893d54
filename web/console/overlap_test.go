package console_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

var seenField = regexp.MustCompile(`name="seen" value="([^"]+)"`)

// Two people who edit the same definition don't overwrite each other unawares: the second one sees both versions, and decides.
func TestForms_Overlap(t *testing.T) {
	const mine, theirs = `{"name":"Mine"}`, `{"name":"Theirs"}`
	api := of(map[string]string{
		"GET /v1/agents/agt_a": `{"agent":{"agent_id":"agt_a","name":"Desk"}}`, "PUT /v1/agents/agt_a": `{"agent":{"agent_id":"agt_a","name":"Mine"}}`,
		"GET /v1/admin/tenants/tnt_red": `{"tenant":{"tenant_id":"tnt_red","entitlements":{"tool_ids_allowed":["tool.echo"]}}}`, "PATCH /v1/admin/tenants/tnt_red": `{"tenant":{}}`,
		"GET /v1/admin/tenants/tnt_red/keys": `{"keys":[],"next_cursor":null}`,
	})
	b, base := signedIn(t, api)
	for _, c := range []struct{ path, do, field, mine, get, now, shows, asks string }{
		{"/agents/agt_a", "save", "text", mine, "GET /v1/agents/agt_a", `{"agent":{"agent_id":"agt_a","name":"Theirs"}}`, "Theirs", "PUT"},
		{"/tenants/tnt_red", "entitlements", "entitlements", `{"tool_ids_allowed":["tool.mine"]}`, "GET /v1/admin/tenants/tnt_red", `{"tenant":{"tenant_id":"tnt_red","entitlements":{"tool_ids_allowed":["tool.theirs"]}}}`, "tool.theirs", "PATCH"},
	} {
		page := b.page(base + c.path)
		editions := seenField.FindAllStringSubmatch(page, -1)
		form := url.Values{"token": {token(t, page)}, "do": {c.do}, c.field: {c.mine}, "seen": {editions[len(editions)-1][1]}}
		api.fixed[c.get], api.asked = c.now, nil
		status, page := b.do("POST", base+c.path, form)
		if status != 409 || len(api.asked) != 0 || !strings.Contains(page, c.shows) || !strings.Contains(page, "mine") && !strings.Contains(page, "Mine") || !strings.Contains(page, `data-edits="unsaved"`) {
			t.Errorf("%s: %d, asked %v\n%s", c.path, status, api.asked, page)
		}
		editions = seenField.FindAllStringSubmatch(page, -1)
		form.Set("seen", editions[len(editions)-1][1])
		if status, page := b.do("POST", base+c.path, form); status != 200 || len(api.asked) != 1 || !strings.HasPrefix(api.asked[0], c.asks) {
			t.Errorf("%s, decided: %d, asked %v\n%s", c.path, status, api.asked, page)
		}
	}
	page := b.page(base + "/agents/agt_a")
	form := url.Values{"token": {token(t, page)}, "do": {"save"}, "text": {theirs}, "seen": {seenField.FindStringSubmatch(page)[1]}}
	delete(api.fixed, "GET /v1/agents/agt_a")
	if status, page := b.do("POST", base+"/agents/agt_a", form); status != 409 || !strings.Contains(page, "Another user deleted this") || !strings.Contains(page, "Theirs") {
		t.Errorf("deleted meanwhile: %d\n%s", status, page)
	}
}

// overtaking is an API at which somebody else is faster, after the console has looked and before it saves.
type overtaking struct {
	*answers
	theirs string // what the agent is then
}

func (o *overtaking) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("ETag", `"1"`)
	if r.Method == http.MethodPut && r.Header.Get("If-Match") == `"1"` {
		o.fixed["GET "+r.URL.Path], o.fixed["PUT "+r.URL.Path] = o.theirs, "!412 conflict If-Match"
	}
	o.answers.ServeHTTP(w, r)
}

// Nobody overwrites what somebody else has saved in the same moment, either.
func TestForms_Overtaken(t *testing.T) {
	const path = "/v1/agents/agt_a"
	api := &overtaking{of(map[string]string{"GET " + path: `{"agent":{"agent_id":"agt_a","name":"Desk"}}`}), `{"agent":{"agent_id":"agt_a","name":"Theirs"}}`}
	b, base := signedIn(t, api)
	page := b.page(base + "/agents/agt_a")
	form := url.Values{"token": {token(t, page)}, "do": {"save"}, "text": {`{"name":"Mine"}`}, "seen": {seenField.FindStringSubmatch(page)[1]}}
	status, page := b.do("POST", base+"/agents/agt_a", form)
	if status != 409 || !strings.Contains(page, "Another user changed this") || !strings.Contains(page, "Theirs") || !strings.Contains(page, "Mine") {
		t.Errorf("%d, asked %v\n%s", status, api.asked, page)
	}
}

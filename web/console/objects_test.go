package console_test

import (
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

func TestObjects_List(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/agents": `{"agents":[{"agent_id":"agt_a","name":"Desk","model_ref":"tier:fast"},{"agent_id":"agt_g","hosted_by":[{"organization":"globex"},{"organization":"globex"}]}],"next_cursor":"c2"}`,
		"GET /v1/tools":  `{"tools":[{"tool_id":"tool.x","kind":"http","approval":"always"}],"next_cursor":null}`,
		"GET /v1/models": `{"models":[{"model_id":"openai/gpt","context_window_tokens":128000,
			"price":{"input_usd_per_million":0.4,"output_usd_per_million":1.6},"tiers":["fast"]}],"next_cursor":null}`,
		"GET /v1/policy/rulesets": `{"rulesets":[],"next_cursor":null}`,
	})
	b, base := signedIn(t, api)
	for path, want := range map[string][]string{
		"/agents": {"/console/agents/agt_a", "tier:fast", "at globex", "cursor=c2", "New agent"}, "/tools": {"needs approval"},
		"/models": {
			"/console/models/openai%2Fgpt", "128,000 tokens", "$0.40 per million input tokens, $1.60 per million output",
			"Manage your keys",
		},
		"/policies": {"There are no rulesets yet."},
	} {
		page := b.page(base + path)
		for _, w := range want {
			if !strings.Contains(page, w) {
				t.Errorf("%s lacks %q:\n%s", path, w, page)
			}
		}
	}
	api.fixed["GET /v1/policy/rulesets"] = "!403 forbidden"
	if status, _ := b.do("GET", base+"/policies", nil); status != 403 {
		t.Errorf("without the right: %d, want 403", status)
	}
}

func TestObjects_Managed(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{"GET /v1/agents/agt_a": `{"agent":{"agent_id":"agt_a","managed_by":"desk"}}`}))
	page := b.page(base + "/agents/agt_a")
	if !strings.Contains(page, "configuration files named <code>desk</code>") || strings.Contains(page, "&#34;managed_by") {
		t.Errorf("the set is missing, or is part of the definition:\n%s", page)
	}
}

// The editor must not offer the card of an outside agent: the node ignores changes to it.
func TestObjects_ReadOnlyFields(t *testing.T) {
	const tool = `{"tool":{"tool_id":"tool.a","name":"a","kind":"a2a","card":{"name":"Outside"}}}`
	b, base := signedIn(t, of(map[string]string{"GET /v1/tools/tool.a": tool, "GET /v1/agents": `{"agents":[]}`}))
	page := html.UnescapeString(b.page(base + "/tools/tool.a?editor=json"))
	if want := "\n{\n  \"kind\": \"a2a\"\n}</textarea>"; !strings.Contains(page, want) {
		t.Errorf("got the page\n%s\nwant it to contain %q", page, want)
	}
}

func TestObjects_Edit(t *testing.T) {
	const agent = `{"agent":{"agent_id":"agt_a","tenant_id":"tnt_red","name":"Desk","tool_ids":[],"created_at":"2026-12-01T00:00:00Z"},"warnings":["There is no tool tool.none; runs go on without it."]}`
	api := of(map[string]string{"GET /v1/agents/agt_a": agent, "PUT /v1/agents/agt_a": agent, "DELETE /v1/agents/agt_a": "{}", "GET /v1/agents": `{"agents":[],"next_cursor":null}`})
	b, base := signedIn(t, api)
	page := b.page(base + "/agents/agt_a?editor=json")
	if !strings.Contains(page, "\n{\n  &#34;name&#34;: &#34;Desk&#34;,\n  &#34;tool_ids&#34;: []\n}</textarea>") {
		t.Errorf("the definition isn't as one would write it:\n%s", page)
	}
	form := url.Values{"token": {token(t, page)}, "do": {"save"}, "text": {"{\r\n\"name\": \"New\"}"}}
	status, page := b.do("POST", base+"/agents/agt_a", form)
	if status != 200 || !strings.Contains(page, "Saved.") || !strings.Contains(page, "There is no tool tool.none") || !strings.Contains(page, `data-address="/console/agents/agt_a"`) {
		t.Errorf("saved: %d\n%s", status, page)
	}
	if want := `PUT /v1/agents/agt_a {"agent":{"name":"New"}}`; api.asked[0] != want {
		t.Errorf("asked %s, want %s", api.asked[0], want)
	}

	form.Set("text", "{\n \"name\": \"x\",\n \"tool_ids\": [\"a\" \"b\"]\n}")
	if status, page := b.do("POST", base+"/agents/agt_a", form); status != 400 || !strings.Contains(page, `<span class="quiet">3</span>`) || len(api.asked) != 1 {
		t.Errorf("no JSON: %d, asked %v\n%s", status, api.asked, page)
	}
	api.fixed["PUT /v1/agents/agt_a"] = `!400 invalid_request agent.tool_ids[1]`
	form.Set("text", "{\n \"name\": \"x\",\n \"tool_ids\": [\n  \"a\",\n  \"b\"]\n}")
	if status, page := b.do("POST", base+"/agents/agt_a", form); status != 400 || !strings.Contains(page, "<code>tool_ids[1]</code>") || !strings.Contains(page, `<span class="quiet">5</span>`) || !strings.Contains(page, `aria-invalid="true"`) {
		t.Errorf("a field that is refused: %d\n%s", status, page)
	}
	form.Set("text", `{"tool_idz":["tool.echo"]}`)
	if status, page := b.do("POST", base+"/agents/agt_a", form); status != 400 || !strings.Contains(page, "<code>tool_idz</code>") {
		t.Errorf("a misspelt field: %d\n%s", status, page)
	}
	form.Set("text", "{}")
	form.Set("id", "agt_other")
	if status, _ := b.do("POST", base+"/agents/new", form); status != 404 {
		t.Errorf("what isn't the tenant's: %d, want 404", status)
	}
	form.Set("do", "delete")
	if status, page := b.do("POST", base+"/agents/agt_a", form); status != 200 || !strings.Contains(page, "There are no agents yet.") {
		t.Errorf("deleted: %d\n%s", status, page)
	}
	for _, path := range []string{"/agents/agt_blue", "/tools/x", "/models/a%2Fb", "/policies/x"} {
		if status, _ := b.do("GET", base+path, nil); status != 404 {
			t.Errorf("%s: %d, want 404", path, status)
		}
	}
}

// A new object never replaces one that has its id.
func TestObjects_Taken(t *testing.T) {
	const policy = `{"ruleset":{"policy_id":"pol_a","redact":["email"]}}`
	api := of(map[string]string{"GET /v1/policy/rulesets/pol_a": policy, "PUT /v1/policy/rulesets/pol_a": policy, "PUT /v1/policy/rulesets/pol_b": policy})
	b, base := signedIn(t, api)
	form := url.Values{"token": {token(t, b.page(base+"/policies/new"))}, "do": {"save"}, "id": {"pol_a"}, "text": {`{"redact":["typed"]}`}}
	status, page := b.do("POST", base+"/policies/new", form)
	if status != 409 || len(api.asked) != 0 || !strings.Contains(page, "There is already a ruleset with the ID pol_a.") ||
		!strings.Contains(page, "typed") || !strings.Contains(page, `value="pol_a"`) {
		t.Errorf("an id that is taken: %d, asked %v\n%s", status, api.asked, page)
	}
	form.Set("id", "pol_b")
	if status, page := b.do("POST", base+"/policies/new", form); status != 200 || len(api.asked) != 1 {
		t.Errorf("a free id: %d, asked %v\n%s", status, api.asked, page)
	}
}

// A form that could be sent again keeps what was typed, and no id leads to another call.
func TestForms_KeepTextAfterErrors(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/runs": `{"runs":[],"next_cursor":null}`, "PUT /v1/agents/agt_a": "!503 dependency_unavailable", "POST /v1/agents/agt_a/runs": "!503 dependency_unavailable", "GET /v1/agents": "!503 dependency_unavailable",
		"GET /v1/admin/tenants/tnt_red": `{"tenant":{"tenant_id":"tnt_red"}}`, "GET /v1/admin/tenants/tnt_red/keys": `{"keys":[],"next_cursor":null}`, "PUT /v1/admin/tenants/tnt_red/quotas": "!503 dependency_unavailable",
	})
	b, base := signedIn(t, api)
	secret := token(t, b.page(base+"/agents/new"))
	for _, c := range []struct {
		address, name, id, code string
		want                    int
	}{
		{"/agents/new", "text", "support/eu", "", 400},
		{"/agents/new", "text", "../runs", "", 400},
		{"/agents/new", "text", "..", "", 400},
		{"/agents/new", "text", "agt_a", "dependency_unavailable", 503},
		{"/agents/new", "text", "agt_a", "timeout", 504},
		{"/agents/new", "text", "agt_a", "rate_limited", 429},
		{"/runs/new", "text", "agt_a", "", 503},
		{"/runs/new", "text", "../runs", "", 400},
		{"/tenants/tnt_red", "quotas", "", "", 503},
	} {
		if c.code != "" {
			api.fixed["PUT /v1/agents/agt_a"] = fmt.Sprintf("!%d %s", c.want, c.code)
		}
		form := url.Values{"token": {secret}, "id": {c.id}, "agent": {c.id}, "do": {"save"}, c.name: {`{"name":"typed"}`}}
		typed := "typed"
		if c.name == "quotas" {
			typed = "4711"
			form.Set("do", "quotas")
			form.Set("quotas", `{"runs":{"max_concurrent_runs":4711}}`)
		}
		if status, page := b.do("POST", base+c.address, form); status != c.want || !strings.Contains(page, typed) {
			t.Errorf("%s with %q: %d, want %d\n%s", c.address, c.id, status, c.want, page)
		}
	}
	asked := len(api.asked)
	for _, key := range []string{"../quotas", "..", "."} {
		if status, page := b.do("POST", base+"/tenants/tnt_red", url.Values{"token": {secret}, "do": {"revoke"}, "key": {key}}); status != 400 || len(api.asked) != asked {
			t.Errorf("the key %s: %d, asked %v\n%s", key, status, api.asked, page)
		}
	}
}

// What is opened and saved untouched stays the same, and the form of a run that is refused keeps what was typed.
func TestForms_KeepText(t *testing.T) {
	const name = "\u05d0\u200f \u202b\u05d1\u202c <R&D> \U000e0067\U000e007f\u009b\"\\"
	quoted, err := json.Marshal(name)
	if err != nil {
		t.Fatal(err)
	}
	agent := `{"agent":{"agent_id":"agt_a","name":` + string(quoted) + `}}`
	api := of(map[string]string{"GET /v1/agents/agt_a": agent, "PUT /v1/agents/agt_a": agent, "GET /v1/agents": `{"agents":[],"next_cursor":null}`, "POST /v1/agents/agt_a/runs": "!400 invalid_request"})
	b, base := signedIn(t, api)
	area := regexp.MustCompile(`(?s)<textarea[^>]*>\n(.*?)</textarea>`)
	text := func(page string) string {
		found := area.FindStringSubmatch(page)
		if found == nil {
			t.Fatalf("the page has no text:\n%s", page)
		}
		return html.UnescapeString(found[1])
	}
	page := b.page(base + "/agents/agt_a?editor=json")
	definition := text(page)
	if !strings.Contains(definition, `<R&D>`) || !strings.Contains(definition, `\udb40\udc67`) {
		t.Errorf("the definition isn't readable: %q", definition)
	}
	b.do("POST", base+"/agents/agt_a", url.Values{"token": {token(t, page)}, "do": {"save"}, "text": {definition}})
	var sent struct{ Agent struct{ Name string } }
	if err := json.Unmarshal([]byte(strings.TrimPrefix(api.asked[0], "PUT /v1/agents/agt_a ")), &sent); err != nil || sent.Agent.Name != name {
		t.Errorf("the name %q became %q, %v", name, sent.Agent.Name, err)
	}
	typed := "\n" + name
	if status, page := b.do("POST", base+"/runs/new", url.Values{"token": {token(t, page)}, "agent": {"agt_a"}, "text": {typed}}); text(page) != typed {
		t.Errorf("the input %q became %q, %d", typed, text(page), status)
	}
}

func TestObjects_Try(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/models/openai/gpt": `{"model":{"model_id":"openai/gpt"}}`, "POST /v1/chat/completions": `{"choices":[{"message":{"content":"four"}}],"usage":{"total_tokens":12}}`,
		"GET /v1/policy/rulesets/pol_a": `{"ruleset":{"policy_id":"pol_a"}}`,
		"POST /v1/policy/check":         `{"policy_result":{"decision":"redacted","reasons":["email"],"redactions":[{"start":3,"end":8,"replacement":"[EMAIL]"}]}}`,
	})
	b, base := signedIn(t, api)
	form := url.Values{"token": {token(t, b.page(base+"/models/openai%2Fgpt"))}, "text": {"to a@b.c now"}}
	if status, page := b.do("POST", base+"/models/openai%2Fgpt/try", form); status != 200 || !strings.Contains(page, "four") || !strings.Contains(page, "12 tokens") || !strings.Contains(page, "to a@b.c now</textarea>") {
		t.Errorf("a model: %d\n%s", status, page)
	}
	if status, page := b.do("POST", base+"/policies/pol_a/try", form); status != 200 || !strings.Contains(page, "to [EMAIL] now") {
		t.Errorf("a policy: %d\n%s", status, page)
	}
	api.fixed["POST /v1/chat/completions"] = "!429 quota_exceeded"
	if status, page := b.do("POST", base+"/models/openai%2Fgpt/try", form); status != 429 || !strings.Contains(page, "refused: quota_exceeded") {
		t.Errorf("a refusal: %d\n%s", status, page)
	}
}

func TestObjects_PromptNeedsChat(t *testing.T) {
	api := of(nil)
	b, base := signedIn(t, api)

	for capabilities, want := range map[string]bool{`["chat"]`: true, `["chat","embed"]`: true, `["embed"]`: false} {
		api.fixed["GET /v1/models/m"] = `{"model":{"model_id":"m","capabilities":` + capabilities + `}}`

		if got := strings.Contains(b.page(base+"/models/m"), "Enter a prompt"); got != want {
			t.Errorf("the form for a prompt with %s: got %v, want %v", capabilities, got, want)
		}
	}
}

// What every tenant has can't be changed, and a new schedule begins with an agent that exists.
func TestObjects_Given(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/policy/rulesets/pol_default": `{"ruleset":{"policy_id":"pol_default","redact":["email"]}}`, "GET /v1/policy/rulesets/pol_a": `{"ruleset":{"policy_id":"pol_a"}}`,
		"GET /v1/agents": `{"agents":[{"agent_id":"agt_check_1"},{"agent_id":"agt_mine"}],"next_cursor":null}`,
	})
	b, base := signedIn(t, api)
	for path, editable := range map[string]bool{"/policies/pol_default": false, "/policies/pol_a": true} {
		if page := b.page(base + path); strings.Contains(page, `value="save"`) != editable || strings.Contains(page, `value="delete"`) != editable {
			t.Errorf("%s can be changed: want %t\n%s", path, editable, page)
		}
	}
	if page := b.page(base + "/schedules/new"); !strings.Contains(page, "agt_mine") || strings.Contains(page, "agt_support") {
		t.Errorf("a new schedule begins as\n%s", page)
	}
	delete(api.fixed, "GET /v1/agents")
	if page := b.page(base + "/schedules/new"); !strings.Contains(page, "agt_support") {
		t.Errorf("without agents that one may list, it begins as\n%s", page)
	}
}

package api_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// stored returns the text of all keys of stored responses, and what they count towards the quota.
func (c *responsesClient) stored() (text string, used int64) {
	c.must(c.store.View(c.t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
		var b strings.Builder
		c.must(s.Scan(storage.Prefix("tenant/tnt_a/response"), func(_ string, value []byte) bool {
			b.Write(value)
			return true
		}))
		text = b.String()
		used, err = quota.ResponseBytes(s, "tnt_a")
		return err
	}))
	return text, used
}

// admin makes a change as a platform administrator.
func (c *responsesClient) admin(status int, method, path, body string) *answer {
	c.t.Helper()
	key, _ := c.key("tnt_a", tenancy.RolePlatformAdmin)
	return c.want(status, request{method: method, path: path, key: key, body: body})
}

// Requirements: B1, T2.
func TestResponses_Continue(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	const tools = `"tools":[{"type":"function","name":"f"}]`
	first := c.respond(`"instructions":"Old.","input":"/call f {}","metadata":{"k":"v"},"stream":true,` + tools)
	var got response
	c.must(json.Unmarshal(c.want(200, request{method: "GET", path: "/v1/responses/" + first.ID, key: c.secret}).raw, &got))
	if fmt.Sprint(got) != fmt.Sprint(*first) || !got.Store || got.Metadata["k"] != "v" {
		t.Errorf("created %+v, read %+v", first, got)
	}
	output := fmt.Sprintf(`{"type":"function_call_output","call_id":%q,"output":"7"}`, first.Output[0].CallID)
	byID := fmt.Sprintf(`"previous_response_id":%q,"input":[%s],%s`, first.ID, output, tools)
	byItem := fmt.Sprintf(`"input":[{"role":"user","content":"/call f {}"},{"type":"item_reference","id":%q},%s],%s`,
		first.Output[0].ID, output, tools)
	var second *response
	for _, members := range []string{byID, byItem} {
		if second = c.respond("%s", members); second.text() != "7" || c.roles() != "uat" {
			t.Errorf("%s: %q after the roles %s", members, second.text(), c.roles())
		}
	}

	other := *c
	other.secret, _ = c.key("tnt_b", tenancy.RoleTenantAdmin)
	other.refuse(404, "not_found", other.post("%s", byID))
	other.refuse(404, "not_found", other.post("%s", byItem))
	c.want(200, request{method: "DELETE", path: "/v1/responses/" + first.ID, key: c.secret})
	for members, field := range map[string]string{byID: "previous_response_id", byItem: "input[1].id"} {
		if a := c.refuse(404, "not_found", c.post("%s", members)); !strings.Contains(string(a.raw), `"param":"`+field) {
			t.Errorf("the error doesn't name %s: %s", field, a.raw)
		}
	}
	if c.respond(`"previous_response_id":%q,"input":"x"`, second.ID); c.roles() != "uatau" {
		t.Errorf("after its beginning was deleted, a conversation has the roles %s", c.roles())
	}
	c.refuse(404, "not_found", c.post(`"previous_response_id":%q`, c.respond(`"input":"x","store":false`).ID))
}

// Storage grows with the conversation, whether the client continues by id or repeats the history.
func TestResponses_Growth(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	const turns, size = 12, 8000
	instructions, padding := strings.Repeat("i ", size), strings.Repeat("é ", size/3)
	var previous string
	var items, ids []string
	for turn := range turns {
		question := fmt.Sprintf(`{"role":"user","content":"/say %d\n%s"}`, turn, padding)
		byID := c.respond(`"instructions":%q,"previous_response_id":%q,"input":[%s]`, instructions, previous, question)
		items = append(items, question)
		repeated := c.respond(`"instructions":%q,"input":[%s]`, instructions, strings.Join(items, ","))
		previous, ids = byID.ID, append(ids, byID.ID, repeated.ID)
		items = append(items, fmt.Sprintf(`{"id":%q}`, repeated.Output[0].ID))
	}
	if text, used := c.stored(); used < turns*size || used > 2*turns*size || len(text) > 2*turns*size {
		t.Errorf("%d turns of %d bytes take %d bytes, and count %d", turns, size, len(text), used)
	}
	for _, id := range ids {
		c.want(200, request{method: "DELETE", path: "/v1/responses/" + id, key: c.secret})
	}
	if text, used := c.stored(); text != "" || used != 0 {
		t.Errorf("deleted responses leave %d bytes, and count %d", len(text), used)
	}
}

func TestResponses_Policy(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	c.admin(200, "PATCH", "/v1/admin/tenants/tnt_a", `{"tenant_update":{"default_policy_id":"pol_default"}}`)
	const address = "ann@example.com"
	encoded := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	r := c.respond(`"instructions":%[1]q,"tools":[{"type":"function","name":"f","description":%[1]q}],"input":[
		{"type":"function_call","call_id":"a","name":"f","arguments":"{\"to\":\"%[1]s\"}"},
		{"type":"function_call_output","call_id":"a","output":%[1]q},
		{"role":"user","content":[{"type":"input_text","text":%[1]q},{"type":"input_image","image_url":%[2]q},
			{"type":"input_file","filename":%[1]q,"file_data":%[3]q}]}]`, address, pngURL, encoded(address))
	c.respond(`"input":%q`, address)
	if text, _ := c.stored(); strings.Contains(text, address) || strings.Contains(text, encoded(address)) {
		t.Errorf("the store has what policy redacts: %s", text)
	}
	history := c.respond(`"previous_response_id":%q,"input":"/history"`, r.ID).text()
	if !strings.Contains(history, "user: The file \"[REDACTED:email]\":\n\n[REDACTED:email]\n\n[REDACTED:email]\n[image.png") {
		t.Errorf("the continued conversation is %q", history)
	}

	c.admin(200, "PUT", "/v1/policy/rulesets/pol_a", `{"ruleset":{"deny":[{"name":"n","pattern":"Zephyr"}]}}`)
	c.admin(200, "PATCH", "/v1/admin/tenants/tnt_a", `{"tenant_update":{"default_policy_id":"pol_a"}}`)
	before, _ := c.stored()
	c.refuse(400, "policy_blocked", c.post(`"input":"Zephyr"`))
	c.refuse(400, "policy_blocked", c.post(`"previous_response_id":%q,"input":"And the image?"`, r.ID))
	if after, _ := c.stored(); after != before {
		t.Error("a blocked call was stored")
	}
}

func TestResponses_DataClass(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	boundTo := func(policyContext string) *responsesClient {
		var issued struct{ Key struct{ Secret string } }
		c.must(json.Unmarshal(c.admin(201, "POST", "/v1/admin/tenants/tnt_a/keys",
			`{"principal_id":"usr_b","roles":["tenant_user"],"policy_context":`+policyContext+`}`).raw, &issued))
		return &responsesClient{c.world, c.recordedModels, issued.Key.Secret}
	}
	secret := boundTo(`{"data_classification":"restricted","region":"eu"}`).respond(`"input":"x"`)
	second := c.respond(`"input":[{"id":%q},{"role":"user","content":"y"}]`, secret.Output[0].ID)
	c.respond(`"previous_response_id":%q,"input":"z"`, second.ID)
	if c.bound.DataClassification != "restricted" || c.bound.Region != "eu" {
		t.Errorf("the third turn is bound by %+v", c.bound)
	}
	if c.respond(`"input":"x"`); c.bound.DataClassification == "restricted" {
		t.Error("another call of the key inherits the class")
	}
	c.refuse(400, "conflict", boundTo(`{"region":"us"}`).post(`"previous_response_id":%q,"input":"z"`, second.ID))
}

// An agent's response is stored under the agent's ruleset, and is kept no longer than its run.
func TestResponses_OfAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newResponsesClient(t)
		c.admin(200, "PUT", "/v1/policy/rulesets/pol_a", `{"ruleset":{"redact":[],"custom":[{"name":"ticket","pattern":"TCK-[0-9]{4}"}]}}`)
		c.admin(201, "PUT", "/v1/agents/agt_desk",
			`{"agent":{"name":"desk","model_ref":"builtin/echo-1","policy_id":"pol_a","run_retention_ms":60000}}`)
		ask := func(members string, args ...any) *response {
			q := c.post(members, args...)
			q.body = strings.Replace(q.body, "builtin/echo-1", "agent/agt_desk", 1)
			var r response
			c.must(json.Unmarshal(c.want(200, q).raw, &r))
			return &r
		}
		first := ask(`"input":"ann@example.com has TCK-1234"`)
		history := ask(`"previous_response_id":%q,"input":"/history"`, first.ID).text()
		if text, _ := c.stored(); strings.Contains(text, "TCK-1234") || !strings.HasPrefix(history, "user: ann@example.com has [") {
			t.Errorf("the history is %q, and the store has %s", history, text)
		}
		<-time.After(61 * time.Second)
		c.refuse(404, "not_found", request{method: "GET", path: "/v1/responses/" + first.ID, key: c.secret})
	})
}

// Default clients ask for storage. With a full quota they still get their answers, and learn why they can't continue.
func TestResponses_FullQuota(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	c.admin(200, "PUT", "/v1/admin/tenants/tnt_a/quotas", `{"quota_config":{"storage":{"max_file_bytes":100}}}`)
	for stream, ignored := range map[bool]string{false: "store", true: ""} {
		r := c.respond(`"input":"x","stream":%t`, stream)
		if r.text() != "echo: x" || r.Store || r.StoreError.Code != "quota_exceeded" || r.ignored != ignored {
			t.Errorf("got %+v", r)
		}
		if a := c.refuse(404, "not_found", c.post(`"input":[{"id":%q}]`, r.Output[0].ID)); !strings.Contains(string(a.raw), "max_file_bytes") {
			t.Errorf("the error doesn't name the quota: %s", a.raw)
		}
	}
}

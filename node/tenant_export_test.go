package node_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tenancy"
)

const busyTenant = "tnt_busy"

// organisation is a node with a tenant that a test fills with data.
type organisation struct {
	*testing.T
	node   *nodetest.Node
	admin  *client.Client // a platform admin of another tenant
	tenant *client.Client // an admin of busyTenant, set by define
	// endpoint says how to reach the node's API, without a key.
	endpoint client.Options
	// secrets must not be in any export.
	secrets []string
	posts   int
	content []byte // of the tenant's file
}

func newOrganisation(t *testing.T, network *nodetest.Network, name string, configure ...func(*node.Options)) *organisation {
	t.Helper()
	configure = append(configure, func(o *node.Options) {
		o.Workers, o.ToolNetworks = 2, []string{"127.0.0.1/32"}
		o.SessionTTL = time.Minute // a busy machine must not cost the node its runs
	})
	n := network.NewOrg(name, 1, configure...).Node(0)
	return &organisation{T: t, node: n, admin: n.Client(), endpoint: client.Options{BaseURL: n.URL()}}
}

func (o *organisation) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// connect returns a client of the node's API with a key.
func (o *organisation) connect(key string) *client.Client {
	o.Helper()
	options := o.endpoint
	options.Key = key

	c, err := client.New(options)
	o.must(err)
	o.Cleanup(c.Close)
	return c
}

// do sends a request for the tenant, and returns the members of the response.
func (o *organisation) do(method, path, body string) (members map[string]any) {
	o.Helper()
	c, r := o.tenant, client.Request{Method: method, Path: path}
	if strings.HasPrefix(path, "/v1/admin/") {
		c = o.admin
	}
	if body != "" {
		r.Body = json.RawMessage(body)
	}
	if method == "POST" {
		o.posts++
		c = c.With(client.Call{IdempotencyKey: fmt.Sprint("key-", o.posts)})
	}
	a, err := c.Do(o.Context(), r)
	if err != nil {
		o.Fatalf("%s %s: %v", method, path, err)
	}
	o.must(json.Unmarshal(a.Body, &members))
	return members
}

func member(v any, path ...string) any {
	for _, name := range path {
		object, _ := v.(map[string]any)
		v = object[name]
	}
	return v
}

// until waits for a condition, which returns what is still missing.
func (o *organisation) until(missing func() string) {
	o.Helper()
	tick, deadline := time.NewTicker(10*time.Millisecond), time.Now().Add(2*time.Minute)
	defer tick.Stop()
	for what := missing(); what != ""; what = missing() {
		if time.Now().After(deadline) {
			o.Fatal(what)
		}
		<-tick.C
	}
}

// run creates a run, and waits until the member at path has the wanted value. It returns the run's id.
func (o *organisation) run(agentID, body string, want any, path ...string) string {
	o.Helper()
	runID := member(o.do("POST", "/v1/agents/"+agentID+"/runs", body), "run", "run_id")
	o.until(func() string {
		if r := o.do("GET", fmt.Sprint("/v1/runs/", runID), "")["run"]; member(r, path...) != want {
			return fmt.Sprintf("%v of the run isn't %v: %v", path, want, r)
		}
		return ""
	})
	return runID.(string)
}

func text(s string) string { return fmt.Sprintf(`"input":{"type":"text","text":%q}`, s) }

// define gives the tenant one of every definition.
func (o *organisation) define() {
	o.Helper()
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	o.Cleanup(hook.Close)
	o.do("POST", "/v1/admin/tenants", `{"tenant_create":{"tenant_id":"tnt_busy","name":"Busy","run_retention_ms":86400000}}`)
	o.do("PUT", "/v1/admin/tenants/tnt_busy/quotas", `{"quota_config":{"tools":{"tool_calls_per_minute":1000},
		"models":{"max_requests_per_minute":1000,"token_budget":{"window":"hour","max_tokens":10000000}}}}`)
	key, err := o.admin.IssueKey(o.Context(), busyTenant, client.KeyCreate{PrincipalID: "svc_busy", Roles: []string{"tenant_admin", "tenant_worker"}})
	o.must(err)
	rotated, err := o.admin.RotateKey(o.Context(), busyTenant, key.ID, time.Hour)
	o.must(err)
	o.tenant = o.connect(rotated.Secret)
	_, err = o.admin.PutAuditRetention(o.Context(), busyTenant, client.AuditRetention{RetentionMS: new(int64(86400000))})
	o.must(err)
	signing := "whsec_" + base64.StdEncoding.EncodeToString([]byte("the signing secret of a tool...."))
	o.do("PUT", "/v1/tools/tool.crm", `{"tool":{"kind":"http","config":{"url":"`+hook.URL+`",
		"headers":{"Authorization":"Bearer header-secret"},"signing_secret":"`+signing+`"}}}`)
	o.do("PUT", "/v1/tools/tool.stock", `{"tool":{"kind":"worker","config":{"queue":"stock"}}}`)
	o.do("PUT", "/v1/tools/tool.child", `{"tool":{"kind":"agent","config":{"agent_id":"agt_a"}}}`)
	for _, instructions := range []string{"first", "second"} {
		o.do("PUT", "/v1/agents/agt_a", `{"agent":{"model_ref":"builtin/echo-1","instructions":"`+instructions+`",
			"tool_ids":["tool.ask","tool.crm","tool.stock"]}}`)
	}
	o.do("PUT", "/v1/agents/agt_parent", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.child"]}}`)
	o.do("PUT", "/v1/budgets/daily", `{"budget":{"per":"user","max_cost_usd":5,"window":"day"}}`)
	secret := member(o.do("PUT", "/v1/webhooks/whk_a", `{"webhook":{"url":"`+hook.URL+`"}}`), "webhook", "secret").(string)
	o.do("PUT", "/v1/schedules/sch_a", `{"schedule":{"cron":"0 7 1 1 *","run_request":{"agent_id":"agt_a",`+text("x")+`}}}`)
	o.do("PUT", "/v1/policy/rulesets/pol_a", `{"ruleset":{"redact":["email"]}}`)
	o.do("PUT", "/v1/federation/routes/rte_a", `{"route":{"match":{"agent_id":"agt_none"},"targets":[{"local":true}]}}`)
	o.do("PUT", "/v1/memory/notes/one", `{"value":"remember this","metadata":{"by":"ann"}}`)
	o.secrets = []string{
		key.Secret, rotated.Secret, tenancy.HashSecret(key.Secret), tenancy.HashSecret(rotated.Secret),
		"header-secret", signing, secret, "sealed",
	}
}

// work gives the tenant finished and waiting runs of every sort that one organisation can have.
func (o *organisation) work() {
	o.Helper()
	for i := 0; len(o.content) < 1500<<10; i++ { // more than one page of an export
		o.content = fmt.Appendln(o.content, "line", i)
	}
	_, err := o.tenant.CreateFile(o.Context(), "large.txt", o.content)
	o.must(err)
	small, err := o.tenant.With(client.Call{IdempotencyKey: "f"}).CreateFile(o.Context(), "small.txt", []byte("small"))
	o.must(err)
	o.run("agt_a", `{`+text("QUESTION\n/call tool.crm\n/say answer")+`,"conversation":{"id":"talk"},
		"context":{"user_id":"usr_ann","labels":{"team":"red"}}}`, "completed", "status")
	o.run("agt_parent", `{`+text(`/call tool.child {"text":"hello"}`)+`}`, "completed", "status")
	o.run("agt_a", `{"input":{"type":"messages","messages":[{"role":"user","content":[{"type":"file","file_id":"`+small.ID+`"},
		{"type":"text","text":"/call tool.ask {\"question\":\"Sure?\"}"}]}]}}`, "call", "waiting", "for")
	o.run("agt_a", `{`+text("/call tool.stock")+`}`, "call", "waiting", "for")
	o.do("POST", "/v1/responses", `{"model":"builtin/echo-1","input":"hello"}`)
	o.do("POST", "/v1/tools:fetch", `{"fetch":{"worker_id":"wrk_a","queue":"stock","max":1,"offers":[{"name":"count"}]}}`)
}

// TestExport_Complete checks that an export holds every kind of record as the API shows it, and no
// secret. The next step of the guide deletes the tenant, so whatever is missing is lost.
//
// Requirements: T6, T8.
func TestExport_Complete(t *testing.T) {
	t.Parallel()
	o := newOrganisation(t, nodetest.NewNetwork(t), "acme")
	o.define()
	o.work()
	o.do("POST", "/v1/admin/tenants", `{"tenant_create":{"tenant_id":"tnt_busy2","name":"A longer id"}}`)
	var out bytes.Buffer
	o.must(o.admin.ExportTenant(t.Context(), busyTenant, &out))
	for _, secret := range append(o.secrets, "tnt_busy2") {
		if bytes.Contains(out.Bytes(), []byte(secret)) {
			t.Errorf("the export contains %q", secret)
		}
	}
	lines, last, lastRun := make(map[string][]any), "", any(nil)
	for raw := range bytes.Lines(out.Bytes()) {
		var line map[string]any
		if o.must(json.Unmarshal(raw, &line)); len(line) != 1 {
			t.Fatalf("a line has several members: %s", raw)
		}
		for name, v := range line {
			lines[name], last = append(lines[name], v), name
			if name == "run" {
				lastRun = member(v, "run_id")
			} else if name == "event" && member(v, "run_id") != lastRun {
				t.Errorf("an event doesn't follow its run: %s", raw)
			}
		}
	}
	if last != "audit_head" || lines["unreadable"] != nil {
		t.Errorf("the last line is %s; unreadable: %v", last, lines["unreadable"])
	}
	for name, want := range map[string]int{
		"tenant": 1, "key": 1, "agent": 2, "agent_revision": 3, "tool": 3, "run": 5, "call": 2, "conversation": 1, "memory": 1,
		"file": 2, "schedule": 1, "webhook": 1, "ruleset": 1, "route": 1, "audit_retention": 1, "audit_head": 1,
		"budget": 1, "response": 1, "response_content": 3,
	} {
		if len(lines[name]) != want {
			t.Errorf("%d lines of %s, want %d", len(lines[name]), name, want)
		}
	}
	for _, name := range []string{"event", "usage", "delivery", "audit_record"} {
		if lines[name] == nil {
			t.Errorf("no line of %s", name)
		}
	}
	o.compareWithAPI(lines)
	if !slices.ContainsFunc(lines["run"], func(r any) bool {
		return strings.HasPrefix(fmt.Sprint(member(r, "input", "text")), "QUESTION") && member(r, "context", "user_id") == "usr_ann"
	}) {
		t.Error("no run has its input and its user")
	}
	contents := make(map[any][]byte)
	for _, piece := range lines["file_content"] {
		data, err := base64.StdEncoding.DecodeString(member(piece, "data").(string))
		o.must(err)
		contents[member(piece, "file_id")] = append(contents[member(piece, "file_id")], data...)
	}
	for _, f := range lines["file"] {
		want := map[any][]byte{"large.txt": o.content, "small.txt": []byte("small")}[member(f, "name")]
		if got := contents[member(f, "file_id")]; !bytes.Equal(got, want) {
			t.Errorf("%v has %d bytes, and not the %d uploaded", f, len(got), len(want))
		}
	}
}

// compareWithAPI checks that exported records equal those that are read alone.
func (o *organisation) compareWithAPI(lines map[string][]any) {
	o.Helper()
	for name, at := range map[string]struct{ path, id string }{
		"tenant": {"/v1/admin/tenants/", "tenant_id"}, "agent": {"/v1/agents/", "agent_id"}, "tool": {"/v1/tools/", "tool_id"},
		"run": {"/v1/runs/", "run_id"}, "memory": {"/v1/memory/notes/", "key"}, "file": {"/v1/files/", "file_id"},
		"schedule": {"/v1/schedules/", "schedule_id"}, "webhook": {"/v1/webhooks/", "webhook_id"},
		"ruleset": {"/v1/policy/rulesets/", "policy_id"}, "route": {"/v1/federation/routes/", "route_id"},
	} {
		for _, got := range lines[name] {
			if name == "run" && member(got, "status") != "completed" { // a waiting run's deadline moves
				continue
			}
			if want := o.do("GET", fmt.Sprint(at.path, member(got, at.id)), "")[name]; !reflect.DeepEqual(got, want) {
				o.Errorf("the export has the %s\n%v\nand the API\n%v", name, got, want)
			}
		}
	}
}

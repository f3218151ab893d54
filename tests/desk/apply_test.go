package desk_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	shopSecret = "the-secret-of-the-shop"
	applyDesk  = "apply -f desk --set desk --secrets-out secrets"
)

// repository is a working directory with a copy of the support desk's files, and a tenant to apply them to.
type repository struct {
	*harness.Tenant
	t   *testing.T
	dir string
	env []string
}

func newRepository(t *testing.T, c *harness.Cluster) *repository {
	t.Helper()
	r := &repository{Tenant: harness.NewTenant(t, c.Admin(t, 0), nil), t: t, dir: t.TempDir()}
	if err := os.CopyFS(filepath.Join(r.dir, "desk"), os.DirFS("../../docs/examples/desk")); err != nil {
		t.Fatal(err)
	}
	r.write("key", r.Key)
	r.env = []string{"AGENTOS_API_URL=" + c.Nodes[0].URL(), "AGENTOS_KEY_FILE=key", "SHOP_SECRET=" + shopSecret}
	return r
}

func (r *repository) write(name, text string) {
	r.t.Helper()
	path := filepath.Join(r.dir, name)
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o600)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *repository) remove(name string) {
	r.t.Helper()
	if err := os.RemoveAll(filepath.Join(r.dir, name)); err != nil {
		r.t.Fatal(err)
	}
}

// run runs a command, which has to exit with code and print each of the texts, and never a secret.
func (r *repository) run(code int, command string, texts ...string) harness.Outcome {
	r.t.Helper()
	out := harness.Command(r.t, 2*bound, r.dir, r.env, append([]string{suite.Binary(r.t)}, strings.Fields(command)...)...)
	all := out.Stdout + out.Stderr
	ok := out.Code == code && !strings.Contains(all, "secret-of-the") && !strings.Contains(all, "whsec_")
	for _, text := range texts {
		ok = ok && strings.Contains(all, text)
	}
	if !ok {
		r.t.Fatalf("agentos %s: exit code %d, want %d and %q\n%.3000s", command, out.Code, code, texts, all)
	}
	return out
}

// state returns everything that a write would change: all objects, and the audit records of changes.
// Those of refused requests are left out: they are written in the background.
func (r *repository) state() (all string) {
	r.t.Helper()
	for _, path := range []string{"agents", "tools", "policy/rulesets", "federation/routes", "schedules", "webhooks"} {
		var body map[string]json.RawMessage
		if err := json.Unmarshal(r.Want(r.t, 200, "GET", "/v1/"+path+"?limit=500", nil).Body, &body); err != nil {
			r.t.Fatal(err)
		}
		delete(body, "correlation_id")
		all += fmt.Sprintf("%s\n", body)
	}
	var audit struct {
		Records []struct{ Action, Resource string }
	}
	if err := json.Unmarshal(r.Want(r.t, 200, "GET", "/v1/admin/audit?limit=500", nil).Body, &audit); err != nil || len(audit.Records) == 0 {
		r.t.Fatalf("%d audit records: %v", len(audit.Records), err)
	}
	for _, record := range audit.Records {
		// The passes of earlier model calls are recorded once a minute, so they appear at any moment.
		if !strings.HasPrefix(record.Action, "http.") && record.Action != "policy.pass" {
			all += fmt.Sprintln(record)
		}
	}
	return all
}

// through sends the commands' requests through a proxy, which calls before with each. If that returns
// false, the request is dropped.
func (r *repository) through(c *harness.Cluster, before func(*http.Request) bool) {
	node, _ := url.Parse(c.Nodes[0].URL())
	proxy := httputil.NewSingleHostReverseProxy(node)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if before(req) {
			proxy.ServeHTTP(w, req)
		}
	}))
	r.t.Cleanup(server.Close)
	r.env = append(r.env, "AGENTOS_API_URL="+server.URL)
}

// TestApply keeps the support desk in files.
//
// Requirements: A7.
func TestApply(t *testing.T) {
	t.Parallel()
	crm := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "find"})
	networks := "--tool-networks=" + strings.TrimPrefix(crm.URL, "http://")
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, networks)
	t.Run("bound schedule", func(t *testing.T) { applyBoundSchedule(newRepository(t, c), newRepository(t, c)) })
	t.Run("twice", func(t *testing.T) { applyTwice(newRepository(t, c), crm) })
	t.Run("bad input", func(t *testing.T) { applyBadInput(newRepository(t, c)) })
	t.Run("token", func(t *testing.T) { applyWithToken(newRepository(t, c)) })
	t.Run("interrupted", func(t *testing.T) { applyInterrupted(newRepository(t, c), c) })
	t.Run("secret URLs", func(t *testing.T) { exportSecretURLs(newRepository(t, c)) })
	t.Run("prune", func(t *testing.T) { applyPrune(newRepository(t, c)) })
	t.Run("many", func(t *testing.T) { applyMany(newRepository(t, c), c) })
	t.Run("export", func(t *testing.T) {
		applyExport(newRepository(t, c), newRepository(t, harness.NewCluster(t, suite.Binary(t), &starter, 1, networks)), crm)
	})
	t.Run("candidate", func(t *testing.T) { tryWithWebhook(newRepository(t, c)) })
}

func applyTwice(r *repository, crm *mcpserver.Server) {
	r.write("desk/crm.json", fmt.Sprintf(`{"tool":{"tool_id":"tool.crm","kind":"mcp","config":{"url":%q,
		"headers":{"Authorization":{"from_file":"../crm.txt"}}}}}
		{"tool":{"tool_id":"tool.login","kind":"mcp","config":{"url":%q,
		"oauth":{"client_id":"desk","client_secret":{"from_env":"SHOP_SECRET"}}}}}`, crm.URL, crm.URL))
	r.write("crm.txt", "Bearer secret-of-the-crm\r\n")
	r.write("desk/route.yml", "\ufeffroute:\r\n  route_id: rte_here\r\n  redact: pol_desk\r\n  targets: [{local: true}]\r\n---\r\n")
	empty := r.state()
	if out := r.run(10, "diff -f desk --exit-code", "9 to create", "+ config.signing_secret: (secret)"); strings.Contains(out.Stderr, "warning") {
		r.t.Errorf("references within the input are warned of:\n%s", out.Stderr)
	}
	r.run(2, "apply -f desk --set desk", "--secrets-out")
	if r.state() != empty || len(crm.Methods()) > 0 {
		r.t.Fatalf("a plan has written something, or called the server: %v", crm.Methods())
	}
	r.run(0, applyDesk, "9 created")
	if secret, err := os.ReadFile(filepath.Join(r.dir, "secrets/whk_shop.secret")); err != nil || !strings.HasPrefix(string(secret), "whsec_") {
		r.t.Errorf("the webhook's secret: %q, %v", secret, err)
	}
	if got := crm.Headers().Get("Authorization"); got != "" && got != "Bearer secret-of-the-crm" {
		r.t.Errorf("the server got %q", got)
	}

	r.write("draft/all.yaml", "agent: {agent_id: agt_desk, policy_id: pol_desk}\n---\nruleset: {policy_id: pol_desk, redact: []}")
	r.run(3, "agents replay agt_desk --file draft", "changes to ruleset pol_desk are not tested")
	r.run(3, "agents replay agt_dsk", "no such agent")

	r.Want(r.t, 200, "POST", "/v1/schedules/sch_morning:pause", nil)
	applied := r.state()
	r.write("desk/agents/agt_desk.txt", strings.ReplaceAll(r.Want(r.t, 200, "GET", "/v1/agents/agt_desk", nil).Str("agent.instructions"), "\n", "\r\n"))
	r.run(0, applyDesk, "9 unchanged")
	r.write("got.yaml", r.run(0, "agents get agt_desk --output yaml", "pin_runs: true").Stdout)
	r.run(0, "apply -f got.yaml", "1 unchanged")
	if r.state() != applied {
		r.t.Errorf("the second apply has changed\n%s\nto\n%s", applied, r.state())
	}

	asked := len(crm.Methods())
	r.run(5, "apply -f desk --set other", "belongs to the set desk")
	r.run(0, "apply -f desk --set other --adopt", "9 updated")
	if agent := r.Want(r.t, 200, "GET", "/v1/agents/agt_desk", nil); agent.Int("agent.revision") != 1 || agent.Str("agent.managed_by") != "other" ||
		r.Want(r.t, 200, "GET", "/v1/schedules/sch_morning", nil).Str("schedule.status") != "paused" || len(crm.Methods()) != asked {
		r.t.Errorf("adoption had other effects:\n%s", r.state())
	}

	r.env = append(r.env, "SHOP_SECRET=another-secret-of-the-shop")
	r.Want(r.t, 200, "PUT", "/v1/agents/agt_desk", `{"agent":{"instructions":"Edited by hand.","run_retention_ms":null}}`)
	r.write("desk/schedules/sch_morning.yaml", "schedule: {schedule_id: sch_morning, cron: '@daily', run_request: {agent_id: agt_desk, input: {text: x}}}")
	r.run(0, "diff -f desk --set other", "~ config.signing_secret: (secret)", "~ config.oauth.client_secret: (secret)", "need to be approved twice",
		"- Edited by hand.", "+ Help the customer.", "The schedule stays paused.", "4 to update")
	r.run(0, "diff -f desk --output json", `"secret": true`, "apply requires --set other")
	r.run(5, "apply -f desk", "belongs to the set other")
}

func applyBadInput(r *repository) {
	before := r.state()
	r.write("desk/empty.txt", "\r\n")
	r.write("desk/latin.txt", "Gr\xfc\xdfe")
	const tool = "tool:\n  tool_id: tool.a\n  kind: http\n  config:\n    "
	for text, want := range map[string]string{
		"offer: {agent_id: a}":                                                                                 `z.yaml:1: unknown kind "offer"`,
		"agent:\n  agent_id: a\n  instruction: x":                                                              `z.yaml:3: unknown field "instruction"`,
		"agent:\n  agent_id: a\n  run_defaults:\n    steps: 3":                                                 `z.yaml:4: unknown field "run_defaults.steps"`,
		"agent:\n  name: a":                                                                                    "z.yaml:2: the agent requires agent_id",
		"# again\nagent: {agent_id: agt_desk}":                                                                 "z.yaml:2: agent agt_desk is also defined at desk/agents/agt_desk.yaml:2",
		"agent:\n  agent_id: a\n  instructions: {from_file: b}":                                                "z.yaml:3: instructions: file desk/b not found",
		"agent:\n  agent_id: a\n  instructions: {from_env: SHOP_SECRET}":                                       "z.yaml:3: instructions must be a string",
		"agent:\n  agent_id: a\n\n  temperature: 7":                                                            "z.yaml:4: agent a: temperature must be",
		"tool:\n  tool_id: tool.a\n  kind: http\n  config:\n    signing_secret: '********'":                    "z.yaml:5: config.signing_secret is ********",
		"tool:\n  tool_id: tool.a\n  kind: http\n  config: {headers: {K: {from_env: NO_SUCH}}}":                "z.yaml:4: config.headers.K: the environment variable NO_SUCH",
		"tool:\n  tool_id: tool.a\n  kind: worker\n  config:\n    queue: q\n    timeout: 1":                    `z.yaml:6: tool tool.a: Unknown field "tool.config.timeout"`,
		"route:\n  route_id: r\n  targets: [{local: true}]\n  redact: pol_none":                                "z.yaml:4: route r: Ruleset \"pol_none\" not found",
		"schedule:\n  schedule_id: s\n  cron: '@daily'\n  run_request: {agent_id: agt_none, input: {text: x}}": "z.yaml:4: schedule s: There is no",
		"agent: {agent_id: a}\ntool: {tool_id: tool.a}":                                                        "z.yaml:2: multiple objects in one document",
		"agent:\n  agent_id: a\n  instructions: {from_file: empty.txt}":                                        "z.yaml:3: instructions: empty.txt is empty",
		"agent:\n  agent_id: a\n  instructions: {from_file: latin.txt}":                                        "z.yaml:3: instructions: line 1",
		"agent:\n  agent_id: a\n  instructions: !include b.md":                                                 "line 3 has a YAML tag",
		tool + "signing_secret: !secret-of-the-crm":                                                            "line 5 has a YAML tag",
		tool + "signing_secret: *secret-of-the-crm":                                                            "line 5 has a string that needs quotes",
		tool + "signing_secret: #secret-of-the-crm":                                                            "z.yaml:5: config.signing_secret must be a non-empty string",
		tool + "headers: {K:secret-of-the-crm x}":                                                              "z.yaml:5: invalid header name",
		"agent:\n\tagent_id: a":                                                                                "line 2 is indented with a tab",
	} {
		r.write("desk/z.yaml", text)
		r.run(2, applyDesk, want)
	}
	r.write("desk/z.yaml", tool+"{url: 'http://127.0.0.1:3001', signing_secret: '${SHOP_SECRET}'}")
	r.run(0, "diff -f desk", "variables are not expanded")
	r.remove("desk/z.yaml")
	r.run(2, "apply -f desk -f nowhere", "no such file or directory: nowhere")
	if r.state() != before {
		r.t.Errorf("something was written:\n%s", r.state())
	}
	r.write("key", r.Issue(r.t, "usr_some", []string{"tenant_admin"}, []string{"tenants:admin", "tools:write", "agents:write"}).Key)
	r.run(4, applyDesk, "sch_morning.yaml:2", "runs:create")
	r.Want(r.t, 404, "GET", "/v1/policy/rulesets/pol_desk", nil)
}

// applyWithToken signs in as a person, who can't own a schedule.
func applyWithToken(r *repository) {
	i := issuer.Start(r.t)
	r.Root.Want(r.t, 201, "PUT", "/v1/admin/issuers/work", harness.JSON(`{"issuer":{"url":%q,"audiences":["agentos"],
		"rules":[{"name":"all","claims":{"groups":["admins"]},"tenant_id":%q,"roles":["tenant_admin"]}]}}`, i.URL, r.ID))
	before := r.state()
	r.write("key", i.Token(map[string]any{"groups": []string{"admins"}}))
	r.run(4, applyDesk, "sch_morning.yaml:2", "use an API key instead")
	if r.state() != before {
		r.t.Errorf("something was written:\n%s", r.state())
	}
}

func applyInterrupted(r *repository, c *harness.Cluster) {
	var puts atomic.Int64
	applying := make(chan *harness.Process, 1)
	r.through(c, func(req *http.Request) bool {
		if req.Method != http.MethodPut {
			return true
		}
		switch puts.Add(1) {
		case 2: // the node gets this one, and its answer finds nobody
			p := <-applying
			_ = p.Cmd.Process.Signal(syscall.SIGKILL)
			<-p.Done()
			*req = *req.WithContext(r.t.Context())
		case 4:
			_, _ = r.Try(r.t.Context(), "PUT", "/v1/agents/agt_desk", `{"agent":{"name":"Faster"}}`)
		}
		return true
	})
	p := starter.Launch(r.t, r.dir, append(os.Environ(), r.env...), append([]string{suite.Binary(r.t)}, strings.Fields(applyDesk)...))
	applying <- p
	p.Wait(r.t, bound)
	if !harness.Poll(bound, bound/1000, func() bool { return r.Do(r.t, "GET", "/v1/tools/tool.order", nil).Status == 200 }) {
		r.t.Fatal("the last put of the killed apply never arrived")
	}
	r.run(5, applyDesk, "created tool tool.refund", "agent agt_desk: it was modified", "applied 1 of 4 changes")
	if got := r.Want(r.t, 200, "GET", "/v1/agents/agt_desk", nil).Str("agent.name"); got != "Faster" {
		r.t.Errorf("the concurrent edit was overwritten by %q", got)
	}
	r.run(0, applyDesk, "2 created, 1 updated")
	r.run(0, "diff -f desk --set desk --prune --exit-code")
	r.write("secrets/whk_shop.secret", "") // as a kill right after the webhook's put leaves it
	r.run(0, applyDesk, "stopped before saving the secret")
}

func applyPrune(r *repository) {
	r.write("copy.yaml", "agent: {agent_id: agt_desk, managed_by: desk}")
	r.run(0, "agents put agt_copy --file copy.yaml --copy")
	defer r.Want(r.t, 200, "GET", "/v1/agents/agt_copy", nil) // a copy doesn't join the set
	const prune = applyDesk + " --prune --yes-really"
	r.write("other.yaml", "agent: {agent_id: agt_other, tool_ids: [tool.order]}")
	r.write("empty/README.md", "")
	r.run(0, applyDesk)
	r.run(0, "apply -f other.yaml --set other")
	before := r.state()
	r.run(2, "apply -f desk --prune --yes-really", "--prune requires --set")
	r.run(2, "apply -f desk --set desk --prune", "--yes-really")
	r.run(2, "apply -f empty --set desk --prune --yes-really", "no objects")
	r.remove("desk/agents")
	r.run(5, prune, "agent agt_desk can't be pruned, because schedule sch_morning refers to it", "because webhook whk_shop")
	for _, dir := range []string{"schedules", "webhooks", "tools"} {
		r.remove("desk/" + dir)
	}
	r.run(5, prune, "tool tool.order can't be pruned, because agent agt_other refers to it")
	if r.state() != before {
		r.t.Errorf("a refused prune has written something:\n%s", r.state())
	}
	r.write("other.yaml", "agent: {agent_id: agt_other}")
	r.run(0, "apply -f other.yaml --set other")
	r.run(0, "diff -f desk --set desk --prune", "5 to delete")
	var deleted []string
	for line := range strings.Lines(r.run(0, prune).Stdout) {
		if words := strings.Fields(line); words[0] == "deleted" {
			deleted = append(deleted, words[2])
		}
	}
	if got := strings.Join(deleted, " "); got != "whk_shop sch_morning agt_desk tool.refund tool.order" {
		r.t.Errorf("deleted %s", got)
	}
	for _, path := range []string{"agents/agt_other", "agents/" + r.Agent, "policy/rulesets/pol_desk"} {
		r.Want(r.t, 200, "GET", "/v1/"+path, nil)
	}
}

// applyMany counts requests and bytes, which have to grow no faster than the objects.
func applyMany(r *repository, c *harness.Cluster) {
	var requests, size atomic.Int64
	r.through(c, func(req *http.Request) bool {
		requests.Add(1)
		size.Add(req.ContentLength)
		return true
	})
	var text strings.Builder
	for i := range 500 {
		fmt.Fprintf(&text, "agent: {agent_id: agt_%d, tool_ids: [tool.t%d]}\n---\n", i, i)
		fmt.Fprintf(&text, "tool: {tool_id: tool.t%d, kind: agent, config: {agent_id: agt_%d}}\n---\n", i, (i+1)%500)
	}
	r.write("many.yaml", text.String())
	r.run(0, "apply -f many.yaml --set many --prune --yes-really", "1000 created")
	if requests.Load() > 2010 || size.Load() > 2000*200 {
		r.t.Errorf("%d requests with %d bytes", requests.Load(), size.Load())
	}
}

func applyExport(from, to *repository, crm *mcpserver.Server) {
	from.run(0, applyDesk)
	from.Want(from.t, 201, "PUT", "/v1/tools/tool.crm", harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,"headers":{"X-Key":"secret-of-the-crm"}}}}`, crm.URL))
	from.Want(from.t, 201, "PUT", "/v1/agents/.Odd", `{"agent":{"name":"no","version":"1.10","instructions":"a\r\n b 😀\n","temperature":0,
		"tool_ids":["tool.crm.find"],"input_schema":{},"output_schema":{"type":"object","properties":{"z":{"maximum":9007199254740993},"a":{"description":"<&>"}}}}}`)
	from.Want(from.t, 201, "PUT", "/v1/agents/.odd", `{"agent":{"only_tool":"tool.echo"}}`)
	from.Want(from.t, 201, "PUT", "/v1/webhooks/whk_none", `{"webhook":{"url":"http://127.0.0.1:3002/","agent_ids":[]}}`)
	from.Want(from.t, 201, "PUT", "/v1/federation/routes/rte_far", `{"route":{"match":{"agent_id":"agt_far"},
		"targets":[{"organization":"globex","weight":0,"redact":"","terms":{"per_run_usd":0.25,"cap_usd":1}}]}}`)
	dir := filepath.Join(to.dir, "exported")
	from.run(0, "export "+dir, "12 objects", "TOOL_CRM_X_KEY, TOOL_REFUND_SIGNING_SECRET")
	from.run(5, "export "+dir, "already exists")
	for _, r := range []*repository{from, to} {
		r.env = append(r.env, "TOOL_CRM_X_KEY=secret-of-the-crm", "TOOL_REFUND_SIGNING_SECRET="+shopSecret)
	}
	to.run(0, "apply -f "+dir+" --secrets-out secrets", "12 created")
	for _, r := range []*repository{from, to} {
		if out := r.run(0, "diff --exit-code -f "+dir, "12 unchanged"); out.Stdout != "" {
			r.t.Errorf("the diff isn't empty:\n%s", out.Stdout)
		}
	}
}

package released_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/harness"
)

// fixtureLifeMS is how long the records of a fixture stay valid: fifty years.
const fixtureLifeMS int64 = 50 * 365 * 24 * 60 * 60 * 1000

var inConversation = map[string]any{"conversation": map[string]any{"id": "cnv_fixture"}}

// writeFixture builds the commit of a store version, fills a node with that version's kinds of
// records, and archives the node's data directory.
func writeFixture(t *testing.T, versionText string) {
	version, err := strconv.Atoi(versionText)
	if err != nil || storeCommits[version] == "" {
		t.Fatalf("there is no store version %q", versionText)
	}
	var binary string
	if !harness.InsideNamespace() {
		source := harness.Checkout(t, storeCommits[version])
		extendLifetimes(t, source, version)
		binary = harness.Compile(t, source, "./cmd/agentos", "agentos", "")
	}
	if !harness.InNamespace(t, binary, 10*time.Minute) {
		return
	}
	args := []string{fmt.Sprintf("--certificate-life=%dms", fixtureLifeMS)}
	if version >= 3 {
		args = append(args, toolNetworks)
	}
	c := harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	n := c.AddNode(t, fixtureNode, args...)
	w := &fixtureWriter{t: t, admin: c.Admin(t, 0), node: n, server: startFixtureServer(t)}
	w.Journals = map[string][]string{}
	fills := []func(){
		w.version1, w.version2, w.version3, w.version4, w.version5, w.version6, w.version7, w.version8, w.version9,
		w.version10, w.version11, w.version12, w.version13, w.version14, w.version15, w.version16, w.version17,
		w.version18, w.version19, w.version20, w.version21, w.version22, w.version23,
	}
	for _, fill := range fills[:version] {
		fill()
	}
	n.Stop(t)          // the next start moves the records from the write-ahead log into tables
	if version >= 19 { // only now, because the deletions above would wait for the database
		n.Readdress(n.Host, append(args, unreachableDatabase(t, n)...)...)
	}
	n.Launch(t)
	n.AwaitReady(t)
	w.admin.Close()
	w.tenant.Close()
	if version >= 19 {
		w.uncopiedRun()
	}
	w.recordReads()
	w.startRuns(version)
	n.Kill(t)
	w.Objects = w.server.bucket.All()
	w.archive(n.DataDir, fixturePath(version))
}

// extendLifetimes raises the constants that would make a fixture expire within days or years.
// They decide which times are stored, not how.
func extendLifetimes(t *testing.T, source string, version int) {
	t.Helper()
	milliseconds := strconv.FormatInt(fixtureLifeMS, 10)
	duration := milliseconds + " * time.Millisecond"
	for _, c := range []struct {
		since             int
		file, name, value string
	}{
		{1, "agent/validate.go", "MaxTimeoutMS", milliseconds},
		{1, "peer/trust/authority.go", "authorityLife", duration},
		{1, "peer/trust/authority.go", "CertificateLife", duration},
		{3, "agent/webhook/commands.go", "kept", duration},
		{4, "agent/file/file.go", "Kept", duration},
		{8, "model/responsestore/commands.go", "Kept", duration},
		{9, "peer/ledger/expiry.go", "retention", duration},
	} {
		if version < c.since {
			continue
		}
		path := filepath.Join(source, c.file)
		text, err := os.ReadFile(path)
		must(t, err)
		constant := regexp.MustCompile(`(?m)^\t` + c.name + ` += .*$`)
		if !constant.Match(text) {
			t.Fatalf("%s has no constant %s", c.file, c.name)
		}
		must(t, os.WriteFile(path, constant.ReplaceAll(text, []byte(c.name+" = "+c.value)), 0o600))
	}
}

// fixtureWriter fills a node and collects the manifest.
type fixtureWriter struct {
	manifest
	t             *testing.T
	admin, tenant *harness.Client
	node          *harness.Node
	server        *receiver
}

// send sends a request that has to succeed.
func (w *fixtureWriter) send(c *harness.Client, method, path string, body any, header ...string) harness.Answer {
	w.t.Helper()
	a := c.Do(w.t, method, path, body, header...)
	if a.Status/100 != 2 {
		w.t.Fatalf("%s %s: %d %s", method, path, a.Status, a.Body)
	}
	return a
}

// expect adds paths to the manifest's reads.
func (w *fixtureWriter) expect(c *harness.Client, paths ...string) {
	for _, path := range paths {
		w.Reads = append(w.Reads, read{Path: path, Admin: c == w.admin})
	}
}

// put stores a record, and adds it to the manifest's reads.
func (w *fixtureWriter) put(c *harness.Client, path, body string) harness.Answer {
	w.t.Helper()
	w.expect(c, path)
	return w.send(c, "PUT", path, body)
}

// finish waits for the end of a run, and adds the run and its journal to the manifest.
func (w *fixtureWriter) finish(runID string) string {
	w.t.Helper()
	w.Journals[runID] = journal(w.t, w.tenant, runID)
	w.expect(w.tenant, "/v1/runs/"+runID)
	return runID
}

func createRun(t *testing.T, c *harness.Client, text string, extra map[string]any) string {
	t.Helper()
	return c.Want(t, 201, "POST", "/v1/agents/agt_fixture/runs", harness.Body(text, extra)).Str("run.run_id")
}

func (w *fixtureWriter) version1() {
	const tenant = "/v1/admin/tenants/tnt_fixture"
	w.send(w.admin, "POST", "/v1/admin/tenants", map[string]any{"tenant_create": map[string]any{
		"tenant_id": "tnt_fixture", "name": "Fixture", "plan_tier": "enterprise", "quotas": harness.UnlimitedQuotas(),
	}})
	w.TenantKey = w.send(w.admin, "POST", tenant+"/keys", `{"principal_id":"usr_ann","roles":["tenant_admin"]}`).Str("key.secret")
	w.tenant = w.admin.As(w.TenantKey)
	w.put(w.tenant, "/v1/policy/rulesets/pol_fixture", `{"ruleset":{"redact":["email"]}}`)
	w.put(w.tenant, "/v1/tools/tool.weather", `{"tool":{"kind":"http","description":"Tells the weather.",
		"config":{"url":"https://weather.example/v1","signing_secret":"not-a-real-secret"}}}`)
	w.put(w.tenant, "/v1/agents/agt_fixture", `{"agent":{"name":"Fixture","model_ref":"tier:fast",
		"instructions":"Be brief.","tool_ids":["tool.echo","tool.kv.put","tool.kv.get"]}}`)
	w.put(w.tenant, "/v1/memory/notes/first", `{"value":{"met":"on Monday"},"metadata":{"kind":"note"}}`)
	w.put(w.tenant, "/v1/federation/routes/rte_fixture", `{"route":{"match":{"labels":{"team":"blue"}},
		"targets":[{"organization":"globex"}]}}`)
	w.put(w.admin, "/v1/admin/prices", `{"prices":{"default":{"input_usd_per_million":2,"output_usd_per_million":8}}}`)

	w.finish(createRun(w.t, w.tenant, `/call tool.kv.put {"key":"k","value":42}`, nil))
	canceled := createRun(w.t, w.tenant, "/wait 1m", nil)
	w.send(w.tenant, "POST", "/v1/runs/"+canceled+":cancel", nil)
	w.finish(canceled)

	globex := harness.NewOrganization(w.t, suite.Binary(w.t), &starter, "globex")
	peer := globex.AddNode(w.t, "stk_globex")
	invited := w.send(w.admin, "POST", "/v1/federation/peerings", `{"ttl_seconds":600}`)
	w.send(globex.Admin(w.t, 0), "POST", "/v1/federation/peerings", map[string]any{
		"token": invited.Str("token"), "expect_fingerprint": invited.Str("peering.fingerprints.ours"),
	})
	peering := "/v1/federation/peerings/" + invited.Str("peering.peering_id")
	w.send(w.admin, "PUT", peering+"/exports",
		`{"exports":[{"tenant_id":"tnt_demo","local_tenant_id":"tnt_fixture",
		"agents":["agt_sample_echo_v1"],"scopes":["runs:create","runs:read"]}]}`)
	peer.Stop(w.t)

	w.expect(w.admin, tenant, tenant+"/keys", tenant+"/quotas", peering, "/v1/admin/tenants", "/v1/admin/audit?limit=500")
	w.expect(w.tenant, "/v1/runs", "/v1/runs?status=canceled", "/v1/agents", "/v1/admin/audit?limit=500")
}

func (w *fixtureWriter) version2() {
	w.put(w.admin, "/v1/admin/backends/local", `{"backend":{"kind":"vllm","url":"http://`+fixtureServer+`/v1",
		"key":"not-a-real-key"},"tenants":[]}`)
	w.send(w.admin, "PUT", "/v1/admin/tiers/fast", `{"tier":{"models":["builtin/echo-1"]}}`)
	w.send(w.admin, "POST", "/v1/admin/cluster/join-secrets", `{"nodes":["stk_later"]}`)
	w.expect(w.admin, "/v1/admin/tiers", "/v1/admin/cluster/join-secrets")
}

func (w *fixtureWriter) version3() {
	w.WebhookSecret = w.put(w.tenant, "/v1/webhooks/whk_fixture",
		`{"webhook":{"url":"http://`+fixtureServer+`/hook","events":["agentos.run.completed"]}}`).Str("webhook.secret")
	turn := w.finish(createRun(w.t, w.tenant, "first turn", inConversation))
	w.server.awaitDelivery(w.t, turn, w.WebhookSecret)

	schedule := `{"schedule":{"run_request":{"agent_id":"agt_fixture","input":{"type":"text","text":"news"}},
		"cron":"0 8 1 1 *","timezone":"Europe/Berlin"}}`
	w.put(w.tenant, "/v1/schedules/sch_active", schedule)
	w.put(w.tenant, "/v1/schedules/sch_paused", schedule)
	w.send(w.tenant, "POST", "/v1/schedules/sch_paused:pause", nil)

	w.put(w.tenant, "/v1/tools/tool.office", `{"tool":{"kind":"worker","description":"Prints.","config":{"queue":"office"}}}`)
	for _, name := range []string{"First", "Second"} {
		w.send(w.tenant, "PUT", "/v1/agents/agt_revised", `{"agent":{"name":"`+name+`","model_ref":"tier:fast"}}`)
	}
	w.expect(w.tenant, "/v1/agents/agt_revised/revisions", "/v1/runs/"+turn+"/context", "/v1/webhooks/whk_fixture/deliveries")
}

func (w *fixtureWriter) version4() {
	file := "/v1/files/" + w.send(w.tenant, "POST", "/v1/files?name=notes.txt", "Two notes.").Str("file.file_id")
	w.expect(w.tenant, "/v1/files", file, file+"/content")
}

func (w *fixtureWriter) version5() {
	w.send(w.admin, "PATCH", "/v1/admin/tenants/tnt_fixture", fmt.Sprintf(`{"tenant_update":{"run_retention_ms":%d}}`, fixtureLifeMS))
	w.put(w.admin, "/v1/admin/audit/retention", fmt.Sprintf(`{"audit_retention":{"retention_ms":%d}}`, fixtureLifeMS))
	w.put(w.admin, "/v1/admin/issuers/staff", `{"issuer":{"url":"http://`+fixtureServer+`","audiences":["agentos"],
		"login":{"client_id":"agentos","prompt":"consent"},"mcp":{"url":"https://agentos.example.com/mcp","scopes":["agents"]},
		"rules":[{"name":"staff","claims":{"groups":["staff"]},"tenant_id":"tnt_fixture","roles":["tenant_user"]}]}}`)
	w.put(w.admin, "/v1/admin/backup-targets/nightly", `{"backup_target":{"s3":{"endpoint":"http://`+fixtureServer+`",
		"bucket":"backups","access_key_id":"fixture","secret_access_key":"not-a-real-key"}}}`)

	w.send(w.admin, "POST", "/v1/admin/tenants", `{"tenant_create":{"tenant_id":"tnt_deleted"}}`)
	w.send(w.admin, "POST", "/v1/admin/tenants/tnt_deleted:disable", nil)
	w.send(w.admin, "DELETE", "/v1/admin/tenants/tnt_deleted", nil)
	await(w.t, w.admin, "GET", "/v1/admin/tenant-deletions", nil, func(a harness.Answer) bool {
		return a.Str("tenant_deletions.0.status") == "deleted"
	})
	w.expect(w.admin, "/v1/admin/tenant-deletions")
}

// version6 sells to a partner and buys from it, and stores a text in Windows-1252.
func (w *fixtureWriter) version6() {
	initech := harness.NewOrganization(w.t, suite.Binary(w.t), &starter, "initech")
	peer := initech.AddNode(w.t, "stk_initech")
	partner := initech.Admin(w.t, 0)
	invited := w.send(w.admin, "POST", "/v1/federation/peerings", `{"ttl_seconds":600}`)
	w.send(partner, "POST", "/v1/federation/peerings", harness.JSON(`{"token":%q}`, invited.Str("token")))
	w.send(w.admin, "POST", "/v1/federation/offers", `{"offer":{"tenant_id":"tnt_fixture","agent_id":"agt_revised",
		"organization":"initech","partner_tenant_id":"tnt_demo","terms":{"per_run_usd":0.5},
		"budget":{"max_cost_usd":100,"window":"month"}}}`)
	w.send(partner, "POST", "/v1/federation/offers", `{"offer":{"tenant_id":"tnt_demo","agent_id":"agt_sold",
		"model_ref":"tier:fast","organization":"acme","partner_tenant_id":"tnt_fixture","terms":{"per_run_usd":0.25}}}`)
	w.send(w.tenant, "POST", "/v1/federation/catalog/initech/agt_sold:use", `{"use":{"as_tool":"tool.bought"}}`)
	bought := w.send(w.tenant, "POST", "/v1/agents/agt_sold/runs", harness.Question("hello", `"run_options":{"max_cost_usd":1}`))
	w.finish(bought.Str("run.run_id"))
	peer.Stop(w.t)

	file := w.send(w.tenant, "POST", "/v1/files?name=prices.csv", "Gr\xf6\xdfe;12\r\n",
		"Content-Type", "-", "Content-Type", "text/csv; charset=windows-1252").Str("file.file_id")
	w.expect(w.tenant, "/v1/federation/offers", "/v1/federation/routes", "/v1/tools/tool.bought", "/v1/files/"+file)
}

// version7 has a turn with reversible redaction, and the settings of agents, tools and backends that came with it.
func (w *fixtureWriter) version7() {
	w.put(w.admin, "/v1/admin/backends/inhouse", `{"backend":{"kind":"vllm","url":"http://`+fixtureServer+`/v1",
		"headers":{"x-workspace":"not-a-real-secret"},"model_settings":{"large":{"api":"responses"}}},"tenants":[]}`)
	w.put(w.tenant, "/v1/tools/tool.crm", `{"tool":{"kind":"mcp","config":{"url":"http://`+fixtureServer+`/mcp",
		"oauth":{"grant":"authorization_code","prompt":"consent","client_id":"fixture","client_secret":"not-a-real-secret"}}}}`)
	w.put(w.tenant, "/v1/tools/tool.pay", `{"tool":{"kind":"worker","description":"Pays.","approval":"always",
		"separate_approver":true,"config":{"queue":"office"}}}`)
	w.put(w.tenant, "/v1/agents/agt_lasting", `{"agent":{"model_ref":"tier:fast","tool_ids":["tool.echo"],"temperature":0.2,
		"reasoning_effort":"low","timezone":"Europe/Berlin","summarize_context":true,"policy_id":"pol_reversible"}}`)
	turn := w.send(w.tenant, "POST", "/v1/agents/agt_lasting/runs",
		harness.Question(`/call tool.echo {"to":"ann@example.com"}`, `"conversation":{"id":"cnv_lasting"}`))
	w.finish(turn.Str("run.run_id"))
}

// version8 has a chain of stored responses, and the run of a chat call that offers a client's tool.
// All its journals are packed.
func (w *fixtureWriter) version8() {
	first := w.send(w.tenant, "POST", "/v1/responses", harness.JSON(`{"model":"tier:fast","input":"first"}`)).Str("id")
	second := w.send(w.tenant, "POST", "/v1/responses",
		harness.JSON(`{"model":"tier:fast","input":"second","previous_response_id":%q}`, first)).Str("id")
	w.expect(w.tenant, "/v1/responses/"+first, "/v1/responses/"+second)
	chat := w.send(w.tenant, "POST", "/v1/chat/completions", harness.JSON(`{"model":"agent/agt_lasting",
		"messages":[{"role":"system","content":"Be brief."},{"role":"user","content":"hello"}],
		"tools":[{"type":"function","function":{"name":"look_up","parameters":{"type":"object"}}}]}`))
	w.finish(chat.Header.Get("X-AgentOS-Run-Id"))
}

// version9 has a countersigned receipt of a repeatable offer, consent to introductions, a route that
// replaces lost runs, an outside agent and a canary.
func (w *fixtureWriter) version9() {
	hooli := harness.NewOrganization(w.t, suite.Binary(w.t), &starter, "hooli")
	peer := hooli.AddNode(w.t, "stk_hooli")
	partner := hooli.Admin(w.t, 0)
	invited := w.send(w.admin, "POST", "/v1/federation/peerings", `{"ttl_seconds":600}`)
	w.send(partner, "POST", "/v1/federation/peerings", harness.JSON(`{"token":%q}`, invited.Str("token")))
	peering := "/v1/federation/peerings/" + invited.Str("peering.peering_id")
	w.send(w.admin, "POST", peering+":introduce", `{"me":true}`)
	w.send(partner, "POST", "/v1/federation/offers", `{"offer":{"tenant_id":"tnt_demo","agent_id":"agt_settled",
		"model_ref":"tier:fast","organization":"acme","partner_tenant_id":"tnt_fixture",
		"terms":{"per_run_usd":0.25,"repeatable":true}}}`)
	w.send(w.tenant, "POST", "/v1/federation/catalog/hooli/agt_settled:use", `{"use":{}}`)
	bought := w.send(w.tenant, "POST", "/v1/agents/agt_settled/runs", harness.Question("hello")).Str("run.run_id")
	receipt := "/v1/runs/" + w.finish(bought) + "/receipt"
	await(w.t, w.tenant, "GET", receipt, nil, func(a harness.Answer) bool { return a.At("signatures.1") != nil })
	peer.Stop(w.t)
	w.expect(w.tenant, receipt)
	w.expect(w.admin, peering)

	w.put(w.tenant, "/v1/federation/routes/rte_failover", `{"route":{"match":{"labels":{"team":"green"}},
		"targets":[{"organization":"hooli"},{"organization":"initech"}],"lost_after_ms":30000,"on_lost":"replace"}}`)
	w.put(w.tenant, "/v1/tools/tool.travel", `{"tool":{"kind":"a2a","config":{"url":"http://`+fixtureServer+`",
		"headers":{"Authorization":"Bearer not-a-real-key"},"max_data_classification":"internal","per_call_usd":0.02}}}`)
	w.send(w.admin, "PUT", "/v1/admin/tiers/premium",
		`{"tier":{"models":["builtin/echo-1"],"canary":{"model":"local/small","percent":10}}}`)
}

// version10 has lines with and without a fee, a closing statement, and a target with its own redaction
// and an announced price.
func (w *fixtureWriter) version10() {
	umbrella := harness.NewOrganization(w.t, suite.Binary(w.t), &starter, "umbrella")
	peer := umbrella.AddNode(w.t, "stk_umbrella")
	partner := umbrella.Admin(w.t, 0)
	invited := w.send(w.admin, "POST", "/v1/federation/peerings", `{"ttl_seconds":600}`)
	w.send(partner, "POST", "/v1/federation/peerings", harness.JSON(`{"token":%q}`, invited.Str("token")))
	peering := "/v1/federation/peerings/" + invited.Str("peering.peering_id")
	w.send(partner, "POST", "/v1/federation/offers", `{"offer":{"tenant_id":"tnt_demo","agent_id":"agt_billed",
		"model_ref":"tier:fast","organization":"acme","partner_tenant_id":"tnt_fixture","terms":{"per_run_usd":0.25}}}`)
	w.send(w.tenant, "POST", "/v1/federation/catalog/umbrella/agt_billed:use", `{"use":{}}`)
	var month string
	for _, text := range []string{"hello", "/error dependency_unavailable"} {
		runID := w.send(w.tenant, "POST", "/v1/agents/agt_billed/runs", harness.Question(text)).Str("run.run_id")
		receipt := "/v1/runs/" + runID + "/receipt"
		await(w.t, w.tenant, "GET", receipt, nil, func(a harness.Answer) bool {
			month = time.Now().UTC().Format("2006-01")
			return a.At("signatures.1") != nil
		})
		w.expect(w.tenant, receipt)
	}
	w.put(w.tenant, "/v1/federation/routes/rte_consent", `{"route":{"match":{"labels":{"team":"amber"}},"targets":[
		{"organization":"umbrella","redact":"","terms":{"per_run_usd":0.25,"cap_usd":1},
		"announced":{"terms":{"per_run_usd":0.5,"cap_usd":1},"from":"2070-01-01T00:00:00Z"}}]}}`)
	w.send(w.admin, "DELETE", peering, nil)
	peer.Stop(w.t)
	statements := peering + "/statements?month=" + month
	if a := w.send(w.admin, "GET", statements, nil); a.Str("statements.0.state") != "agreed" {
		w.t.Fatalf("there is no closing statement: %s", a.Body)
	}
	w.expect(w.admin, statements)
}

// version12 adds a bound search with a run that has used it, and a tool that is told its caller.
func (w *fixtureWriter) version12() {
	const bound = `"bind":{"user":"user_id"},"input_schema":{"properties":{"query":{},"user":{"type":"string"}}}`
	w.put(w.tenant, "/v1/tools/tool.find", `{"tool":{"kind":"search","config":{"namespace":"papers"},`+bound+`}}`)
	w.put(w.tenant, "/v1/tools/tool.told", `{"tool":{"kind":"worker","config":{"queue":"told"},"send_caller":true}}`)
	w.put(w.tenant, "/v1/memory/papers/one", `{"value":"A lamp.","metadata":{"user":"ann"}}`)
	w.put(w.tenant, "/v1/agents/agt_finder", `{"agent":{"only_tool":"tool.find"}}`)
	question := harness.Question(`{"query":"lamp"}`, `"context":{"user_id":"ann"}`)
	w.finish(w.send(w.tenant, "POST", "/v1/agents/agt_finder/runs", question).Str("run.run_id"))
}

// version11 adds a managed agent that pins its runs, a candidate, and a replay.
func (w *fixtureWriter) version11() {
	w.put(w.tenant, "/v1/agents/agt_pinned", `{"agent":{"tool_ids":["tool.echo"],"pin_runs":true,"managed_by":"desk"}}`)
	question := harness.Question(`/call tool.echo {"order":1}`)
	source := w.finish(w.send(w.tenant, "POST", "/v1/agents/agt_pinned/runs", question).Str("run.run_id"))
	w.finish(w.send(w.tenant, "POST", "/v1/runs/"+source+":replay", `{"replay":{"loose_tools":["tool.echo"]}}`).Str("run.run_id"))
	try := harness.JSON(`{"agent":{"tool_ids":["tool.echo"]},"run_request":%s}`, question)
	w.finish(w.send(w.tenant, "POST", "/v1/agents/agt_pinned:try", try).Str("run.run_id"))
}

func (w *fixtureWriter) recordReads() {
	for i, r := range w.Reads {
		c := w.tenant
		if r.Admin {
			c = w.admin
		}
		w.Reads[i].Body = string(c.Want(w.t, 200, "GET", r.Path, nil).Body)
	}
}

// startRuns creates the runs that are unfinished in the fixture.
func (w *fixtureWriter) startRuns(version int) {
	options := map[string]any{"timeout_ms": fixtureLifeMS}
	if version >= 6 {
		options["max_cost_usd"] = 1
	}
	for version >= 3 && len(w.Waiting) < 2 {
		id := createRun(w.t, w.tenant, `/call tool.echo {"refund":30}`, map[string]any{
			"run_options": options, "tooling": map[string]any{"require_approval": []string{"tool.echo"}},
		})
		await(w.t, w.tenant, "GET", "/v1/runs/"+id, nil, func(a harness.Answer) bool { return a.At("run.waiting.calls.0") != nil })
		w.Waiting = append(w.Waiting, id)
	}
	w.Interrupted = createRun(w.t, w.tenant, "/wait 1s\n/say done", map[string]any{"run_options": options})
	await(w.t, w.tenant, "GET", "/v1/runs/"+w.Interrupted, nil, func(a harness.Answer) bool { return a.Str("run.status") == "running" })
}

// archive writes the manifest and the data directory to a zip file.
func (w *fixtureWriter) archive(dataDir, path string) {
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	add := func(name string, content []byte) {
		if bytes.Contains(content, []byte(os.TempDir())) {
			at := bytes.Index(content, []byte(os.TempDir()))
			w.t.Fatalf("%s contains a path of this machine: %.120q", name, content[max(at-60, 0):])
		}
		f, err := z.Create(name)
		must(w.t, err)
		_, err = f.Write(content)
		must(w.t, err)
	}
	text, err := json.MarshalIndent(w.manifest, "", "  ")
	must(w.t, err)
	add("manifest.json", text)
	must(w.t, filepath.WalkDir(dataDir, func(path string, e fs.DirEntry, err error) error {
		name := "data" + strings.TrimPrefix(path, dataDir)
		if err != nil || !e.Type().IsRegular() || name == "data/lock" { // the lock names a process
			return err
		}
		content, err := os.ReadFile(path)
		add(name, content)
		return err
	}))
	must(w.t, z.Close())
	must(w.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(w.t, os.WriteFile(path, out.Bytes(), 0o644))
}

func (w *fixtureWriter) version13() {
	w.put(w.admin, "/v1/admin/file-bucket", s3server.Settings("http://"+fixtureServer))
	file := "/v1/files/" + w.send(w.tenant, "POST", "/v1/files?name=far.txt", "In the bucket.").Str("file.file_id")
	w.expect(w.tenant, file, file+"/content")
}

// version14 has a stored response whose messages share a chunk.
func (w *fixtureWriter) version14() {
	joined := w.send(w.tenant, "POST", "/v1/responses", harness.JSON(`{"model":"tier:fast","input":[
		{"role":"user","content":"one"},{"role":"assistant","content":"two"},{"role":"user","content":"three"}]}`))
	w.expect(w.tenant, "/v1/responses/"+joined.Str("id"))
}

// version15 has an offer with shared namespaces and a fixed schema, a tool that is bound to the first
// origin, an exclusive backend, a target with a class, and a value that a run's ruleset has screened.
func (w *fixtureWriter) version15() {
	w.put(w.tenant, "/v1/tools/tool.papers", `{"tool":{"kind":"search","config":{"namespace":"papers"}}}`)
	w.put(w.tenant, "/v1/tools/tool.theirs", `{"tool":{"kind":"search","config":{"namespace":"contracts"},
		"bind":{"owner":"origin"},"input_schema":{"properties":{"query":{},"owner":{"type":"string"}}}}}`)
	w.put(w.tenant, "/v1/agents/agt_library", `{"agent":{"tool_ids":["tool.papers","tool.theirs"],"output_schema":{"type":"object"}}}`)
	w.send(w.admin, "POST", "/v1/federation/offers", `{"offer":{"tenant_id":"tnt_fixture","agent_id":"agt_library",
		"organization":"initech","partner_tenant_id":"tnt_demo","share_memory":true,"fixed_schema":true}}`)
	w.send(w.admin, "POST", "/v1/admin/tenants", `{"tenant_create":{"tenant_id":"tnt_owner","name":"Owner"}}`)
	w.put(w.admin, "/v1/admin/backends/own", `{"backend":{"kind":"vllm","url":"http://`+fixtureServer+`/v1","exclusive":true},
		"tenants":["tnt_owner"]}`)
	w.put(w.tenant, "/v1/federation/routes/rte_home", `{"route":{"match":{"labels":{"team":"violet"}},
		"targets":[{"organization":"initech","max_data_classification":"internal"}]}}`)
	w.put(w.tenant, "/v1/agents/agt_notes", `{"agent":{"tool_ids":["tool.kv.put"],"policy_id":"pol_reversible"}}`)
	note := harness.Question(`/call tool.kv.put {"key":"contact","value":"ann@example.com"}`)
	w.finish(w.send(w.tenant, "POST", "/v1/agents/agt_notes/runs", note).Str("run.run_id"))
	w.expect(w.tenant, "/v1/memory/kv/contact")
}

// version16 has a grace period, a file with its own key, an erased one, and an incremental target.
func (w *fixtureWriter) version16() {
	settings := s3server.Settings("http://" + fixtureServer)
	w.send(w.admin, "PUT", "/v1/admin/file-bucket", strings.Replace(settings, `"s3"`, `"grace_period_seconds":86400,"s3"`, 1))
	erased := w.send(w.tenant, "POST", "/v1/files?name=erased.txt", "Erased.").Str("file.file_id")
	w.send(w.tenant, "DELETE", "/v1/files/"+erased, nil)
	w.put(w.admin, "/v1/admin/backup-targets/incremental", `{"backup_target":{"incremental":true,"s3":{
		"endpoint":"http://`+fixtureServer+`","bucket":"backups","access_key_id":"fixture","secret_access_key":"not-a-real-key"}}}`)
}

func (w *fixtureWriter) version17() {
	w.member()
	w.put(w.tenant, "/v1/federation/routes/rte_receipts",
		`{"route":{"match":{"agent_id":"agt_elsewhere"},"targets":[{"organization":"globex"}],"require_receipts":true}}`)
	w.put(w.tenant, "/v1/budgets/users", `{"budget":{"per":"user","max_cost_usd":100,"window":"month"}}`)
	// This leaves a counter, which is not among the reads because it resets with the month.
	w.finish(createRun(w.t, w.tenant, "within a budget", map[string]any{"context": map[string]string{"user_id": "ann"}}))
}

// version18 adds a REST tool with retries, a resumed run, and a customer that has bought a run.
func (w *fixtureWriter) version18() {
	w.put(w.tenant, "/v1/tools/tool.shop", `{"tool":{"kind":"rest","retry_for_ms":5000,"config":{"url":"http://`+fixtureServer+`",
		"operations":[{"name":"list","description":"Lists orders.","method":"GET","path":"/orders"}]}}}`)
	w.put(w.tenant, "/v1/agents/agt_shop", `{"agent":{"tool_ids":["tool.echo"]}}`)
	question := harness.Question(`/call tool.echo {"order":1}`, `"run_options":{"max_steps":2}`)
	source := w.finish(w.send(w.tenant, "POST", "/v1/agents/agt_shop/runs", question).Str("run.run_id"))
	w.finish(w.send(w.tenant, "POST", "/v1/runs/"+source+":resume", `{}`).Str("run.run_id"))
	seller := harness.Tenant{Client: w.tenant, ID: "tnt_fixture", Agent: "agt_shop", Root: w.admin}
	customer := seller.Customer(w.t, "tnt_customer")
	w.CustomerKey = customer.Key
	checkCustomer(w.t, customer.Client)
}

package tenantmoves_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// After an unload and a prune, an import restores the search results and the definitions, and changes
// neither newer values nor other tenants.
//
// Requirements: T2.
func TestImport_AfterAccident(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	neighbour := n.site.newTenant(t)
	remember(t, neighbour.Tenant, "manual/own", `"The neighbour's."`)

	for i, text := range []string{"Returns take thirty days.", "Shipping to Oslo is free.", "Refunds <go> & stay on the card."} {
		writeFile(t, filepath.Join(n.dir, "manual", fmt.Sprintf("page%d.md", i)), text)
	}
	const kept = "agent: {agent_id: agt_kept, name: Kept, model_ref: 'tier:fast'}\n"
	writeFile(t, filepath.Join(n.dir, "kept.yaml"), kept)
	writeFile(t, filepath.Join(n.dir, "all.yaml"), kept+`---
tool: {tool_id: tool.manual, kind: search, description: Searches the manual., config: {namespace: manual}}
---
agent: {agent_id: agt_report, name: Report, model_ref: 'tier:fast', tool_ids: [tool.manual]}
`)
	n.run(t, 0, "memory", "load", "manual", "manual")
	n.run(t, 0, "apply", "-f", "all.yaml", "--set", "shop")

	const exact = `{"z":12345678901234567890,"a":1.50,"html":"<b>&</b>","none":null}`
	remember(t, n.Tenant, "notes/exact", exact)
	remember(t, n.Tenant, "notes/changed", `{"open":null}`)
	remember(t, n.Tenant, "pair/first", exact) // two absent values are imported as a batch
	remember(t, n.Tenant, "pair/second", exact)

	search := func() any {
		return n.Want(t, 200, "POST", "/v1/memory/manual:search", harness.JSON(`{"query":"free shipping and refunds"}`)).At("results")
	}
	wantResults, wantDefinitions := search(), definitions(t, n.Tenant)
	if found, _ := wantResults.([]any); len(found) < 2 {
		t.Fatalf("got the results %v before the accident, want several", wantResults)
	}
	dir := n.export(t)

	n.run(t, 0, "memory", "unload", "manual", "--yes-really")
	n.run(t, 0, "apply", "-f", "kept.yaml", "--set", "shop", "--prune", "--yes-really")
	absent := []string{"notes/exact", "pair/first", "pair/second"}
	for _, path := range absent {
		n.Want(t, 204, "DELETE", "/v1/memory/"+path, nil)
	}
	remember(t, n.Tenant, "notes/changed", `{}`)
	remember(t, n.Tenant, "notes/newer", `"newer"`)

	only := []string{"--only", "memory", "--only", "agent", "--only", "tool/tool.manual"}
	n.writesNothing(t, func() {
		n.importFrom(t, dir, 5, "--all").says("the export is of this tenant")
		n.importFrom(t, dir, 2).says("either --all or --only")
		n.importFrom(t, dir, 2, "--only", "run").says("can't be imported")
		n.importFrom(t, dir, 2, "--only", "memory/").says("an id must follow")
		n.importFrom(t, dir, 3, "--only", "agent", "--only", "memory/manul").says("nothing in the export matches --only memory/manul")
		n.importFrom(t, dir, 0, append(only, "--dry-run")...).says("memory/manual 3 0 0 0 0", "memory/notes 1 0 0 1 0", "dry run")
	})

	neighbour.writesNothing(t, func() {
		n.importFrom(t, dir, 0, only...).says("memory 6 0 0 1 0", "tool 1 0 0 0 0", "agent 1 0 1 0 0", "differs in memory/notes")
	})
	n.writesNothing(t, func() {
		neighbour.run(t, 4, "tenants", "import", n.ID, "--from", dir, "--only", "memory", "--overwrite")
	})

	wantEqual(t, "the search results", search(), wantResults)
	wantEqual(t, "the definitions", definitions(t, n.Tenant), wantDefinitions)
	for _, path := range absent {
		wantValue(t, n, path, exact)
	}
	wantValue(t, n, "notes/changed", `{}`)

	n.importFrom(t, dir, 0, "--only", "memory/notes", "--overwrite").says("memory 0 1 1 0 0")
	wantValue(t, n, "notes/changed", `{"open":null}`)
	wantValue(t, n, "notes/newer", `"newer"`)
}

// wantValue checks the stored bytes of a value of memory. An export shows them, while a get adds escapes.
func wantValue(t *testing.T, n *tenant, path, want string) {
	t.Helper()
	namespace, key, _ := strings.Cut(path, "/")

	got := readFile(t, filepath.Join(n.export(t), "memory.jsonl"))
	if !strings.Contains(got, fmt.Sprintf(`"namespace":%q,"key":%q,"value":%s,`, namespace, key, want)) {
		t.Errorf("%s: got %s, want the value %s", path, got, want)
	}
}

// A copy under another id has the same whole definitions and safeguards, and starts nothing.
func TestImport_All(t *testing.T) {
	t.Parallel()
	old := sharedSite(t).newTenant(t, shopSettings)
	shop := furnish(t, old.Tenant)
	put(t, old.Tenant, "route", "rte_peers", `"match":{"agent_id":"agt_far"},"redact":"pol_strict","restore_values":true,
"on_failure":"avoid","slow_after_ms":900,"sticky":"user","adopt_timeout":true,"no_client_tools":true,"max_hold_ms":5000,
"targets":[{"organization":"globex","weight":3,"max_data_classification":"internal"},{"organization":"initech","redact":""}]`)
	slackSecret := harness.Marker()
	put(t, old.Tenant, "schedule", "sch_slack", fmt.Sprintf(`"event":{"verify":"slack","secret":%q,"retry_failed":true},
"run_request":{"agent_id":"agt_report","input":{"type":"text","text":"A message."}}`, slackSecret))
	old.Want(t, 200, "POST", "/v1/schedules/sch_slack:pause", nil)
	finish(t, old.Tenant, "agt_report", "Hello.")
	dir := old.export(t)

	loose := old.site.newTenant(t)
	loose.writesNothing(t, func() {
		loose.importFrom(t, dir, 5, "--all").says("is pol_reversible, but must be the export's, pol_strict")
	})

	n := old.site.newTenant(t, `"default_policy_id":"pol_strict"`)
	put(t, n.Tenant, "ruleset", "pol_strict", `"redact":[]`)
	n.writesNothing(t, func() {
		n.importFrom(t, dir, 2, "--all", "--secrets-out", "secrets").
			says("tools.jsonl:1: tool tool.crm", "TOOL_CRM_AUTHORIZATION must be set", "schedule sch_slack", "SCH_SLACK_EVENT_SECRET")

		n.env = []string{"TOOL_CRM_AUTHORIZATION=********", "SCH_SLACK_EVENT_SECRET=" + slackSecret}
		n.importFrom(t, dir, 2, "--all", "--secrets-out", "secrets").says("TOOL_CRM_AUTHORIZATION must be set").omits("********")

		n.env[0] = shop.variable()
		n.importFrom(t, dir, 5, "--all", "--secrets-out", "secrets").says("pol_strict has other rules")
		n.importFrom(t, dir, 2, "--all", "--overwrite").says("requires --secrets-out")
	})

	out := n.importFrom(t, dir, 0, "--all", "--overwrite", "--secrets-out", "secrets").
		says("ruleset 0 1 0 0 0", "budget 2 0", "route 2 0", "schedule 3 0", "webhook 1 0", "runs (1)", "keys (1)").
		says("entitlements differ from the export's: model_tiers_allowed", "quotas differ from the export's: runs.max_concurrent_runs").
		says("retention of runs is forever, but the export's is 30 days", "start at zero", "the export is from 20", "repeat every deletion").
		says("agentos schedules resume sch_report", "agentos schedules resume sch_orders").
		omits("resume sch_slack", "The stored", shop.secret, slackSecret, "********")
	for _, file := range []string{"whk_done.secret", "sch_orders.trigger-secret"} {
		out.omits(strings.TrimSpace(readFile(t, filepath.Join(n.dir, "secrets", file))))
	}
	wantEqual(t, "the definitions", definitions(t, n.Tenant), definitions(t, old.Tenant))

	n.env = nil // equal records need no secrets
	n.writesNothing(t, func() {
		n.importFrom(t, dir, 0, "--all", "--overwrite").says("tool 0 0 1 0 0", "budget 0 0 2 0 0", "schedule 0 0 3 0 0", "resume sch_report")
	})
	shop.checkImported(t, n.Tenant)
}

// Tools of each kind keep their whole definitions, and need exactly the variables that "agentos export" names.
func TestImport_Tools(t *testing.T) {
	t.Parallel()
	old := sharedSite(t).newTenant(t)
	secret := harness.Marker()
	server := mcpserver.Start(t, mcpserver.Sessions, mcpserver.Tool{Name: "find", InputSchema: map[string]any{"type": "object"}})

	put(t, old.Tenant, "agent", "agt_child", `"name":"Child","model_ref":"tier:fast"`)
	for toolID, members := range map[string]string{
		"tool.mcp":     fmt.Sprintf(`"kind":"mcp","config":{"url":%q,"headers":{"X-Key":%q,"X.Key":%[2]q}}`, server.URL, secret),
		"tool.outside": fmt.Sprintf(`"kind":"a2a","config":{"url":%q,"max_data_classification":"public"}`, a2aserver.Start(t).URL),
		"tool.child":   `"kind":"agent","description":"Asks.","config":{"agent_id":"agt_child"}`,
		"tool.worker":  `"kind":"worker","description":"Works.","approval":"always","config":{"queue":"q"}`,
		"tool.signed": fmt.Sprintf(`"kind":"http","description":"Signs.",
"config":{"url":"%s/hook?token=%s","signing_secret":%[2]q}`, server.URL, secret),
		"tool.rest": fmt.Sprintf(`"kind":"rest","config":{"url":%q,"headers":{"Authorization":%q},
"operations":[{"name":"list","description":"Lists.","method":"GET","path":"/all","input_schema":{"type":"object"}}]}`, server.URL, secret),
	} {
		put(t, old.Tenant, "tool", toolID, members)
	}
	put(t, old.Tenant, "agent", "agt_all", `"name":"All","model_ref":"tier:fast","tool_ids":["tool.mcp.find","tool.rest.list","tool.child"]`)

	n := old.site.newTenant(t)
	dir := old.export(t)
	exported := harness.Answer{Body: []byte(old.run(t, 0, "export", "files", "--output", "json").Stdout)}
	for _, variable := range exported.At("variables").([]any) {
		value := secret
		if variable == "TOOL_SIGNED_URL" {
			value = server.URL + "/hook?token=" + secret
		}

		n.importFrom(t, dir, 2, "--all").says(fmt.Sprint(variable, " must be set"))
		n.env = append(n.env, fmt.Sprint(variable, "=", value))
	}
	wantEqual(t, "the number of variables", len(n.env), 5)

	n.importFrom(t, dir, 0, "--all").says("tool 6 0 0 0 0").omits(secret, "The stored", "not found")
	n.writesNothing(t, func() { n.importFrom(t, dir, 0, "--all", "--overwrite").says("tool 0 0 6 0 0") })

	got, want := definitions(t, n.Tenant), definitions(t, old.Tenant)
	for _, tool := range slices.Concat(got["tool"], want["tool"]) {
		delete(tool, "card") // it says when it was fetched
	}
	wantEqual(t, "the definitions", got, want)

	// The node compares the sealed secrets with the variables' values.
	n.run(t, 0, "diff", "-f", filepath.Join(old.dir, "files"), "--exit-code")
}

// A node keeps some settings that a put omits, and resumes what is put. An overwrite must do neither.
func TestImport_Overwrite(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t, shopSettings)
	shop := furnish(t, n.Tenant)
	put(t, n.Tenant, "route", "rte_far", `"match":{"agent_id":"agt_far"},"targets":[{"organization":"globex"}]`)
	want := definitions(t, n.Tenant)
	dir := n.export(t)

	put(t, n.Tenant, "route", "rte_far", `"match":{"agent_id":"agt_far"},"on_failure":"avoid","slow_after_ms":900,"managed_by":"other",
"targets":[{"organization":"globex","max_data_classification":"public"}]`)
	put(t, n.Tenant, "budget", "bud_day", `"per":"principal","max_cost_usd":50,"window":"day"`)
	put(t, n.Tenant, "tool", "tool.crm", `"kind":"search","description":"Changed.","config":{"namespace":"manual"}`)
	put(t, n.Tenant, "schedule", "sch_report",
		`"cron":"0 4 29 2 *","run_request":{"agent_id":"agt_report","input":{"type":"text","text":"x"}}`)
	n.Want(t, 200, "POST", "/v1/schedules/sch_report:pause", nil)

	only := []string{"--only", "route", "--only", "budget", "--only", "tool", "--only", "schedule"}
	n.writesNothing(t, func() {
		n.importFrom(t, dir, 0, only...).says("budget 0 0 1 1 0", "tool 0 0 0 1 0", "route 0 0 1 1 0", "schedule 0 0 1 1 0")
	})

	only = append(only, "--overwrite")
	n.env = []string{shop.variable()}
	n.importFrom(t, dir, 0, only...).says("budget 0 1 1", "tool 0 1 0", "route 0 1 1", "schedule 0 1 1").omits("The stored")
	n.writesNothing(t, func() { n.importFrom(t, dir, 0, only...).says("route 0 0 2 0 0") })
	wantEqual(t, "the status", n.Want(t, 200, "GET", "/v1/schedules/sch_report", nil).Str("schedule.status"), "paused")

	want["route"][0]["slow_after_ms"] = harness.Decode([]byte("0")) // a node shows that it was turned off
	wantEqual(t, "the definitions", definitions(t, n.Tenant), want)
}

// A paused webhook would become active, so it must be named.
func TestImport_PausedWebhook(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	dir := handmade(t, map[string]string{
		"webhooks.jsonl": `{"webhook_id":"whk_old","url":"http://127.0.0.1:1/gone","events":["agentos.run.completed"],"status":"paused"}`,
	})

	n.writesNothing(t, func() {
		n.importFrom(t, dir, 0, "--only", "webhook").says("webhook 0 0 0 0 1", "skipped webhook/whk_old")
	})
	n.importFrom(t, dir, 0, "--only", "webhook/whk_old", "--secrets-out", "secrets").says("webhook 1 0 0 0 0")
}

// A full quota names the value that didn't fit, and the command completes once there is room.
func TestImport_FullQuota(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t, `"quotas":{"storage":{"max_memory_bytes":20000}}`)
	dir := handmade(t, map[string]string{"memory.jsonl": passages(60)})

	out := n.importFrom(t, dir, 6, "--only", "memory").says("memory.jsonl:", "memory manual/p00000", "memory store is full")
	out.says(fmt.Sprintf("records written so far: %d;", countValues(t, n.Client, "manual")))

	n.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+n.ID, harness.JSON(`{"tenant_update":{"quotas":{"storage":{"max_memory_bytes":null}}}}`))
	n.importFrom(t, dir, 0, "--only", "memory")
	wantEqual(t, "the values", countValues(t, n.Client, "manual"), 60)
}

// A damaged or hostile export is refused before the first write, with its record's name as plain text.
func TestImport_BadExport(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	secret := harness.Marker()
	n.env = []string{"PRIVATE_VALUE=" + secret}
	writeFile(t, filepath.Join(n.dir, "private"), secret)

	const agent = `{"agent_id":"agt_a","name":"A","model_ref":"tier:fast"`
	cases := []struct{ file, content, want string }{
		{"memory.jsonl", passages(3)[:2300], "memory.jsonl:3: memory manual/p0000002: the line is truncated"},
		{"memory.jsonl", `{"namespace":"..","key":"agents","value":1}`, "memory ../agents: namespace and key must be"},
		{"memory.jsonl", `{"namespace":"a\u001b[2J","key":"k","value":1}`, `memory a\u001b[2J/k`},
		{"memory.jsonl", `{"tenant_id":"tnt_other","namespace":"a","key":"k","value":1}`, "tenant_id must be that of the export"},
		{
			"memory.jsonl", `{"namespace":"a","key":"k","value":"` + strings.Repeat("x", 17<<20) + `"}`,
			"memory.jsonl:1: a line must be at most 16 MiB",
		},
		{"budgets.jsonl", `{"budget_id":"b","per":"user","max_cost_usd":1,"window":"day","max_calls":1}`, `budget b: unknown field "max_calls"`},
		{
			"webhooks.jsonl", `{"webhook_id":"../out","url":"http://127.0.0.1:1/","events":["agentos.run.completed"]}`,
			"webhook ../out: webhook_id must be",
		},
		{"tools.jsonl", `{"tool_id":"private","kind":"http","config":{"headers":{"Value":"********"}}}`, "tool private: tool_id must be"},
		{"agents.jsonl", agent + `,"instructions":{"from_file":"private"}}`, "agents.jsonl:1: agent agt_a"},
		{"agents.jsonl", agent + `,"later\u001b[2J":1}`, "agents.jsonl:1"},
		{"agents.jsonl", agent + "}\n" + agent + "}", "agents.jsonl:2: agent agt_a: the agent is also defined in line 1"},
		{"tools.jsonl", `{"tool_id":"tool.a","kind":"http","config":{"url":{"from_env":"PRIVATE_VALUE"}}}`, "tools.jsonl:1: tool tool.a"},
	}

	for _, c := range cases {
		dir := handmade(t, map[string]string{"rulesets.jsonl": `{"policy_id":"pol_first"}`, c.file: c.content})
		n.importFrom(t, dir, 2, "--all", "--secrets-out", "secrets").says(c.want).omits("\x1b", secret)
	}

	n.Want(t, 404, "GET", "/v1/policy/rulesets/pol_first", nil)
	if entries, _ := os.ReadDir(n.dir); len(entries) != 1 {
		t.Errorf("got the files %v, want no new one", entries)
	}
}

// A node masks a misspelt secret member, which it ignores. The mask must not be stored in its place.
func TestImport_MaskOfIgnoredMember(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	dir := handmade(t, map[string]string{
		"tools.jsonl": `{"tool_id":"tool.a","kind":"http","description":"A.","config":{"url":"http://127.0.0.1:1/","header":"********"}}`,
	})

	n.importFrom(t, dir, 0, "--only", "tool").says("config.header is left out")
	wantEqual(t, "config.header", n.Want(t, 200, "GET", "/v1/tools/tool.a", nil).At("tool.config.header"), nil)
	n.writesNothing(t, func() { n.importFrom(t, dir, 0, "--only", "tool", "--overwrite").says("tool 0 0 1 0 0") })
}

// An earlier release stored unknown fields, which a put now refuses. Its export is imported without them.
func TestImport_UnknownFields(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	dir := handmade(t, map[string]string{
		"tools.jsonl": `{"tool_id":"tool.a","kind":"http","description":"A.","config":{"url":"http://127.0.0.1:1/","method":"GET","note":1}}`,
	})

	n.importFrom(t, dir, 0, "--only", "tool").says("config.method is left out")
	config := n.Want(t, 200, "GET", "/v1/tools/tool.a", nil).At("tool.config")
	wantEqual(t, "the config", fmt.Sprint(config), "map[url:http://127.0.0.1:1/]")
}

// An export that omits a route's settings comes from a node on which they were off.
func TestImport_RouteWithoutDefaults(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	dir := handmade(t, map[string]string{
		"routes.jsonl": `{"route_id":"rte_old","match":{"agent_id":"agt_far"},"targets":[{"organization":"globex","weight":1}],` +
			`"lost_after_ms":0,"on_lost":"fail"}`,
	})

	n.importFrom(t, dir, 0, "--only", "route")
	n.writesNothing(t, func() { n.importFrom(t, dir, 0, "--only", "route") })

	route := n.Want(t, 200, "GET", "/v1/federation/routes/rte_old", nil)
	var got []any
	for _, field := range []string{
		"redact", "no_client_tools", "restore_values", "adopt_timeout", "on_failure", "sticky", "targets.0.max_data_classification",
	} {
		got = append(got, route.At("route."+field))
	}
	wantEqual(t, "the settings", fmt.Sprintln(got...), " false false false none principal restricted\n")
}

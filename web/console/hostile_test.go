package console_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/web/console"
)

// hostile answers every call with objects whose texts, names and ids are all evil.
func hostile() *answers {
	const run = `{"run_id":"EVIL","agent_id":"EVIL","status":"running","conversation_id":"EVIL","parent_run_id":"EVIL","labels":{"EVIL":"EVIL"},"context":{"user_id":"EVIL"},"policy_context":{"data_classification":"EVIL"},"input":{"type":"messages","messages":[{"role":"EVIL","content":[{"type":"text","text":"EVIL"},{"type":"file","file_id":"EVIL"}]}]},"output":{"type":"text","text":"EVIL"},
		"error":{"code":"EVIL","message":"EVIL"},"placement":{"organization":"EVIL","stack_id":"EVIL","forwarded_from":"EVIL"},"waiting":{"for":"call","calls":[{"tool_id":"EVIL","needs":"EVIL"}]},
		"replay_of":"EVIL","buyer":"EVIL","input_preview":"EVIL","children":[{"run_id":"EVIL","agent_id":"EVIL","status":"EVIL","organization":"EVIL"}]}`
	const event = "event: agentos.event\nid: 1\ndata: {\"event\":{\"sequence\":1,\"time\":\"2026-11-25T04:19:53Z\",\"type\":\"EVIL\",\"run_id\":\"EVIL\",\"payload\":{\"EVIL\":\"EVIL\"}}}\n\n"
	const call = `{"tool_call_id":"EVIL","run_id":"EVIL","agent_id":"EVIL","tool_id":"EVIL","needs":"answer","requested_by":{"organization":"EVIL","principal_id":"EVIL","user_id":"EVIL"},"input":{"question":"EVIL","schema":{"EVIL":"EVIL"}}}`
	const agent = `{"agent_id":"EVIL","name":"EVIL","description":"EVIL","status":"EVIL","model_ref":"EVIL","instructions":"EVIL","tool_ids":["EVIL"],"EVIL":"EVIL","hosted_by":[{"organization":"EVIL"}]}`
	const tool = `{"tool_id":"EVIL","name":"EVIL","kind":"EVIL","description":"EVIL","config":{"EVIL":"EVIL"}}`
	const login = `{"tool_id":"EVIL","description":"EVIL","principal_id":"EVIL","state":"failing","reason":"EVIL"}`
	const model = `{"model_id":"EVIL","capabilities":["EVIL"],"tiers":["EVIL"]}`
	const ruleset = `{"policy_id":"EVIL","redact":["EVIL"],"deny":[{"name":"EVIL"}]}`
	const schedule = `{"schedule_id":"EVIL","status":"EVIL","paused_because":"EVIL","cron":"EVIL","hook_url":"EVIL",` +
		`"event":{"verify":"EVIL","secret":"EVIL","conversation":"EVIL"},"timezone":"EVIL",` +
		`"run_request":{"agent_id":"EVIL"},"last_run_id":"EVIL","skips":[{"reason":"EVIL"}]}`
	const webhook = `{"webhook_id":"EVIL","url":"EVIL","status":"EVIL","paused_because":"EVIL","labels":{"EVIL":"EVIL"}}`
	const issuer = `{"issuer_id":"EVIL","url":"EVIL","audiences":["EVIL"],"rules":[{"name":"EVIL"}]}`
	const target = `{"name":"EVIL","directory":"EVIL","last_backup":{"name":"EVIL"},"last_failure":{"reason":"EVIL"}}`
	const tenant = `{"tenant_id":"EVIL","name":"EVIL","status":"EVIL","plan_tier":"EVIL","default_policy_id":"EVIL","quotas":{"models":{"token_budget":{"window":"EVIL","max_tokens":1}}}}`
	const peer = `{"stack_id":"EVIL","organization":"EVIL","region":"EVIL","state":"EVIL","reason":"EVIL","address":"EVIL","cluster_id":"EVIL","peering_id":"EVIL","build":{"version":"EVIL"},
		"capabilities":{"supports":{"EVIL":true},"limits":{"EVIL":1},"agents":[{"agent_id":"EVIL","version":"EVIL"}],"tools":[{"tool_id":"EVIL"}],"models":{"tiers":["EVIL"]},
			"grants":[{"tenant_id":"EVIL","local_tenant_id":"EVIL","scopes":["EVIL"],"max_data_classification":"EVIL"}]},
		"agreement":{"contract":"EVIL","features":["EVIL"],"limits":{"EVIL":1},"missing":[{"name":"EVIL","reason":"EVIL"}]}}`
	const terms = `"terms":{"per_run_usd":1},"announced":{"terms":{}},"journal":"EVIL"`
	const details = `{"kind":"EVIL","name":"EVIL","description":"EVIL","input_schema":{"EVIL":"EVIL"},"output_schema":"EVIL"}`
	const entry = `{"organization":"EVIL","agent_id":"EVIL","digest":"EVIL","state":"EVIL","route_id":"EVIL","details":` + details + `,` + terms + `}`
	const offer = `{"offer_id":"EVIL","tenant_id":"EVIL","agent_id":"EVIL","peering_id":"EVIL","organization":"EVIL",` +
		`"partner_tenant_id":"EVIL","granted":true,` + terms + `}`
	const route = `{"route_id":"EVIL","redact":"EVIL","match":{"agent_id":"EVIL","labels":{"EVIL":"EVIL"}},"targets":[{"organization":"EVIL","pinned":` + details + `}]}`
	const grants = `[{"tenant_id":"EVIL","local_tenant_id":"EVIL","scopes":["EVIL"],"agents":["EVIL"],"max_data_classification":"EVIL","quotas":{"budget":{"window":"EVIL"}}}]`
	const peering = `{"peering_id":"EVIL","organization":"EVIL","trust_domain":"EVIL","cluster_id":"EVIL","state":"active","addresses":["EVIL"],
		"fingerprints":{"theirs":"EVIL"},"exports":` + grants + `,"imports":` + grants + `}`
	local := `"peering_id":"` + id.OfLocalPeering("a", "b") + `"`
	passage := `{"key":"` + strings.Repeat("0", 32) + `.00001","value":"EVIL","metadata":{"source":"EVIL","section":"EVIL"}}`
	page := func(plural, one string) string { return `{"` + plural + `":[` + one + `],"next_cursor":"EVIL"}` }
	last := func(plural, one string) string { return `{"` + plural + `":[` + one + `],"next_cursor":null}` }
	api := of(map[string]string{
		"GET /v1/runs": page("runs", run), "GET /v1/runs/EVIL": `{"run":` + run + `}`, "GET /v1/runs/EVIL/events": event, "GET /v1/calls": page("calls", call),
		"GET /v1/runs/EVIL/context": `{"context":{"messages":[{"role":"EVIL","content":"EVIL","files":[{"file_id":"EVIL"}],"tool_calls":[{"tool_id":"EVIL","arguments":{"EVIL":"EVIL"}}]}]}}`,
		"GET /v1/agents":            page("agents", agent), "GET /v1/agents/EVIL": `{"agent":` + agent + `}`, "GET /v1/tools": page("tools", tool), "GET /v1/tools/EVIL": `{"tool":` + tool + `}`,
		"GET /v1/models": page("models", model), "GET /v1/models/EVIL": `{"model":` + model + `}`, "GET /v1/policy/rulesets": page("rulesets", ruleset), "GET /v1/policy/rulesets/EVIL": `{"ruleset":` + ruleset + `}`,
		"GET /v1/schedules": page("schedules", schedule), "GET /v1/schedules/EVIL": `{"schedule":` + schedule + `}`, "GET /v1/webhooks": page("webhooks", webhook), "GET /v1/webhooks/EVIL": `{"webhook":` + webhook + `}`,
		"GET /v1/webhooks/EVIL/deliveries": page("deliveries", `{"delivery_id":"EVIL","type":"EVIL","status":"EVIL","data":{"run_id":"EVIL","agent_id":"EVIL"},"attempts":[{"error":"EVIL"}]}`),
		"GET /v1/files":                    last("files", `{"file_id":"EVIL","name":"EVIL","media_type":"EVIL"}`),
		"GET /v1/admin/tenants":            page("tenants", tenant), "GET /v1/admin/tenants/EVIL": `{"tenant":` + tenant + `}`,
		"GET /v1/admin/tenants/EVIL/keys": page("keys", `{"key_id":"EVIL","principal_id":"EVIL","display_name":"EVIL","roles":["EVIL"],"narrowed":true,"scopes":["EVIL"]}`),
		"GET /v1/admin/audit":             `{"records":[{"sequence":1,"principal":"EVIL","action":"EVIL","resource":"EVIL","outcome":"EVIL","details":{"reason":"EVIL"}}],"head":null,"next_cursor":"EVIL"}`,
		"GET /v1/admin/cluster":           `{"cluster":{"cluster_id":"EVIL","leader":"EVIL","members":[{"stack_id":"EVIL","role":"EVIL","status":"EVIL","version":"EVIL"}],"warnings":["EVIL"]}}`,
		"GET /v1/admin/issuers":           page("issuers", issuer), "GET /v1/admin/issuers/EVIL": `{"issuer":` + issuer + `}`,
		"GET /v1/admin/backup-targets": page("backup_targets", target), "GET /v1/admin/backup-targets/EVIL": `{"backup_target":` + target + `}`,
		"GET /v1/federation/catalog": page("entries", entry), "GET /v1/federation/catalog/EVIL/EVIL": `{"entry":` + entry + `}`,
		"GET /v1/federation/routes": page("routes", route), "GET /v1/federation/routes/EVIL": `{"route":` + route + `}`,
		"GET /v1/federation/peerings": page("peerings", peering), "GET /v1/federation/peerings/EVIL": `{"peering":` + peering + `}`,
		"GET /v1/federation/peerings/EVIL/statements": `{"month":"EVIL","statements":[{"role":"EVIL","state":"EVIL","sha256":"EVIL","problems":["EVIL"],
			"totals":{"EVIL":{"runs":1}},"statement":{"ledger":"EVIL","origin":{"organization":"EVIL"},"executor":{"organization":"EVIL"},
			"rows":[{"state":"EVIL","month":"EVIL","origin_tenant":"EVIL","executor_tenant":"EVIL","agent_id":"EVIL"}]}}]}`,
		"GET /v1/agents/EVIL/revisions":  last("revisions", agent),
		"GET /v1/federation/offers":      last("offers", offer+","+strings.Replace(offer, `"peering_id":"EVIL"`, local, 1)),
		"GET /v1/federation/offers/EVIL": `{"offer":` + offer + `}`,
		"GET /v1/tool-logins":            page("logins", login),
		"GET /v1/tools/EVIL/logins":      page("logins", login),
		"GET /v1/budgets/EVIL":           `{"budget":{"budget_id":"EVIL","per":"EVIL","id":"EVIL"}}`,
		"GET /v1/admin/backends":         page("backends", `{"name":"EVIL","kind":"EVIL","reason":"EVIL"}`),
		"GET /v1/admin/backends/EVIL":    `{"backend":{"name":"EVIL","kind":"EVIL","url":"EVIL","tenants":["EVIL"]}}`,
		"GET /v1/memory/EVIL":            last("memories", passage),
		"POST /v1/memory/EVIL:search":    `{"results":[` + passage + `]}`,
		"GET /v1/peer/info":              `{"peer":{"endpoints":{"stack_a_base_url":"EVIL"}}}`,
		"GET /v1/route-stats": `{"route_stats":[{"route_id":"EVIL","agent_id":"EVIL",` +
			`"targets":[{"name":"EVIL","organization":"EVIL","states":["EVIL","failing"]}]}]}`,
		"GET /v1/run-trends": `{"trends":{"total":{"failed":1},"agents":[{"id":"EVIL"}],"buyers":[{"id":"EVIL"}]}}`,
		"GET /v1/run-deletions": page("deletions", `{"deletion_id":"EVIL","status":"waiting","user_id":"EVIL","buyer":"EVIL",
			"peers":[{"organization":"EVIL","status":"EVIL"}]}`),
		"GET /v1/cluster-activity": `{"activity":{"nodes":[{"stack_id":"EVIL"}]}}`,
		"GET /v1/budgets":          page("budgets", `{"budget_id":"EVIL","per":"EVIL","id":"EVIL","window":"EVIL"}`),
		"GET /v1/usage/budgets":    page("counters", `{"per":"EVIL","id":"EVIL","window":"EVIL","reserved":1}`),
		"GET /readyz":              `{"status":"EVIL","dependencies":{"EVIL":"EVIL"}}`,
		"GET /v1/usage": `{"usage":{"rows":[{"group":{"window":"EVIL","model":"EVIL","agent":"EVIL","principal":"EVIL","organization":"EVIL","executor":"EVIL"},"requests":1},
			{"group":{"window":"` + time.Now().UTC().Format(time.DateOnly) + `","model":"EVIL"},"requests":1}],"budgets":[{"level":"EVIL","unit":"EVIL","window":"EVIL"}]}}`,
		"GET /v1/federation/peers":           `{"peers":[` + peer + `],"unreachable":[{"stack_id":"EVIL","organization":"EVIL","address":"EVIL","reason":"EVIL"}],"next_cursor":null}`,
		"GET /v1/federation/peers/EVIL":      `{"peer":` + peer + `}`,
		"POST /v1/federation/routes:explain": `{"decision":{"target":"EVIL","route_id":"EVIL"},"candidates":[{"stack_id":"EVIL","organization":"EVIL","reasons":[{"check":"EVIL","ok":false,"detail":"EVIL"}]}]}`,
	})
	api.fixed["GET /v1/federation/peers/"+evil+"/"+evil] = api.fixed["GET /v1/federation/peers/"+evil]
	return api
}

// No page takes what users, models, tools and other organisations write for markup, and none lets it hide characters.
func TestPages_HostileText(t *testing.T) {
	b, base := signedIn(t, hostile())
	part := regexp.MustCompile(`\{[a-z_]+\}`)
	for _, pattern := range console.Addresses() {
		switch pattern {
		case "/keys", "/sign-in", "/sign-in/with/{issuer}", "/signed-in", "/files/{file_id}", "/usage.csv",
			"/tools/import", "/connections/callback", "/pair/invite",
			"/peerings/{peering_id}/statements.csv": // they lead to others, are no page, or show nobody's text
			continue
		}
		address := part.ReplaceAllStringFunc(strings.TrimSuffix(pattern, "{$}"), func(name string) string {
			if name == "{sequence}" {
				return "1"
			}
			return url.PathEscape(evil)
		})
		query := url.Values{}
		for _, name := range []string{
			"agent", "text", "conversation", "action", "first", "second", "organization", "user", "like",
			"namespace", "request", "checks",
		} {
			query.Set(name, evil)
		}
		query.Set("chat", "workbench-1")
		query.Set("label", evil+":"+evil)
		status, page := b.do("GET", base+address+"?"+query.Encode(), nil)
		if blank := strings.HasSuffix(pattern, "/new") && pattern != "/runs/new"; status != 200 || !blank && !strings.Contains(page, "alert(1)") {
			t.Errorf("%s, %d, doesn't show the text at all:\n%.2000s", pattern, status, page[strings.Index(page, "<main"):])
		}
		checkText(t, pattern, page)
	}
	checkPage(t, b, base+"/?of=tenant")
	checkPage(t, b, base+"/documents?search=a&namespace="+url.QueryEscape(evil))
}

// The same holds for what people send, and for the answers to it, also if it is refused.
func TestForms_HostileText(t *testing.T) {
	api := hostile()
	api.fixed["PUT /v1/agents/"+evil] = strings.Replace(api.fixed["GET /v1/agents/"+evil], `{"agent"`, `{"warnings":["</pre><script>alert(1)</script>"],"agent"`, 1)
	api.fixed["POST /v1/chat/completions"] = `{"choices":[{"message":{"content":"</pre><script>alert(1)</script>"}}]}`
	b, base := signedIn(t, api)
	form := url.Values{"token": {token(t, b.page(base+"/runs/new"))}}
	for _, name := range []string{"text", "id", "agent", "conversation", "answer", "call", "quotas", "days", "delivery", "key", "reason", "like", "user", "as_tool", "redact"} {
		form.Set(name, evil)
	}
	id := url.PathEscape(evil)
	for address, do := range map[string]string{
		"/agents/new": "save", "/agents/" + id: "save", "/tools/new": "save", "/policies/" + id: "save", "/schedules/" + id: "trigger", "/webhooks/" + id: "redeliver", "/models/" + id + "/try": "",
		"/runs/new": "", "/runs/" + id + "/calls/" + id: "answer", "/tenants/" + id: "quotas", "/tenants": "", "/files/" + id: "",
		"/catalog/" + id + "/" + id: "", "/offers/" + id: "", "/routes/" + id: "save", "/peerings/" + id: "suspend",
	} {
		form.Set("do", do)
		_, page := b.do("POST", base+address, form)
		checkText(t, "POST "+address, page)
	}
	form.Set("text", `{"name":"x"}`)
	form.Set("do", "save")
	if _, page := b.do("POST", base+"/agents/"+id, form); !strings.Contains(page, "Saved.") || !strings.Contains(page, "alert(1)") {
		t.Errorf("an agent isn't saved:\n%s", page)
	} else {
		checkText(t, "the agent that was saved", page)
	}
}

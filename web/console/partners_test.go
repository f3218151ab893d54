package console_test

import (
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"
)

// contains fails the test unless a page has all the texts.
func contains(t *testing.T, page string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(html.UnescapeString(page), text) {
			t.Errorf("the page lacks %q:\n%s", text, page[strings.Index(page, "<main"):])
		}
	}
}

// entry returns a catalog entry as JSON, with further members.
func entry(more string) string {
	return `{"organization":"globex","agent_id":"agt_x","state":"available","digest":"d1","terms":{"per_run_usd":0.125,"cap_usd":0.125}` + more + `}`
}

const (
	entryPath = "/v1/federation/catalog/globex/agt_x"
	details   = `,"details":{"kind":"agent","name":"X"}`
	rulesets  = `{"rulesets":[{"policy_id":"pol_strict"}],"next_cursor":null}`
)

// The form accepts what its page has shown, and keeps the redaction of an offer in use.
func TestCatalog_Use(t *testing.T) {
	changed := entry(details + `,"state":"price_changed","route_id":"rte_x","accepted":{"per_run_usd":0.1,"cap_usd":0.1},
		"announced":{"terms":{"per_run_usd":2,"cap_usd":2,"subcontracts":true},"from":"2030-01-01T00:00:00Z"}`)
	api := of(map[string]string{
		"GET " + entryPath: `{"entry":` + changed + `}`, "POST " + entryPath + ":use": `{"used":{}}`, "GET /v1/policy/rulesets": rulesets,
		"GET /v1/federation/routes/rte_x": `{"route":{"redact":"pol_strict"}}`,
	})
	b, base := signedIn(t, api)
	address := base + "/catalog/globex/agt_x"
	page := b.page(address)
	contains(t, page, "$0.125 per run", "$0.10 per run", "$2.00 per run; may subcontract", `value="pol_strict" selected`)
	shown := html.UnescapeString(regexp.MustCompile(`name="shown" value="([^"]+)"`).FindStringSubmatch(page)[1])
	form := url.Values{"token": {token(t, page)}, "shown": {shown}, "redact": {"(none)"}, "announced": {"on"}}
	if status, _ := b.do("POST", address, form); status != 200 || len(api.asked) != 1 {
		t.Fatalf("status %d after %q", status, api.asked)
	}
	for _, want := range []string{
		`"no_redact":true`, `"expect_digest":"d1"`, `"expect_terms":{"per_run_usd":0.125,`, `"expect_announced":{"per_run_usd":2,`,
	} {
		if !strings.Contains(api.asked[0], want) {
			t.Errorf("the request lacks %s: %s", want, api.asked[0])
		}
	}
	form.Del("shown")
	if status, _ := b.do("POST", address, form); status != 400 || len(api.asked) != 1 {
		t.Errorf("a form without terms: status %d after %q", status, api.asked)
	}
}

// The form proposes the route's own limit, and leaves that of a new seller to the node.
func TestCatalog_MaxClass(t *testing.T) {
	const used = `,"route_id":"rte_x"`
	for name, c := range map[string]struct{ route, limit, want string }{
		"new": {"", "", ""}, "without a limit": {used, "restricted", "restricted"}, "with a limit": {used, "public", "public"},
	} {
		t.Run(name, func(t *testing.T) {
			target := `{"organization":"globex","max_data_classification":"` + c.limit + `"}`
			api := of(map[string]string{
				"GET " + entryPath: `{"entry":` + entry(details+c.route) + `}`, "POST " + entryPath + ":use": `{"used":{}}`,
				"GET /v1/federation/routes/rte_x": `{"route":{"targets":[` + target + `]}}`,
				"GET /v1/policy/rulesets":         rulesets,
			})
			b, base := signedIn(t, api)
			address := base + "/catalog/globex/agt_x"
			page := b.page(address)
			contains(t, page, `name="max_class"`, `value="`+c.want+`" selected`)
			shown := html.UnescapeString(regexp.MustCompile(`name="shown" value="([^"]+)"`).FindStringSubmatch(page)[1])
			b.do("POST", address, url.Values{"token": {token(t, page)}, "shown": {shown}, "max_class": {"confidential"}})
			if want := `"max_data_classification":"confidential"`; len(api.asked) != 1 || !strings.Contains(api.asked[0], want) {
				t.Errorf("got the requests %q, want one with %s", api.asked, want)
			}
		})
	}
}

// The form withholds the client's tools from a new seller, and doesn't change an existing route unnoticed.
func TestCatalog_NoClientTools(t *testing.T) {
	const used = `,"route_id":"rte_x"`
	for name, c := range map[string]struct{ entry, route, want string }{
		"new":      {"", "", `name="client_tools">`},
		"sent":     {used, "", `name="client_tools" checked>`},
		"withheld": {used, `"no_client_tools":true`, `name="client_tools">`},
	} {
		t.Run(name, func(t *testing.T) {
			api := of(map[string]string{
				"GET " + entryPath:                `{"entry":` + entry(details+c.entry) + `}`,
				"POST " + entryPath + ":use":      `{"used":{}}`,
				"GET /v1/federation/routes/rte_x": `{"route":{` + c.route + `}}`,
				"GET /v1/policy/rulesets":         rulesets,
			})
			b, base := signedIn(t, api)
			address := base + "/catalog/globex/agt_x"
			page := b.page(address)
			contains(t, page, c.want)

			shown := html.UnescapeString(regexp.MustCompile(`name="shown" value="([^"]+)"`).FindStringSubmatch(page)[1])
			b.do("POST", address, url.Values{"token": {token(t, page)}, "shown": {shown}})
			if want := `"no_client_tools":true`; len(api.asked) != 1 || !strings.Contains(api.asked[0], want) {
				t.Errorf("got the requests %q, want one with %s", api.asked, want)
			}
		})
	}
}

// The form says what redaction misses, and restores the values by default.
func TestCatalog_RestoreValues(t *testing.T) {
	api := of(map[string]string{
		"GET " + entryPath:           `{"entry":` + entry(details) + `}`,
		"POST " + entryPath + ":use": `{"used":{}}`,
		"GET /v1/policy/rulesets":    rulesets,
	})
	b, base := signedIn(t, api)
	address := base + "/catalog/globex/agt_x"
	page := b.page(address)
	contains(t, page, `name="keep_marks">`)
	contains(t, page, "Names, postal addresses and dates of birth pass")

	shown := html.UnescapeString(regexp.MustCompile(`name="shown" value="([^"]+)"`).FindStringSubmatch(page)[1])
	b.do("POST", address, url.Values{"token": {token(t, page)}, "shown": {shown}})
	if want := `"restore_values":true`; len(api.asked) != 1 || !strings.Contains(api.asked[0], want) {
		t.Errorf("got the requests %q, want one with %s", api.asked, want)
	}
}

// The seller sees which memory each offer shares.
func TestOffers_SharedMemory(t *testing.T) {
	for members, want := range map[string]string{
		`"share_memory":true,"shared_namespaces":["kv","manual"]`: "shared memory: kv, manual",
		`"share_memory":true`:  "shared memory: any namespace",
		`"share_memory":false`: "",
	} {
		b, base := signedIn(t, of(map[string]string{
			"GET /v1/federation/offers": `{"offers":[{"offer_id":"off_x","agent_id":"agt_x",` + members + `}],"next_cursor":null}`,
		}))
		if got := regexp.MustCompile(`shared memory: [^<]*`).FindString(b.page(base + "/offers")); got != want {
			t.Errorf("%s: got %q, want %q", members, got, want)
		}
	}
}

func TestCatalog_SilentSeller(t *testing.T) {
	stale := entry(`,"stale":true,"seen_at":"` + time.Now().Add(-50*time.Hour).Format(time.RFC3339) + `"`)
	b, base := signedIn(t, of(map[string]string{
		"GET " + entryPath: `{"entry":` + stale + `}`, "GET /v1/federation/catalog": `{"entries":[` + stale + `],"next_cursor":null}`,
	}))
	for _, path := range []string{"/catalog", "/catalog/globex/agt_x"} {
		page := b.page(base + path)
		contains(t, page, "globex is unreachable", "2 d 2 h ago", "$0.125 per run")
		if strings.Contains(page, "Accept these terms") {
			t.Errorf("%s offers to accept it", path)
		}
	}
}

// Indenting a deeply nested schema would make a page of many megabytes.
func TestCatalog_NestedSchema(t *testing.T) {
	nested := `{"name":"X","input_schema":` + strings.Repeat("[", 3000) + strings.Repeat("]", 3000) + `}`
	b, base := signedIn(t, of(map[string]string{
		"GET " + entryPath: `{"entry":` + entry(`,"details":`+nested) + `}`, "GET /v1/policy/rulesets": rulesets,
		"GET /v1/federation/routes/rte_x": `{"route":{"targets":[{"pinned":` + nested + `}]}}`,
	}))
	for _, path := range []string{"/catalog/globex/agt_x", "/routes/rte_x"} {
		if page := b.page(base + path); len(page) > 20_000 || !strings.Contains(page, "[[[[") {
			t.Errorf("%s has %d bytes", path, len(page))
		}
	}
}

func TestPartners_Empty(t *testing.T) {
	for path, c := range map[string]struct{ plural, want string }{
		"catalog":  {"entries", "<code>tnt_red</code>"},
		"offers":   {"offers", "Nothing is offered yet."},
		"routes":   {"routes", "There are no routes yet."},
		"peerings": {"peerings", "/console/pair/invite"},
	} {
		b, base := signedIn(t, of(map[string]string{"GET /v1/federation/" + path: `{"` + c.plural + `":[],"next_cursor":null}`}))
		contains(t, b.page(base+"/"+path), c.want)
	}
}

// A peering's page says what its grants expose and how the peer is reached. Its commands are safe to paste.
func TestPeering(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/federation/peers": peers(),
		"GET /v1/federation/peerings/globex": `{"peering":{"peering_id":"it's $(id)","organization":"globex","state":"active",
			"addresses":["tunnel.invalid:1","https://agents.globex.example/connect"],
			"exports":[{"tenant_id":"tnt_g","local_tenant_id":"tnt_a","scopes":["runs:create","runs:read"]}],
			"imports":[{"tenant_id":"tnt_h","local_tenant_id":"tnt_b","agents":[],"journal":"withheld","quotas":{"max_concurrent_runs":0}}]}}`,
	}))
	exports, imports, _ := strings.Cut(b.page(base+"/peerings/globex"), `id="imports"`)
	contains(t, exports, "globex/tnt_g</strong> <span class=\"quiet\">acts as</span> <strong>acme/tnt_a", "all agents", "full journal")
	contains(t, "<main"+imports, "acme/tnt_b</strong> <span class=\"quiet\">acts as</span> <strong>globex/tnt_h", "no agents",
		"results only", "concurrent runs: 0", "through a tunnel", "by WebSocket at https://agents.globex.example", `delete 'it'\''s $(id)'`)
}

// A run's page names what a run below it waits for at a partner, and the organisations on its path.
func TestRun_AtPartners(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/calls": `{"calls":[],"next_cursor":null}`, "GET /v1/runs/run_a/events": "event: x\n\n",
		"GET /v1/runs/run_a": `{"run":{"run_id":"run_a","status":"running","run_options":{"max_cost_usd":0.125,"max_tokens":2000,"max_hops":0},
			"placement":{"organization":"globex","path":[{"organization":"globex","stack_id":"n1"},{"organization":"initech","stack_id":"n2"}]},
			"children":[{"run_id":"run_b","agent_id":"agt_b","status":"running",
				"waiting":{"for":"call","calls":[{"tool_id":"tool.pay","needs":"approval","peer":"globex"}]}}]}}`,
	}))
	page := b.page(base + "/runs/run_a")
	contains(t, page, "tool.pay of agt_b needs an approval at globex.", "globex/n1 → initech/n2", "$0.125, 2,000 tokens, 0 hops")
	if n := strings.Count(page, `data-status="waiting"`); n != 2 {
		t.Errorf("%d of the two runs are shown as waiting:\n%s", n, page)
	}
}

// A check puts its failed steps first, with their remedies as text.
func TestPeering_Check(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/federation/peers":          peers(),
		"GET /v1/federation/peerings/prg_1": `{"peering":{"peering_id":"prg_1","organization":"globex","state":"active"}}`,
		"POST /v1/federation/peerings/prg_1:check": `{"check":{"passed":1,"failed":1,"steps":[{"name":"name","status":"ok"},
			{"name":"tcp","status":"failed","member":"stk_a","address":"EVIL","reason":"EVIL","remedy":"Open the port."}]}}`,
	}))
	form := url.Values{"token": {token(t, b.page(base+"/peerings/prg_1"))}, "do": {"check"}}
	_, page := b.do("POST", base+"/peerings/prg_1", form)
	failed, _, _ := strings.Cut(page, "All steps")
	contains(t, failed, "The check failed", "1 passed, 1 failed, 0 skipped", "from stk_a", "Open the port.")
	checkText(t, "a check", page)
}

package console_test

import (
	"fmt"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/web/console"
)

// Bookmarks, and forms that are open during an upgrade, still reach their pages. The file lists all
// routes, so that tests/interop/browser can open each page without importing this package.
func TestReleasedAddresses(t *testing.T) {
	released, err := os.ReadFile("testdata/released-routes.txt")
	if err != nil {
		t.Fatal(err)
	}

	c, err := console.New(console.Options{API: of(nil), Seal: seal{"k"}})
	if err != nil {
		t.Fatal(err)
	}

	fill := strings.NewReplacer("{$}", "", "{", "", "}", "")
	for route := range strings.Lines(string(released)) {
		method, path, _ := strings.Cut(strings.TrimSpace(route), " ")
		got := c.Pattern(httptest.NewRequest(method, "/console"+fill.Replace(path), nil))
		if want := method + " /console" + path; got != want {
			t.Errorf("got the route %q, want %q", got, want)
		}
	}

	listed := strings.Split(string(released), "\n")
	for _, route := range console.Routes() {
		if !slices.Contains(listed, route) {
			t.Errorf("testdata/released-routes.txt must list %q", route)
		}
	}
}

// The menu begins with the federation, and each entry has the name of its page.
func TestMenu(t *testing.T) {
	api := hostile()
	api.fixed["GET /v1/memory/documents"] = `{"memories":[],"next_cursor":null}`
	b, base := signedIn(t, api)
	menu, _, _ := strings.Cut(b.page(base+"/runs"), "</nav>")

	var names []string
	for _, entry := range regexp.MustCompile(`<li><a href="/console([^"]+)"[^>]*>([^<]+)`).FindAllStringSubmatch(menu, -1) {
		names = append(names, entry[2])
		if entry[1] != "/keys" { // a section of the tenant's page
			contains(t, b.page(base+entry[1]), "<h1>"+entry[2], `aria-current="page">`+entry[2])
		}
	}

	if want := []string{"Overview", "Cluster", "Map", "Peers"}; !slices.Equal(names[:len(want)], want) {
		t.Errorf("got the menu %q, want it to begin with %q", names, want)
	}
}

// section returns the section of a page that has an ID, in the form that contains takes.
func section(page, id string) string {
	_, rest, _ := strings.Cut(page, `id="`+id+`"`)
	content, _, _ := strings.Cut(rest, "</section>")
	return "<main" + content
}

// A peer's page shows every node, the agreement, and the grants of both directions, also without offers.
func TestPartner_NodesAgreementAndGrants(t *testing.T) {
	const grant = `{"tenant_id":"tnt_caller","local_tenant_id":"tnt_host","scopes":["runs:create","runs:read","memory:write"]}`
	api := of(map[string]string{
		"GET /v1/federation/offers":         `{"offers":[],"next_cursor":null}`,
		"GET /v1/federation/peerings/prg_1": `{"peering":{"peering_id":"prg_1","organization":"globex","exports":[` + grant + `]}}`,
		"GET /v1/federation/peers": peers(
			peer("stk_1", "globex", `,"reachable":false,"reason":"No route to host."`),
			peer("stk_2", "globex", `,"capabilities":{"models":{"tiers":["fast"]},"grants":[`+grant+`],
				"exhausted_budgets":[{"tenant_id":"tnt_caller"}]}`),
			peer("stk_3", "globex", `,"agreement":{"contract":"1.1"}`)),
	})
	b, base := signedIn(t, api)

	page := b.page(base + "/partners/globex")
	contains(t, section(page, "nodes"), "stk_1", "No route to host.", "stk_2", "stk_3")
	contains(t, section(page, "negotiation"), "contract 1.2", "all 1", "runs_forward", "different agreement applies to stk_3")
	contains(t, section(page, "bought"), "acme/tnt_caller", "globex/tnt_host", "all agents", "used up until", "fast", "agt_x")
	contains(t, section(page, "sold"), "globex/tnt_caller", "acme/tnt_host", "all agents", "memory:write")

	for grants, want := range map[string][]string{
		`null`:                        {"hasn’t reported its grants"},
		`[]`:                          {"has granted us nothing", "no grant"},
		`[{"scopes":["peers:read"]}]`: {"no agents", "no grant"},
	} {
		api.fixed["GET /v1/federation/peers"] = peers(peer("stk_1", "globex", `,"verdict":{"code":"no_grant"},"capabilities":{"grants":`+grants+`}`))
		contains(t, b.page(base+"/partners/globex"), want...)
	}
}

// The overview shows hours until there are runs of an earlier day, unless the reader chooses a period.
func TestOverview_Period(t *testing.T) {
	api := of(nil)
	b, base := signedIn(t, api)

	for _, c := range []struct{ series, query, want string }{
		{`{},{}`, "", "today"},
		{`{},{"completed":1}`, "", "today"},
		{`{},{"completed":1}`, "&days=7", "7 days"},
		{`{"failed":1},{}`, "", "7 days"},
		{`{"cost_usd":1},{"completed":1}`, "", "7 days"},
		{`{"failed":1},{}`, "&days=1", "today"},
		{`{},{}`, "&days=7", "7 days"},
	} {
		trends := `{"trends":{"series":[` + c.series + `]}}`
		api.fixed["GET /v1/run-trends"] = trends
		api.fixed["GET /v1/cluster-activity"] = `{"activity":` + trends + `}`

		for _, scope := range []string{"tenant", "cluster"} {
			contains(t, b.page(base+"/?of="+scope+c.query), `aria-current="true">`+c.want)
		}
	}
}

// The cluster's cost omits purchases, and its tile, chart and table say so.
func TestOverview_CostLabel(t *testing.T) {
	const trends = `{"trends":{"window":"day","total":{"cost_usd":1},"series":[{"cost_usd":1},{}]}}`
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/run-trends":       trends,
		"GET /v1/cluster-activity": `{"activity":` + trends + `}`,
	}))

	for scope, label := range map[string]string{"tenant": ">Cost", "cluster": ">Model cost"} {
		contains(t, b.page(base+"/?of="+scope), label+": ", label+"</strong>", label+"</th>")
	}
}

// Only the next step of the checklist is a button.
func TestOverview_NextStep(t *testing.T) {
	api := of(map[string]string{"GET /v1/federation/peers": peers(), "GET /v1/federation/offers": `{"offers":[],"next_cursor":null}`})
	b, base := signedIn(t, api)
	button := regexp.MustCompile(`class="button main"[^>]*>([^<]+)`)

	for done, want := range []string{"Connect a model", "New agent", "Invite a peer"} {
		api.fixed["GET /v1/cluster-activity"] = fmt.Sprintf(`{"activity":{"has_backends":%t,"has_agents":%t}}`, done > 0, done > 1)

		got := button.FindAllStringSubmatch(section(b.page(base+"/"), "first-steps"), -1)
		if len(got) != 1 || got[0][1] != want {
			t.Errorf("after %d steps: got the buttons %q, want only %q", done, got, want)
		}
	}
}

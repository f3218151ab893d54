package browser_test

import (
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// notPages are the console's addresses that show no page of their own.
var notPages = []string{
	"/sign-in/with/{issuer}", "/signed-in", "/connections/callback", // steps of a login
	"/runs/{run_id}/live",                                                     // a stream
	"/files/{file_id}", "/usage.csv", "/peerings/{peering_id}/statements.csv", // downloads
}

// operatorPages are the beginnings of the addresses that need a platform administrator.
var operatorPages = []string{
	"/backends", "/backups", "/cluster", "/customers", "/issuers", "/offers", "/pair", "/partners", "/peerings", "/tenants",
}

// TestConsole_EveryPage opens each page that the console serves, with data. The page must have a
// heading, fit the screen, and cause no error in the browser. A new page with a wildcard in its address
// needs an example. If the page refreshes itself, that must disturb no control. Each of its forms must be sent
// once by a double click, and keep its input when it is refused; the short form tries those of five pages.
func TestConsole_EveryPage(t *testing.T) {
	d, tenant, waits := desk(t)
	tenant.Root = d.Admin(t)
	examples := pageExamples(t, tenant, waits)

	member := signedIn(t, tenant)
	operator := signedIn(t, &harness.Tenant{Client: tenant.Root})

	// eachPage calls check with each page's address, and a reader who may open the page.
	eachPage := func(t *testing.T, check func(reader *console, path string)) {
		for _, pattern := range readableAddresses(t) {
			if slices.Contains(notPages, pattern) || pattern == "/sign-in" { // signedIn has opened that one
				continue
			}

			path := examples.Replace(pattern)
			if strings.Contains(path, "{") {
				t.Errorf("the page %s needs an example in pageExamples", pattern)
				continue
			}

			reader := member
			if slices.ContainsFunc(operatorPages, func(prefix string) bool { return strings.HasPrefix(pattern, prefix) }) {
				reader = operator
			}
			check(reader, path)
		}
	}

	member.hurry()
	operator.hurry()
	tenant.Create(t, "/wait 10m", members(t, `{"conversation":{"id":"order-4711"}}`)) // so that its page refreshes

	var live []string
	eachPage(t, func(reader *console, path string) {
		reader.wantPage(path)
		if reader.checkRefresh(path, func() { tenant.Complete(t, "/say News.", nil) }) {
			live = append(live, path)
		}
	})
	t.Logf("%d pages refresh themselves: %q", len(live), live)
	if !slices.Contains(live, "/calls") {
		t.Errorf("got the live pages %q, want /calls among them", live)
	}
	member.check(member.base)
	operator.check(operator.base)

	tried := make(map[string]bool)
	sample := []string{"/calls", "/runs/new", "/tenants", "/usage", "/webhooks/whk_shop"}
	eachPage(t, func(reader *console, path string) {
		if form.Long() || slices.Contains(sample, path) {
			reader.checkForms(path, tried)
		}
	})

	t.Logf("%d forms", len(tried))
	if want := form.Pick(len(sample), 60); len(tried) < want {
		t.Errorf("got %d forms, want at least %d", len(tried), want)
	}
}

// readableAddresses returns the patterns of the console's GET routes. A test of the console keeps
// their list complete.
func readableAddresses(t *testing.T) []string {
	routes, err := os.ReadFile("../../../web/console/testdata/released-routes.txt")
	if err != nil {
		t.Fatal(err)
	}

	var patterns []string
	for route := range strings.Lines(string(routes)) {
		if pattern, isGet := strings.CutPrefix(route, "GET "); isGet {
			patterns = append(patterns, strings.TrimSpace(pattern))
		}
	}
	if len(patterns) == 0 {
		t.Fatal("got no GET route of the console, want its pages")
	}
	return patterns
}

// wantPage opens a page of the console, and checks that it shows something.
func (c *console) wantPage(path string) {
	c.t.Helper()
	known := len(c.reported())
	c.goTo(c.base + "/console" + path)

	if heading := eval[string](c.tab, `document.querySelector("main h1")?.innerText ?? ""`); heading == "" {
		c.t.Errorf("%s: got no heading, want one", path)
	}
	if eval[bool](c.tab, `document.querySelector("form[action='/console/sign-in']") !== null`) {
		c.t.Errorf("%s: got the form to sign in, want the page", path)
	}
	c.inspect("page"+url.PathEscape(path), looks[0], false)

	if errors := c.reported()[known:]; len(errors) > 0 {
		c.t.Errorf("%s: got the errors %q, want none", path, errors)
	}
}

// pageExamples adds what desk lacks, and returns the replacements for the wildcards of all addresses.
func pageExamples(t *testing.T, tenant *harness.Tenant, runID string) *strings.Replacer {
	root := tenant.Root
	backend := vendors.Start(t, "openai")
	root.Want(t, 201, "PUT", "/v1/admin/backends/hosted",
		harness.JSON(`{"backend":{"kind":"openai","url":%q,"key":%q}}`, backend.URL, backend.Key))
	root.Want(t, 201, "PUT", "/v1/admin/backup-targets/nightly", harness.JSON(`{"backup_target":{"directory":%q}}`, t.TempDir()))
	root.Want(t, 201, "PUT", "/v1/admin/issuers/work", harness.JSON(`{"issuer":{"url":%q,"audiences":["agentos"],
		"rules":[{"name":"staff","claims":{"groups":["staff"]},"tenant_id":%q,"roles":["tenant_user"]}]}}`,
		issuer.Start(t).URL, tenant.ID))

	mailbox := mcpserver.Protect(t, mcpserver.Start(t, mcpserver.Latest))
	tenant.Want(t, 201, "PUT", "/v1/tools/tool.mail",
		harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,"oauth":{"grant":"personal"}}}}`, mailbox.URL))

	seller := *tenant
	seller.Agent = "agt_sold"
	seller.Want(t, 201, "PUT", "/v1/agents/agt_sold", `{"agent":{"name":"Sold","model_ref":"tier:fast"}}`)
	customer := seller.Customer(t, "tnt_customer")
	offer := root.Want(t, 201, "POST", "/v1/federation/offers",
		harness.JSON(`{"offer":{"tenant_id":%q,"agent_id":%q,"organization":"globex","partner_tenant_id":"tnt_buyer",
			"terms":{"per_run_usd":0.02}}}`, seller.ID, seller.Agent))

	source := tenant.Want(t, 200, "GET", "/v1/runs?status=completed&agent_id="+tenant.Agent, nil).Str("runs.0.run_id")
	replay := tenant.Want(t, 201, "POST", "/v1/runs/"+source+":replay", nil).Str("run.run_id")
	tenant.Journal(t, replay)

	return strings.NewReplacer(
		"{$}", "",
		"/agents/{id}", "/agents/"+tenant.Agent,
		"/backends/{name}", "/backends/hosted",
		"/backups/{id}", "/backups/nightly",
		"/budgets/{id}", "/budgets/user-month",
		"/catalog/{organization}/{agent_id}", "/catalog/globex/agt_globex_translator_v1",
		"/customers/{tenant_id}", "/customers/"+customer.ID,
		"/issuers/{id}", "/issuers/work",
		"/models/{id}", "/models/builtin%2Fecho-1",
		"/peers/compare", "/peers/compare?first=acme&second=globex",
		"/policies/{id}", "/policies/pol_default",
		"/routes/{id}", "/routes/rte_globex_summarizer",
		"/runs/{run_id}/comparison", "/runs/"+replay+"/comparison",
		"/schedules/{id}", "/schedules/sch_morning",
		"/tools/{id}", "/tools/tool.kv.put",
		"/webhooks/{id}", "/webhooks/whk_shop",
		"{conversation_id}", "order-4711",
		"{offer_id}", offer.Str("offer.offer_id"),
		"{organization}", "globex",
		"{peering_id}", offer.Str("offer.peering_id"),
		"{run_id}", runID,
		"{sequence}", "1",
		"{stack_id}", "stk_globex_node_01",
		"{tenant_id}", tenant.ID,
		"{tool_id}", "tool.mail",
	)
}

package browser_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// federation is an insurer, acme, with three peers that it trades runs with.
type federation struct {
	acme     company
	clusters []*harness.Cluster
	flows    []flow
}

// flow is the daily work that a company gives to an agent of its own or of a peer.
type flow struct {
	from, to       company
	agentID, title string
	priceUSD       float64
	runs           int
	answer         string
}

func (f *federation) add(t *testing.T, name, tenantID, region string, nodes int) company {
	t.Helper()
	cluster := harness.NewOrganization(t, suite.Binary(t), &starter, name)
	for i := range nodes {
		cluster.AddNode(t, fmt.Sprintf("stk_%s_%d", name, i+1), "--region="+region, "--workers=64")
	}

	cluster.AwaitVoters(t, nodes)
	f.clusters = append(f.clusters, cluster)
	return companyOf(t, cluster, tenantID, "usr_admin")
}

func newFederation(t *testing.T) *federation {
	t.Helper()
	harness.Needs(t, "chromium")

	f := new(federation)
	f.acme = f.add(t, "acme", "tnt_claims", "eu-central", 3)
	globex := f.add(t, "globex", "tnt_repairs", "eu-west", 3)
	initech := f.add(t, "initech", "tnt_parts", "us-east", 1)
	hooli := f.add(t, "hooli", "tnt_language", "ap-south", 1)

	for _, peer := range []company{globex, initech, hooli} {
		invited := f.acme.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"ttl_seconds":600}`))
		peer.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"token":%q}`, invited.Str("token")))
	}

	f.flows = []flow{
		{f.acme, f.acme, "agt_triage", "Claim triage", 0, 18, "The claim is complete, and needs an estimate."},
		{f.acme, globex, "agt_estimate", "Repair estimate", 0.25, 34, "The left door costs $640 to repair."},
		{f.acme, initech, "agt_stock", "Parts in stock", 0.02, 16, "The part can arrive in two days."},
		{f.acme, hooli, "agt_translate", "Translator", 0.05, 9, "The car was parked when it was hit."},
		{globex, f.acme, "agt_coverage", "Coverage check", 0.5, 21, "The policy covers this repair."},
		{initech, f.acme, "agt_invoice", "Invoice review", 0.4, 6, "The invoice matches the order."},
	}
	for _, w := range f.flows {
		w.to.agent(t, w.agentID, fmt.Sprintf(`"name":%q`, w.title))
		if w.from == w.to {
			continue
		}

		w.to.offer(t, w.agentID, w.from, fmt.Sprintf(`{"per_run_usd":%v}`, w.priceUSD))
		w.from.await(t, "/v1/federation/catalog", w.title)
		w.from.Want(t, 200, "POST", "/v1/federation/catalog/"+w.to.name+"/"+w.agentID+":use", `{"use":{}}`)
	}
	return f
}

// work completes the runs of every flow.
func (f *federation) work(t *testing.T) {
	t.Helper()
	for _, w := range f.flows {
		var runIDs []string
		for i := range w.runs {
			runIDs = append(runIDs, w.from.Ask(t, w.agentID, fmt.Sprintf("/wait %dms\n/say %s", 200+15*i, w.answer)))
		}

		for _, runID := range runIDs {
			w.from.Journal(t, runID)
		}
	}
}

// TestConsole_Federation reviews the pages of a federation at work. Its map is the README's picture.
func TestConsole_Federation(t *testing.T) {
	f := newFederation(t)
	f.work(t)
	f.review(t)
}

func (f *federation) review(t *testing.T) {
	owner := *f.acme.Tenant
	owner.Client = f.acme.Root
	owner.Client = owner.Issue(t, "usr_ann", []string{"platform_admin"}, nil)

	c := signedIn(t, &owner)
	c.follow("Hide")
	c.checkMenuFits()

	c.reloadUntil("partners/globex", "stk_globex_3")
	c.reloadUntil("partners/globex", "Repair estimate") // the page shows the agent's ID if the peer is slow
	c.has("#negotiation", "contract 1.2", "all ")
	c.has("#bought", "agt_estimate", "Repair estimate", "$0.25 per run")
	c.has("#sold", "globex/tnt_repairs", "Coverage check", "$0.50 per run")

	c.open("peers")
	c.has("#map", "34 runs sent", "21 runs received", "stk_acme_3", "stk_hooli_1")

	c.visit([]view{
		{"peers", "/console/peers", true},
		{"partner", "/console/partners/globex", true},
		{"cluster", "/console/cluster", true},
		{"overview", "/console/?of=tenant", true},
		{"cluster-overview", "/console/", false},
		{"usage", "/console/usage", true},
		{"partners", "/console/partners", false},
		{"node", "/console/peers/globex/stk_globex_2", false},
		{"explain", "/console/peers/explain?agent=agt_estimate", false},
	})

	c.open("partners/globex")
	c.click(`.head button[value="check"]`)
	c.shows("The check")
}

// checkMenuFits checks that the menu shows the overview, five groups and only the current group's tabs
// at every size, and that the groups take one row.
func (c *console) checkMenuFits() {
	c.t.Helper()
	c.open("partners")

	for _, size := range [][2]int64{{1920, 1080}, {1366, 625}, {900, 700}, {390, 800}, {1366, 768}} {
		c.look(size[0], size[1], "light")
		got := eval[string](c.tab, `Object.values(Object.groupBy(
			[...document.querySelectorAll(".top nav a")].filter(a => a.checkVisibility()),
			a => Math.round(a.getBoundingClientRect().top))).map(row => row.map(a => a.textContent).join(" ")).join(" / ")`)
		if want := "Overview Federation Activity Build Trade Manage / Cluster Map Peers Routes"; got != want {
			c.t.Errorf("at %v: got the menu %q, want %q", size, got, want)
		}
	}
}

// goByMenu chooses a group of the menu, and then the tab of one of its pages.
func (c *console) goByMenu(group, path string) {
	c.t.Helper()
	tabs := ".top ul[aria-label=" + group + "]"
	c.click(".top a:has(+ ul[aria-label=" + group + "])")
	c.await(`document.readyState === "complete" && document.querySelector("` + tabs + `")?.checkVisibility() === true`)
	c.click(tabs + ` a[href="/console/` + path + `"]`)
}

package browser_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestConsole_Partners works with two other companies in the console: it accepts and removes
// offers, approves their calls, and suspends a peering. The steps build on each other.
//
// Requirements: O7, T2.
func TestConsole_Partners(t *testing.T) {
	p := newPartners(t)
	c := signedIn(t, p.acme.Tenant)
	for _, step := range []func(*testing.T, *console){
		p.useOffer, p.namesakes, p.approvals, p.waitingChild, p.usage, p.looks, p.hostileOffer, p.otherTenant, p.operate,
		p.compareSellers, p.outage, p.routeOptions, p.failover,
	} {
		step(t, c)
	}
	t.Run("ambiguous name", p.ambiguousName)
}

// open opens a page of the console.
func (c *console) open(path string) { c.goTo(c.base + "/console/" + path) }

// text returns the text of the first element that matches.
func (b *tab) text(selector string) string {
	b.t.Helper()
	b.await(fmt.Sprintf(`document.querySelector(%q) !== null`, selector))
	return eval[string](b, fmt.Sprintf(`document.querySelector(%q).innerText`, selector))
}

// has fails the test unless an element has all the texts.
func (b *tab) has(selector string, texts ...string) {
	b.t.Helper()
	got := b.text(selector)
	for _, want := range texts {
		if !strings.Contains(got, want) {
			b.t.Errorf("%s lacks %q:\n%s", selector, want, got)
		}
	}
}

// lacks fails the test if an element has any of the texts.
func (b *tab) lacks(selector string, texts ...string) {
	b.t.Helper()
	got := b.text(selector)
	for _, unwanted := range texts {
		if strings.Contains(got, unwanted) {
			b.t.Errorf("%s has %q:\n%s", selector, unwanted, got)
		}
	}
}

// refused lets pages answer with this status from now on, without that counting as an error.
func (b *tab) refused(status string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expected = append(b.expected, "answers "+status, "status of "+status)
}

// confirm clicks a button that asks first, and agrees.
func (b *tab) confirm(selector string) {
	b.t.Helper()
	b.text(selector)
	eval[bool](b, `(window.confirm = () => true)()`)
	b.click(selector)
}

// switchTo signs out, and in with another key.
func (c *console) switchTo(key string) {
	c.t.Helper()
	c.click("form.who button")
	c.signIn(key)
}

// useOffer accepts an offer whose price rises while its page is open.
func (p *partners) useOffer(t *testing.T, c *console) {
	c.goByMenu("Trade", "catalog")
	c.has(".offers", "Repair estimate", "parts and labour", "$0.125 per run", "initech/agt_stock", "free")
	c.click(`a[href="/console/catalog/globex/agt_estimate"]`)
	c.shows(`"damage"`)
	c.has("#terms", "$0.125 per run + $15.00 per million output tokens, at most $0.50 per run", "results only")

	p.globex.offer(t, "agt_estimate", p.acme, `{"per_run_usd":0.25,"per_million_output_usd":15,"cap_usd":0.5}`)
	p.acme.await(t, "/v1/federation/catalog/globex/agt_estimate", `"per_run_usd":0.25`)
	c.refused("409")
	c.fill("#use input[name=as_tool]", "tool.estimate")
	c.click("#use button")
	c.shows("The request failed")
	c.has("#terms", "$0.25 per run")
	if routes := p.acme.Want(t, 200, "GET", "/v1/federation/routes", nil); routes.At("routes.0") != nil {
		t.Fatalf("a price was accepted that nobody has seen: %s", routes.Body)
	}

	c.click("#use button")
	c.shows("Your agents can call this agent with the tool tool.estimate")
	c.has("h1", "in use")
	c.click(`.head a[href^="/console/routes/"]`)
	c.has("#route", "agent agt_estimate", "globex", "$0.25 per run", "is redacted with pol_default")
	c.click("button[value=save]") // the editor keeps what was accepted
	c.shows("Saved.")
	c.has("#route", "$0.25 per run")

	run := p.acme.Ask(t, "agt_estimate", `{"damage":"A dent in the left door."}`)
	p.acme.Journal(t, run)
	c.open("runs/" + run)
	c.has("#facts", "$0.25", "charged by globex")
	c.has("#timeline", "details withheld", "$0.25 per run")
}

// namesakes opens nodes that have the same name as the console's own.
func (p *partners) namesakes(t *testing.T, c *console) {
	c.open("peers")
	c.click(`#peers a[href="/console/peers/globex/` + nodeName + `"]`)
	c.has(".crumb", "globex")
	c.has("main", "agt_estimate")
	c.click(".head a.button")
	c.fill("select[name=second]", "initech/"+nodeName)
	c.click("form.choose button")
	c.has("table.sides", "globex/"+nodeName, "initech/"+nodeName, "agt_stock")
	c.open("peers/initech")
	c.has(".crumb", "initech")
	c.open("peers/" + nodeName)
	c.has("main .notice", "node of acme", "globex/"+nodeName, "initech/"+nodeName)
	c.open("peers/explain?agent=agt_estimate")
	c.has(".verdict", "globex/"+nodeName, "redacted with pol_default")
}

const needsApproval = `"tooling":{"require_approval":["tool.echo"]},"run_options":{"max_wait_ms":600000}`

// approvals tells the calls of two companies apart.
func (p *partners) approvals(t *testing.T, c *console) {
	ask := func(by company, user string) (card string) {
		by.await(t, "/v1/federation/catalog", "Refunds")
		by.Want(t, 200, "POST", "/v1/federation/catalog/acme/agt_refund:use", harness.JSON(`{"use":{}}`))
		run := by.Ask(t, "agt_refund", `/call tool.echo {"refund":30}`, needsApproval, `"context":{"user_id":"`+user+`"}`)
		p.acme.await(t, "/v1/calls", run)
		return "#" + p.acme.Want(t, 200, "GET", "/v1/calls?run_id="+run, nil).Str("calls.0.tool_call_id")
	}
	globex, initech := ask(p.globex, "workshop-7"), ask(p.initech, "depot-2")
	c.open("calls")
	c.has(globex+" .requester", "globex", "usr_bob@", "workshop-7")
	c.has(initech+" .requester", "initech", "usr_ida@", "depot-2")
	c.click(globex + " button[value=approve]")
	c.shows("approved by usr_ann")
	c.awaitCount("#calls .is-waiting", 1)
}

// waitingChild approves the call of a child on the page of its parent.
func (p *partners) waitingChild(t *testing.T, c *console) {
	p.acme.Want(t, 201, "PUT", "/v1/tools/tool.refund", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":"agt_refund"}}}`))
	p.acme.agent(t, "agt_desk", `"name":"Desk","tool_ids":["tool.refund","tool.echo"]`)
	parent := p.acme.Ask(t, "agt_desk", `/call tool.refund {"text":"/call tool.echo {\"refund\":45}"}`, needsApproval)
	p.acme.await(t, "/v1/runs/"+parent, `"needs":"approval"`)
	c.open("runs/" + parent)
	c.has("#head .badge", "waiting")
	c.has("#children .badge", "waiting")
	c.has("#waits", "tool.echo", "45", "agt_refund", "acme", "usr_ann")
	c.click("#waits button[value=approve]")
	c.shows("approved by usr_ann")
	c.await(`document.querySelector("#head .badge")?.dataset.status === "completed"`)
}

// usage shows this month's usage by organisation.
func (p *partners) usage(t *testing.T, c *console) {
	c.open("usage")
	c.click(`.tabs a[href*="month="]`)
	c.await(`location.search.startsWith("?month=")`)
	c.has("#organizations", "Runs of globex, executed on this cluster", "Our runs, bought from globex", "$0.25")
	eval[bool](c.tab, `fetch(document.querySelector("a[download]").href).then(a => a.text()).then(csv => window.csv = csv) !== null`)
	c.await(`window.csv !== undefined`)
	if csv := eval[string](c.tab, `window.csv`); !strings.Contains(csv, "organization") || !strings.Contains(csv, "peer/globex") {
		t.Errorf("the CSV is\n%s", csv)
	}
}

func (p *partners) looks(t *testing.T, c *console) {
	c.open("")
	c.follow("Hide")
	c.visit([]view{
		{"partners-overview", "/console/", false},
		{"tenant-partner", "/console/partners/globex", false},
		{"partner-runs", "/console/runs", false},
		{"catalog", "/console/catalog", true},
		{"catalog-entry", "/console/catalog/globex/agt_estimate", true},
		{"routes", "/console/routes", false},
		{"route", "/console/routes/" + p.acme.Want(t, 200, "GET", "/v1/federation/routes", nil).Str("routes.0.route_id"), false},
		{"partner-calls", "/console/calls", false},
		{"partner-usage", "/console/usage", false},
	})
}

// hostileOffer shows a partner's markup, long words and direction overrides as text within the page.
func (p *partners) hostileOffer(t *testing.T, c *console) {
	agentID, long := "agt_"+strings.Repeat("w", 100), strings.Repeat("W", 900)
	p.initech.agent(t, agentID, fmt.Sprintf(`"name":"%s","description":"%s",
		"input_schema":{"type":"object","description":"%[2]s"}`, markup+long[:30], markup+long))
	p.initech.offer(t, agentID, p.acme, `{}`)
	p.acme.await(t, "/v1/federation/catalog", "onerror")
	route := p.acme.Want(t, 200, "POST", "/v1/federation/catalog/initech/"+agentID+":use", harness.JSON(`{"use":{}}`))
	pages := []view{
		{"hostile-catalog", "/console/catalog", false},
		{"hostile-partner", "/console/partners/initech", false},
		{"hostile-entry", "/console/catalog/initech/" + agentID, false},
		{"hostile-route", "/console/routes/" + route.Str("used.route.route_id") + "?editor=json", false},
	}
	for _, page := range pages {
		c.visit([]view{page})
		if !eval[bool](c.tab, `window.hacked === undefined && document.querySelector("main img, main script") === null`) {
			t.Errorf("%s takes a partner's text for markup", page.path)
		}
		if !eval[bool](c.tab, `(text => text.includes("<img src=x") && !text.includes("\u202e"))(document.body.textContent)`) {
			t.Errorf("%s doesn't show the text, or lets it change the direction", page.path)
		}
	}
}

// otherTenant finds nothing of the partners' business with another tenant, and a user changes nothing.
func (p *partners) otherTenant(t *testing.T, c *console) {
	c.refused("403")
	c.refused("404")
	c.switchTo(harness.NewTenant(t, p.acme.Root, nil).Key)
	for _, path := range []string{
		"", "catalog", "offers", "routes", "calls", "usage", "partners/globex", "peers/globex", "peerings", "peerings/globex",
	} {
		c.open(path)
		c.lacks("main", "agt_estimate", "agt_refund", "tnt_claims", "tnt_repairs", "depot-2")
	}
	c.has("h1", "Not allowed")
	c.open("catalog/globex/agt_estimate")
	c.has("h1", "Not found")

	c.switchTo(p.acme.Issue(t, "usr_uma", []string{"tenant_user"}, nil).Key)
	c.awaitCount(".top a:is([href$=offers], [href$=routes], [href$=peerings])", 0)
	c.open("catalog/initech/agt_stock")
	c.has("main", `"days"`, "agentos offers use initech/agt_stock")
	c.lacks("main", "Accept these terms")

	c.switchTo(p.acme.Key)
	c.open("offers")
	c.has("table", "agt_refund", "globex", "tnt_repairs", "$0.05 per run")
	c.lacks("table", "Remove")
	c.open("routes")
	c.click("a.row")
	c.confirm("button[value=delete]")
	c.shows("Nothing is deleted yet") // a tool calls the agent behind the route
	c.click("button[value=delete]")
	c.await(`location.pathname === "/console/routes" && document.querySelectorAll("a.row").length === 1`)
}

// operate reads the grants of a peering, suspends and resumes it, and removes an offer.
func (p *partners) operate(t *testing.T, c *console) {
	c.switchTo(p.acme.Root.Key)
	c.visit([]view{
		{"operator-partner", "/console/partners/globex", false},
		{"offers", "/console/offers", false},
		{"peerings", "/console/peerings", false},
		{"peering", "/console/peerings/globex", true},
	})
	c.has("#exports", "globex/tnt_repairs", "acme/tnt_claims", "agt_refund", "results only", "$500.00 per month", "$0.05 spent")
	c.has("#imports", "acme/tnt_claims", "globex/tnt_repairs", "agt_estimate")
	p.statements(t, c)
	c.confirm("button[value=suspend]")
	c.shows("No traffic passes")
	c.lacks(".head", "Check", "Suspend")
	if state := p.acme.Root.Want(t, 200, "GET", "/v1/federation/peerings/globex", nil).Str("peering.state"); state != "suspended" {
		t.Errorf("the peering is %s", state)
	}
	c.click("button[value=resume]")
	c.await(`document.querySelector("h1 .badge")?.dataset.status === "active"`)

	c.open("offers")
	c.confirm("button.bad")
	c.shows("The offer was removed.")
	if left := p.acme.Want(t, 200, "GET", "/v1/federation/offers", nil); left.At("offers.0") == nil || left.At("offers.1") != nil {
		t.Errorf("of two offers, there remain %s", left.Body)
	}
	c.check(c.base)
}

// ambiguousName asks which partner's node is meant, at a company whose own node has another name.
func (p *partners) ambiguousName(t *testing.T) {
	form.RequireLong(t)
	cluster := harness.NewOrganization(t, suite.Binary(t), &starter, "hooli")
	cluster.AddNode(t, "stk_hooli")
	hooli := company{&harness.Tenant{Client: cluster.Admin(t, 0)}, "hooli"}
	for _, other := range []company{p.globex, p.initech} {
		invited := hooli.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"ttl_seconds":600}`))
		other.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"token":%q}`, invited.Str("token")))
		hooli.await(t, "/v1/federation/peers/"+other.name, nodeName)
	}
	c := signedIn(t, hooli.Tenant)
	c.refused("409")
	c.open("peers/" + nodeName)
	c.has("main", "Which "+nodeName, "globex/"+nodeName, "initech/"+nodeName)
	c.review("namesakes", false)
}

package browser_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const outageRoute = "rte_globex_agt_claims"

// outage has one of a route's two sellers fail its runs. Each page that shows the route or the seller must
// show that without scrolling.
func (p *partners) outage(t *testing.T, c *console) {
	for _, seller := range []company{p.globex, p.initech} {
		seller.agent(t, "agt_claims", `"name":"Claims"`)
		seller.offer(t, "agt_claims", p.acme, `{"per_run_usd":0.02}`)
	}
	p.acme.await(t, "/v1/federation/peers/globex", "agt_claims")
	p.acme.await(t, "/v1/federation/peers/initech", "agt_claims")

	// The failing seller is the route's last target.
	route := func(initech, globex int) {
		a := p.acme.Do(t, "PUT", "/v1/federation/routes/"+outageRoute, harness.JSON(`{"route":{
			"match":{"agent_id":"agt_claims"},"redact":"pol_default","targets":[
			{"organization":"initech","weight":%d,"terms":{"per_run_usd":0.02}},
			{"organization":"globex","weight":%d,"terms":{"per_run_usd":0.02}}]}}`, initech, globex))
		if a.Status/100 != 2 {
			t.Fatalf("putting the route: %d %s", a.Status, a.Body)
		}
	}
	run := func(text, status string) {
		for range 3 {
			p.acme.await(t, "/v1/runs/"+p.acme.Ask(t, "agt_claims", text), fmt.Sprintf(`"status":%q`, status))
		}
	}

	route(1, 0)
	run("hello", "completed")

	// With a second target, acme would avoid globex as soon as it has seen the mark on the offer.
	p.acme.Want(t, 200, "PUT", "/v1/federation/routes/"+outageRoute, `{"route":{"match":{"agent_id":"agt_claims"},
		"redact":"pol_default","targets":[{"organization":"globex","terms":{"per_run_usd":0.02}}]}}`)
	p.globex.Want(t, 200, "PUT", "/v1/agents/agt_claims", harness.JSON(`{"agent":{"name":"Claims","model_ref":"gone/model"}}`))
	run("hello", "failed")
	route(0, 1)

	const failingRow = `#targets tr[data-target="globex"]:has([data-status="failing"])`
	c.switchTo(p.acme.Key)
	for _, page := range []struct{ name, path, selector string }{
		{"outage-route", "routes/" + outageRoute, failingRow},
		{"outage-routes", "routes", failingRow},
		{"outage-peer", "partners/globex", failingRow},
		{"outage-node", "peers/globex/" + nodeName, failingRow},
		{"outage-peers", "partners", `#partners [data-status="failing"]`},
		{"outage-map", "peers", `.map .has-fault:has(a[href$="/globex"])`},
		{"outage-overview", "", `#partners [data-status="failing"]`},
	} {
		c.open(page.path)
		c.showsWithoutScrolling(page.name, page.selector)
		if form.Long() || page.name == "outage-peer" || page.name == "outage-node" {
			c.review(page.name, false)
		}
	}

	c.open("routes/" + outageRoute)
	c.review("outage-route", false)
	c.has(failingRow, "50 %", "3")
	c.has(`#targets tr[data-target="initech"]`, "healthy", "50 %", "$0.06")
	c.open("partners/initech")
	c.lacks("#targets", "failing")
	c.showsWithoutScrolling("healthy-peer", "#verdict.is-good")
}

// showsWithoutScrolling fails the test unless an element is fully visible, on a screen and on a phone.
func (b *tab) showsWithoutScrolling(page, selector string) {
	b.t.Helper()
	for _, look := range looks {
		b.look(look.width, look.height, look.colours)

		// A page may have the element twice, once for each width.
		bottom := eval[float64](b, fmt.Sprintf(`(scrollTo(0, 0), [...document.querySelectorAll(%q)]
			.map(e => e.getBoundingClientRect()).find(box => box.height > 0)?.bottom ?? -1)`, selector))
		if bottom < 0 || bottom > float64(look.height) {
			b.t.Errorf("%s%s: %s ends at %v pixels, want it within %d", page, look.suffix, selector, bottom, look.height)
		}
	}
	b.look(looks[0].width, looks[0].height, looks[0].colours)
}

// routeOptions checks the presets of a new route, that an edit keeps the options, and that the form can
// turn each of them off.
func (p *partners) routeOptions(t *testing.T, c *console) {
	expect := func(want string) {
		t.Helper()
		c.click(`button[value="save"]`)
		c.shows("Saved.")

		stored := p.acme.Want(t, 200, "GET", "/v1/federation/routes/rte_form", nil)
		got := fmt.Sprintf("%v %v %v", stored.At("route.on_failure"), stored.At("route.sticky"), stored.At("route.slow_after_ms"))
		if got != want {
			t.Errorf("got the options %q, want %q", got, want)
		}
		c.open("routes/rte_form")
	}
	set := func(name, value string) {
		eval[string](c.tab, fmt.Sprintf(`document.querySelector('[name=%q]').value = %q`, name, value))
	}

	c.open("routes/new")
	set("id", "rte_form")
	set("match.agent_id", "agt_form")
	set("targets.0.organization", "globex")
	set("slow_after_ms", "2")
	expect("avoid session 2000")

	c.has("#route", "new runs prefer the other targets", "after 2s")
	c.review("route-options", false)
	set("max_hold_ms", "5")
	expect("avoid session 2000")

	set("slow_after_ms", "")
	expect("avoid session 0")

	set("on_failure", "none")
	set("sticky", "principal")
	expect("none principal 0")

	definition := func() string {
		stored := p.acme.Want(t, 200, "GET", "/v1/federation/routes/rte_form", nil)
		return strings.Replace(fmt.Sprint(stored.At("route")), stored.Str("route.updated_at"), "", 1)
	}

	set("new_target.name", "initech")
	set("new_target.weight", "0")
	expect("none principal 0")
	c.has("#route", "Fallback")
	c.review("route-fallback", false)

	saved := definition()
	const fallback = "map[max_data_classification:internal organization:initech weight:0]"
	if !strings.Contains(saved, fallback) || !strings.Contains(saved, "no_client_tools:true") {
		t.Errorf("got %s, want %s and no client tools", saved, fallback)
	}

	expect("none principal 0")
	if got := definition(); got != saved {
		t.Errorf("an untouched form: got %s, want %s", got, saved)
	}

	p.acme.Want(t, 204, "DELETE", "/v1/federation/routes/rte_form", nil)
}

package browser_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// The overview has the tenant's own figures, and shows each role only what it may read.
//
// Requirements: O7, T2.
func TestConsole_Overview(t *testing.T) {
	d, tenant, waits := desk(t)
	c := signedIn(t, tenant)
	c.has("#failed strong", "2")
	c.has("#waiting strong", "1")
	c.has("#partners", "1 of 1", "globex")
	c.has("#spend", "of 200,000")
	c.lacks("#cluster", "members")
	c.click("#failed")
	c.awaitCount(".runs tbody tr", 2)

	c.open("runs/" + waits)
	c.awaitCount("#timeline .is-tool .bar", 3)
	c.awaitCount("#children .bar rect[data-to]", 1)
	c.await(`parseFloat(document.querySelector("#timeline .bar rect:not([data-to])").getAttribute("width")) > 50`)
	c.click("#children a")
	c.awaitCount("#timeline .is-hop .bar", 1)

	other := harness.NewTenant(t, d.Admin(t), nil)
	const runs = "ended failed latency running waiting "
	for _, reader := range []struct{ name, key, panels string }{
		{"user", d.Key(t, "tnt_demo", "tenant_user"), runs + "cluster partners"},
		{"reader of runs", other.Issue(t, "usr_a", []string{"tenant_user"}, []string{"runs:read"}).Key, runs + "cluster"},
		{"accountant", other.Issue(t, "usr_b", []string{"tenant_admin"}, []string{"tenants:admin"}).Key, "spend cluster"},
		{"administrator", other.Key, "first-steps ended failed latency revenue running waiting spend cluster partners"},
	} {
		c.switchTo(reader.key)
		c.lacks("#overview", "Not available", "members")
		got := eval[string](c.tab, `[...document.querySelectorAll("#overview .card[id]")].map(e => e.id).join(" ")`)
		if got != reader.panels {
			t.Errorf("the %s sees %q, want %q", reader.name, got, reader.panels)
		}
	}
	c.lacks("#overview", "agt_support")
	c.has("#ended", "0 completed")
	c.switchTo(d.Admin(t).Key)
	c.has("#failed strong", "2")
	c.lacks("#overview", "Support", "agt_support")
	c.has("#cluster", "1 of 1", "healthy")
	c.check(c.base)
}

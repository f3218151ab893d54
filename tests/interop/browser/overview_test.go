package browser_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// The overview has the tenant's own figures, and shows each role only what it may read.
//
// Requirements: O7, T2.
func TestConsole_Overview(t *testing.T) {
	d, tenant, waits := desk(t)
	c := signedIn(t, tenant)
	c.reloadUntil("", "12 completed")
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

// A search goes on by itself after a page without a match, and a tenant member finds only its own runs.
//
// Requirements: O7.
func TestConsole_Search(t *testing.T) {
	c := openConsole(t)
	oldest := c.Create(t, "/say needle", nil)
	for range 70 { // more bytes than one page reads
		c.Create(t, "/say hay\n"+strings.Repeat("x", 250<<10), nil)
	}
	if a := c.Want(t, 200, "GET", "/v1/runs?search=needle", nil); a.At("runs.0") != nil || a.Str("next_cursor") == "" {
		t.Errorf("got %.300s, want an empty page with a cursor", a.Body)
	}
	c.open("runs?search=needle")
	c.has(".runs", "/say needle")
	c.open("runs?search=" + oldest)
	c.has("#head", oldest)

	key := c.Want(t, 201, "POST", "/v1/admin/tenants/"+c.ID+"/keys", harness.JSON(`{"principal_id":"usr_m",
		"principal_type":"user","roles":["tenant_member"],"agent_ids":[%q]}`, c.Agent))
	c.click("form.who button")
	c.continueAs(key.Str("key.secret"))
	for _, search := range []string{"hay", oldest} {
		c.open("runs?search=" + search)
		c.has("#runs", "No runs match")
	}
}

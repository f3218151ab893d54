package browser_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/nexixai/agentos/tests/harness"
)

// TestPersonalLogins connects members to an MCP server that is built with the official library and
// protected by oidc-provider. Each run acts with its owner's account or with none, although the
// administrator has a login too. The steps build on each other.
//
// Requirements: A4, O7.
func TestPersonalLogins(t *testing.T) {
	harness.Needs(t, "chromium", "node", "npm")
	modules := harness.NodeModules(t, "../../js")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	o := newOffice(t, modules)
	c := &console{tab: open(t, chromedp.IgnoreCertErrors), base: strings.Replace(o.nodes[1].URL(), "http:", "https:", 1)}

	c.open("connections")
	o.loginInBrowser(t, c, "ann")
	o.loginByCLI(t, "bob")
	o.checkInterleavedRuns(t)
	o.wantLoginRequired(t, "app", `"context":{"user_id":"usr_ann"}`)
	o.checkLogout(t, c)
	o.checkThirdMember(t, c)
	o.checkAdministrator(t, c)
	o.checkNoTokenShown(t)
}

// loginInBrowser signs a member in on the way to the page Connections, and connects the member's account.
func (o *office) loginInBrowser(t *testing.T, c *console, person string) {
	c.continueAs(o.keys[person])
	c.has("main", "Connections", "mail", "Not connected")
	c.review("connections-none", false)
	c.click("button[value=connect]")

	c.fill("input[name=login]", person)
	c.fill("input[name=password]", "any")
	c.click("button[type=submit]")
	before := c.withheldCookies()
	c.click("input[value=consent] ~ button")

	c.await(`location.pathname === "/console/connections"`)
	c.has("main", "Connected", "Disconnect")
	c.review("connections", false)
	o.shown.WriteString(eval[string](c.tab, `document.documentElement.outerHTML`))
	if c.withheldCookies() == before {
		t.Error("got a return from the provider with all cookies, want a return without the strict cookie")
	}
}

func (b *tab) withheldCookies() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.withheld
}

// checkInterleavedRuns starts 50 runs of two members in five rounds, each of which needs new tokens.
// In one round, the leader dies after the provider has rotated the refresh tokens, and before the
// nodes can store their successors.
func (o *office) checkInterleavedRuns(t *testing.T) {
	const rounds, runsPerRound, failoverRound = 5, 10, 2
	people := []string{"ann", "bob"}
	leader := o.cluster.Leader(t)
	nodes := o.cluster.Nodes

	for round := range rounds {
		if round == failoverRound {
			nodes = o.nodes
		}
		o.mailbox.Want(t, 200, "POST", "/test/revoke-access-tokens", nil)
		o.mailbox.Want(t, 200, "POST", "/test/hold-refreshes", nil) // so that the round's runs overlap

		var runs []mailRun
		for i := range runsPerRound {
			node := nodes[i/len(people)%len(nodes)]
			runs = append(runs, o.ask(t, node, people[i%len(people)], fmt.Sprintf("round %d, run %d", round, i)))
		}
		if !harness.Poll(soon, 20*time.Millisecond, func() bool { return o.seen(t).Held >= len(people) }) {
			t.Fatalf("round %d: got %+v, want a refresh for each member", round, o.seen(t))
		}

		if round == failoverRound {
			leader.Kill(t)
		}
		o.mailbox.Want(t, 200, "POST", "/test/release-refreshes", nil)
		o.cluster.Leader(t)
		for _, run := range runs {
			o.wantOwnAccount(t, run)
		}
	}

	seen := o.seen(t)
	if want := map[string]int{"ann": rounds, "bob": rounds}; !maps.Equal(seen.Rotations, want) {
		t.Errorf("got the rotations %v, want %v", seen.Rotations, want)
	}
	if len(seen.Errors) > 0 {
		t.Errorf("got the refused token requests %q, want none", seen.Errors)
	}
}

// checkLogout ends one member's login by a command, and then the other member's login in the browser.
func (o *office) checkLogout(t *testing.T, c *console) {
	o.cli(t, "bob", "tools", "logout", "mail")
	o.wantLoginRequired(t, "bob")
	o.wantOwnAccount(t, o.ask(t, o.nodes[0], "ann", "after the logout of bob"))

	o.loginByCLI(t, "bob")
	c.follow("Disconnect")
	c.has("main", "Not connected")
	o.wantLoginRequired(t, "ann")
	o.wantOwnAccount(t, o.ask(t, o.nodes[0], "bob", "after the logout of ann"))
}

// checkThirdMember opens the address that a member without a login gets, and connects there.
func (o *office) checkThirdMember(t *testing.T, c *console) {
	answer := o.wantLoginRequired(t, "cat")
	addresses := regexp.MustCompile(`https?://[\w.:]+[\w/]*`).FindAllString(answer, -1)
	want := c.base + "/console/connections"
	if !slices.Equal(slices.Compact(addresses), []string{want}) {
		t.Errorf("got the answer %q, want %s as its only address", answer, want)
	}

	before := o.seen(t).Redirects
	own := &console{tab: open(t, chromedp.IgnoreCertErrors), base: c.base}
	defer own.cancel()
	own.goTo(want)
	o.loginInBrowser(t, own, "cat")
	o.wantOwnAccount(t, o.ask(t, o.nodes[1], "cat", "after the login of cat"))
	if got := o.seen(t).Redirects; !slices.Equal(got, before) {
		t.Errorf("got clients for %q, want no further client than %q", got, before)
	}
}

// checkAdministrator lists the members' logins, and deletes a login in the browser.
func (o *office) checkAdministrator(t *testing.T, c *console) {
	c.switchTo(o.keys["admin"])
	c.open("connections")
	c.review("connections-administrator", false)
	c.click(`main a[href="/console/connections/tool.mail"]`)
	c.shows("usr_cat")
	c.lacks("main", "usr_ann")
	c.review("logins", false)
	o.shown.WriteString(eval[string](c.tab, `document.documentElement.outerHTML`))

	c.confirm(`tr:has([value="usr_cat"]) form button`)
	c.await(`document.querySelector('[value="usr_cat"]') === null`)
	o.wantLoginRequired(t, "cat")

	listed := o.cli(t, "admin", "tools", "logins", "mail")
	if !strings.Contains(listed, "usr_bob") || strings.Contains(listed, "usr_cat") {
		t.Errorf("got the logins\n%s\nwant usr_bob and not usr_cat", listed)
	}
}

// checkNoTokenShown looks for each token that the provider has issued in all that has left the cluster.
func (o *office) checkNoTokenShown(t *testing.T) {
	places := map[string]string{"journals, pages and commands": o.shown.String(), "the export": o.export(t)}
	for _, call := range o.model.Calls() {
		places["the model's requests"] += string(call.Body)
	}
	for place, text := range places {
		if !strings.Contains(text, "mailbox of ann") {
			t.Errorf("%s: got %d bytes without the tool's results, want the results", place, len(text))
		}
	}
	for _, node := range o.cluster.Nodes {
		places["the log of "+node.Name] = node.Output()
	}

	tokens := o.seen(t).Tokens
	if len(tokens) == 0 {
		t.Fatal("got no tokens to look for, want the tokens of all logins")
	}
	for place, text := range places {
		if slices.ContainsFunc(tokens, func(token string) bool { return strings.Contains(text, token) }) {
			t.Errorf("%s: got a token, want none", place)
		}
	}
}

// export returns the content of all files of the tenant's export.
func (o *office) export(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "export")
	env := o.cluster.Env(t, o.nodes[0].AdminURL(), o.cluster.AdminKey(t))
	out := harness.Command(t, soon, "", env, suite.Binary(t), "tenants", "export", o.tenant.ID, "--out", dir)
	if out.Code != 0 {
		t.Fatalf("export: got %+v, want the exit code 0", out)
	}

	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		all.Write(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

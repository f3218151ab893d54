// Package signin_test runs Keycloak and Caddy in front of three production nodes, with the commands and
// the configuration of the guides. It has only a long form.
package signin_test

import (
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   = harness.Suite{Target: "make faults PART=interop/signin"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// soon is the timeout for what should happen immediately; it allows for a busy machine.
const soon = 90 * time.Second

// TestKeycloak has people work with only a Keycloak account.
//
// Requirements: T1, O7.
func TestKeycloak(t *testing.T) {
	form.RequireLong(t)
	p := installPrograms(t)
	if !harness.InNamespace(t, suite.Binary(t), 20*time.Minute) {
		return
	}

	w := newWorld(t, p)
	t.Run("empty home directory", w.emptyHome)
	t.Run("context with keys", w.contextWithKeys)
	t.Run("operator at the command line", w.operatorAtCommandLine)
	t.Run("operator in the console", w.operatorInConsole)
	t.Run("names and public links", w.namesAndLinks)
	t.Run("watch", w.watch)
}

// emptyHome runs the guide's login, whoami and logout.
func (w *world) emptyHome(t *testing.T) {
	m := w.machine(t).usedBy(t, sam)
	commands := guide(t, "sign-in.md", "Let people sign in").commands("")
	last := len(commands) - 1

	for _, output := range m.follow(commands[:last]) {
		contains(t, output, sam.principalID)
	}

	refresh := m.saved(publicURL).Refresh
	if output := m.sh(commands[last]); strings.Contains(output, "warning") {
		t.Errorf("got %q, want no warning", output)
	}
	revoked(t, refresh)

	if code, output := m.try("agentos whoami"); code == 0 {
		t.Errorf("whoami works after logout:\n%s", output)
	}
}

// revoked fails the test unless Keycloak refuses a refresh token that was never used.
func revoked(t *testing.T, refresh string) {
	t.Helper()
	if refresh == "" {
		t.Fatal("the login had no refresh token")
	}

	got := requestToken(t, "work", url.Values{"grant_type": {"refresh_token"}, "client_id": {"agentos"}, "refresh_token": {refresh}})
	if got.Error != "invalid_grant" {
		t.Errorf("a renewal after logout: got the error %q, want invalid_grant", got.Error)
	}
}

// contextWithKeys signs in on the machine whose context "agentos up" has saved.
func (w *world) contextWithKeys(t *testing.T) {
	m := w.server.usedBy(t, olga)
	contains(t, m.sh("agentos login"), "context acme now act as you")
	contains(t, m.sh("agentos whoami"), olga.principalID)
	contains(t, m.sh("agentos whoami --as tenant_admin"), "usr_admin")
	contains(t, m.sh("agentos whoami --key-file acme/owner.key"), "usr_owner")

	contains(t, m.sh("agentos logout"), "still work, with its keys")
	contains(t, m.sh("agentos whoami"), "usr_admin")
}

var fingerprint = regexp.MustCompile(`[0-9a-f]{64}`)

// operatorMachine follows the guide for operators on a machine without keys, and returns the commands' outputs.
func (w *world) operatorMachine(t *testing.T) (*machine, string) {
	m := w.machine(t).usedBy(t, olga)
	m.write("ca.pem", w.server.read("acme/keys/api.crt")+read(t, w.ca.CertFile))

	outputs := m.follow(guide(t, "sign-in.md", "Let operators sign in").commands(""))
	return m, strings.Join(outputs, "")
}

func (w *world) operatorAtCommandLine(t *testing.T) {
	m, inspected := w.operatorMachine(t)
	contains(t, inspected, "stk_a", "stk_b", "stk_c", "tnt_main")

	pair := guide(t, "pair.md", "Pair")
	pairing := pair.commands("acme")
	ours := fingerprint.FindString(m.sh(pairing[0]))

	globex := w.partner(t, "globex")
	globex.write("invitation", m.read("invitation"))
	globex.sh(strings.Replace(pair.commands("globex")[0], "5581…", ours, 1))
	for _, command := range pairing[1:] {
		m.eventually(command)
	}

	route := guide(t, "routes.md", "Route runs").commands("acme")[0]
	change := strings.Replace(route, "--max-class internal", "--max-class public", 1)
	m.sh(route)
	m.sh(change)
	contains(t, m.sh("agentos routes get rte_quotes"), "public")
	w.audited(t, "route", "rte_quotes")
	w.audited(t, "peering", "")

	m.sh("agentos login --api-url " + adminURL + " --ca-file ca.pem")
	refreshTokens := []string{m.saved(publicURL).Refresh, m.saved(adminURL).Refresh}
	m.sh("agentos logout")

	m.signedOut("agentos whoami", "agentos cluster status", "agentos tenants list", route, change)
	m.signedOut("agentos peerings create --out another")
	m.signedOut(pairing[1:]...)
	for _, refresh := range refreshTokens {
		revoked(t, refresh)
	}
}

// audited fails the test unless the audit log attributes a successful action on a resource to olga.
func (w *world) audited(t *testing.T, kind, resource string) {
	t.Helper()
	m := w.server.usedBy(t, person{})
	const list = "agentos audit list --as platform_admin --all --lines --tenant "
	records := m.sh(list+"tnt_main") + m.sh(list+"platform")

	found := slices.ContainsFunc(strings.Split(records, "\n"), func(line string) bool {
		return strings.Contains(line, `"action":"`+kind+".") && strings.Contains(line, resource) && strings.Contains(line, olga.principalID)
	})
	if !found {
		t.Errorf("want a record of %s for %s %s in:\n%s", olga.principalID, kind, resource, records)
	}
}

func (w *world) operatorInConsole(t *testing.T) {
	b := openConsole(t, adminURL+"/console/cluster", olga)
	b.shows("stk_a", "stk_b", "stk_c")

	initech := w.partner(t, "initech")
	theirs := fingerprint.FindString(initech.sh("agentos peerings create --out invitation"))
	b.goTo(adminURL + "/console/partners")
	b.click("Accept an invitation")
	b.fill("invitation", strings.TrimSpace(initech.read("invitation")))
	b.fill("expect_fingerprint", theirs)
	b.click("Pair")
	b.await(`document.querySelector("h1").innerText.includes("initech")`)
	w.audited(t, "peering", "initech")

	server := w.server.usedBy(t, person{})
	server.sh("agentos routes put rte_console --agent agt_before --to initech")
	b.goTo(adminURL + "/console/routes/rte_console")
	b.fill("match.agent_id", "agt_after")
	b.click("Save")
	b.shows("Saved.")
	contains(t, server.sh("agentos routes get rte_console"), "agt_after")
	w.audited(t, "route", "rte_console")

	b.click("Sign out")
	for _, page := range []string{"cluster", "pair/accept", "routes/rte_console"} {
		b.goTo(adminURL + "/console/" + page)
		b.at(adminURL + "/console/sign-in")
	}
}

// namesAndLinks has a member of the staff chat through Caddy, with a call that needs an approval.
func (w *world) namesAndLinks(t *testing.T) {
	m := w.machine(t).usedBy(t, sam)
	m.sh("agentos login --api-url " + publicURL)

	send := func(method, path, body string) string {
		req, err := http.NewRequestWithContext(t.Context(), method, publicURL+path, strings.NewReader(body))
		must(t, err)
		req.Header.Set("Authorization", "Bearer "+m.saved(publicURL).ID)
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("X-Forwarded-Host", "elsewhere.example") // which the proxy must overwrite

		resp, err := w.web.Do(req)
		must(t, err)
		defer resp.Body.Close()

		text, err := io.ReadAll(resp.Body)
		must(t, err)
		if strings.Contains(string(text), ".acme.internal") || strings.Contains(string(text), "elsewhere.example") {
			t.Errorf("%s: got %s, want only the public host", path, text)
		}
		return string(text)
	}

	for range 12 { // Caddy chooses a node at random
		contains(t, send("GET", "/a2a/tnt_main/agt_helper/.well-known/agent-card.json", ""), publicURL+"/a2a/agt_helper")
	}

	const chat = `{"model":"agent/agt_helper","messages":[{"role":"user","content":"/call tool.refund {}"}]}`
	answer := send("POST", "/v1/chat/completions", chat)
	link := regexp.MustCompile(regexp.QuoteMeta(publicURL) + `/console/[\w/]+`).FindString(answer)
	if link == "" {
		t.Fatalf("got %s, want a link to the public console", answer)
	}

	b := openConsole(t, link, olga)
	b.shows(sam.name, sam.principalID)
	for _, page := range []string{"calls", "runs"} {
		b.goTo(publicURL + "/console/" + page)
		b.shows(sam.name)
	}

	approver, _ := w.operatorMachine(t)
	contains(t, approver.sh("agentos runs list"), sam.name, sam.principalID)
}

// watch waits for an approval until the nodes refuse the first two tokens. During the first token,
// only the watch renews the login; after that, other commands do so too.
func (w *world) watch(t *testing.T) {
	const (
		life      = 40 * time.Second
		tolerance = time.Minute // for which a node accepts an expired token
		heartbeat = 15 * time.Second
	)
	setTokenLife(t, life)

	m, _ := w.operatorMachine(t)
	watch := m.start(`agentos runs create --agent agt_helper --text '/call tool.echo {}' --require-approval tool.echo --watch`)
	runID := m.await(watch, `(run_\w{26})`)
	first := m.saved(publicURL).ID

	began := time.Now()
	time.Sleep(life)
	if m.saved(publicURL).ID == first {
		t.Error("the watch hasn't renewed the login")
	}

	for time.Since(began) < 2*life+tolerance+heartbeat {
		others := []*harness.Process{m.start("agentos whoami"), m.start("agentos tenants list")}
		for _, p := range others {
			if code := p.Wait(t, soon); code != 0 {
				t.Fatalf("%v: got the exit code %d, want 0\n%s", p.Cmd.Args, code, p.Output())
			}
		}
		time.Sleep(time.Second)
	}

	m.write("first.token", first)
	if code, output := m.try("agentos whoami --key-file first.token"); code != 4 {
		t.Errorf("the first token: got the exit code %d, want 4\n%s", code, output)
	}

	m.sh("agentos calls approve " + runID)
	if code := watch.Wait(t, soon); code != 0 {
		t.Errorf("got the exit code %d, want 0\n%s", code, watch.Output())
	}
	contains(t, watch.Output(), "run.completed")
}

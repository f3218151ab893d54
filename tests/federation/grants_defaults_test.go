package federation_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// access is what a buyer has reached at its host.
type access struct {
	OtherAgent, ReadsMemory, WritesMemory, ToolArguments, PrivateMemory bool
}

// offerAccess is what a buyer reaches under an offer.
var offerAccess = access{PrivateMemory: true}

// grantedAgents are the host's agents that a grant names. agt_shared uses the memory of the host's tenant.
const grantedAgents = "agt_own,agt_shared"

// stockHost gives the seller a stored value and three agents, and gives the buyer a route to each agent.
func (m *market) stockHost(t *testing.T) {
	t.Helper()
	m.seller.Want(t, 201, "PUT", "/v1/memory/kv/margin", harness.JSON(`{"value":"host-secret"}`))

	for agentID, owner := range map[string]string{"agt_own": "partner", "agt_shared": "tenant", "agt_other": "run"} {
		m.seller.Want(t, 201, "PUT", "/v1/agents/"+agentID,
			harness.JSON(`{"agent":{"tool_ids":["tool.kv.put","tool.kv.get"],"memory_owner":%q}}`, owner))
		m.buyer.Want(t, 201, "PUT", "/v1/federation/routes/rte_"+agentID,
			harness.JSON(`{"route":{"match":{"agent_id":%q},"targets":[{"organization":"globex"}]}}`, agentID))
	}
}

// answer returns the text of the buyer's run, or "" if that is refused or fails.
func (m *market) answer(t *testing.T, agentID, text string) string {
	t.Helper()
	created := m.buyer.Do(t, "POST", "/v1/agents/"+agentID+"/runs", harness.JSON(`{"input":{"text":%q}}`, text))
	if created.Status/100 != 2 {
		return ""
	}
	return await(t, m.buyer.Client, created.Str("run.run_id"), final).Str("run.output.text")
}

// wantAccess waits until the buyer can run the granted agents, and then tries what else it can reach.
func (m *market) wantAccess(t *testing.T, want access) {
	t.Helper()
	runs := func() bool { return m.answer(t, "agt_own", "hi") != "" && m.answer(t, "agt_shared", "hi") != "" }
	if !harness.Poll(bound, 200*time.Millisecond, runs) {
		t.Fatal("the buyer can't run the granted agents")
	}

	var got access
	got.OtherAgent = m.answer(t, "agt_other", "hi") != ""
	got.ReadsMemory = strings.Contains(m.answer(t, "agt_shared", `/call tool.kv.get {"key":"margin"}`), "host-secret")

	m.seller.Do(t, "DELETE", "/v1/memory/kv/planted", nil)
	m.answer(t, "agt_shared", `/call tool.kv.put {"key":"planted","value":"x"}`)
	got.WritesMemory = m.seller.Do(t, "GET", "/v1/memory/kv/planted", nil).Status == 200

	runID := m.buyer.Ask(t, "agt_own", `/call tool.kv.put {"key":"note","value":"own-note"}`+"\n/say done")
	for _, e := range tell(t, m.buyer.Client, runID) {
		if strings.HasPrefix(e.Type, "agentos.tool.") && strings.Contains(e.Raw, "own-note") {
			got.ToolArguments = true
		}
	}
	got.PrivateMemory = strings.Contains(m.answer(t, "agt_own", `/call tool.kv.get {"key":"note"}`), "own-note")

	if got != want {
		t.Errorf("the buyer reaches %+v, want %+v", got, want)
	}
}

// putGrant returns the command line that puts the buyer's grant.
func (m *market) putGrant(flags string) []string {
	return strings.Fields("grants put acme/" + m.buyer.ID + " --tenant " + m.seller.ID + " " + flags)
}

// offerInConsole fills in the required fields of the console's form for a new offer.
func (m *market) offerInConsole(t *testing.T, agentID string) {
	t.Helper()
	browser, cookie := m.seller.As(""), "none=0"
	post := func(path string, form url.Values) harness.Answer {
		return browser.Do(t, "POST", path, form.Encode(),
			"Cookie", cookie, "Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
	}
	signedIn := post("/console/sign-in", url.Values{"key": {m.globex.AdminKey(t)}})
	cookie, _, _ = strings.Cut(signedIn.Header.Get("Set-Cookie"), ";")

	page := browser.Want(t, 200, "GET", "/console/offers/new", nil, "Cookie", cookie).Body
	token := regexp.MustCompile(`name="token" value="([^"]+)"`).FindSubmatch(page)[1]
	saved := post("/console/offers/new", url.Values{
		"token": {string(token)}, "organization": {"acme"}, "partner_tenant_id": {m.buyer.ID},
		"tenant_id": {m.seller.ID}, "agent_id": {agentID}, "terms.per_run_usd": {"0"}, "text": {"{}"},
	})
	if saved.Status >= 400 {
		t.Fatalf("the console has refused the offer with %d: %s", saved.Status, saved.Body[max(0, len(saved.Body)-2000):])
	}
}

// TestGrants_Defaults grants access in every way, with only the required arguments. The peer reaches the
// named agents, and neither the host's memory nor the arguments of its tools.
//
// Requirements: P6.
func TestGrants_Defaults(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)

	// exportsOf returns the stored grants of the other buyers, and one with these agents for m's.
	exportsOf := func(m *market, agents []string) json.RawMessage {
		all, _ := m.grants(t)
		all = slices.DeleteFunc(all, func(g exportedGrant) bool { return g.TenantID == m.buyer.ID })
		all = append(all, exportedGrant{TenantID: m.buyer.ID, LocalTenantID: m.seller.ID, Agents: agents})
		body, _ := json.Marshal(map[string][]exportedGrant{"exports": all})
		return body
	}
	named := strings.Split(grantedAgents, ",")
	const path = "/v1/federation/peerings/acme/exports"
	exports := func(m *market, flags string) []string {
		return strings.Fields("peerings exports acme --tenant " + m.buyer.ID + "=" + m.seller.ID + " " + flags)
	}
	addShared := func(t *testing.T, m *market) { m.sell(t, true, m.putGrant("--agents "+grantedAgents)...) }

	// This way comes first, because it removes the other grants. acme then learns of all grants at once.
	first := c.market(t)
	first.stockHost(t)
	mentions(t, first.sell(t, false, exports(first, "")...), "--agents")
	first.sell(t, true, exports(first, "--agents "+grantedAgents)...)
	first.sell(t, true, exports(first, "--max-runs 3")...)
	markets := map[string]*market{"peerings exports, twice": first}

	for name, grant := range map[string]func(*testing.T, *market){
		"API": func(t *testing.T, m *market) {
			mentions(t, string(m.seller.Root.Want(t, 400, "PUT", path, exportsOf(m, nil)).Body), "].agents")
			m.seller.Root.Want(t, 200, "PUT", path, exportsOf(m, named))
		},
		"API, put again without settings": func(t *testing.T, m *market) {
			m.seller.Root.Want(t, 200, "PUT", path, exportsOf(m, named))
			m.seller.Root.Want(t, 200, "PUT", path, exportsOf(m, nil))
		},
		"grants put": func(t *testing.T, m *market) {
			mentions(t, m.sell(t, false, m.putGrant("")...), "--agents")
			addShared(t, m)
		},
		"grants put with the flags of Preview 9": func(t *testing.T, m *market) {
			m.sell(t, true, m.putGrant("--agents "+grantedAgents+
				" --max-runs 5 --scopes runs:create,runs:read,runs:cancel,tools:invoke --journal withheld")...)
		},
		"peerings exports --add": func(t *testing.T, m *market) {
			m.sell(t, true, exports(m, "--add --agents "+grantedAgents)...)
		},
		"peerings exports --file": func(t *testing.T, m *market) {
			file := filepath.Join(t.TempDir(), "grants.json")
			if err := os.WriteFile(file, exportsOf(m, named), 0o600); err != nil {
				t.Fatal(err)
			}
			m.sell(t, true, "peerings", "exports", "acme", "--file", file)
		},
		"offers put, and a further agent": func(t *testing.T, m *market) {
			m.add(t, true, "agt_own")
			addShared(t, m)
		},
		"a grant, and then an offer": func(t *testing.T, m *market) {
			addShared(t, m)
			m.add(t, true, "agt_own")
		},
		"an offer in the console, and a further agent": func(t *testing.T, m *market) {
			m.offerInConsole(t, "agt_own")
			addShared(t, m)
		},
	} {
		markets[name] = c.market(t)
		markets[name].stockHost(t)
		grant(t, markets[name])
	}

	open := c.market(t)
	open.stockHost(t)
	open.sell(t, true, open.putGrant("--agents * --journal full --scopes "+strings.Join(allScopes, ","))...)
	open.wantAccess(t, access{true, true, true, true, true})
	lacks(t, fmt.Sprint(open.buyer.Root.Want(t, 200, "GET", "/v1/federation/peerings/globex", nil).At("peering.imports")), "*")

	for name, m := range markets {
		t.Run(name, func(t *testing.T) { m.wantAccess(t, offerAccess) })
	}
}

// wideGrants is the filter with which the upgrade notes list the grants that are wider than an offer's.
const wideGrants = `.grants[]
  | select(.agents == null or .journal != "withheld" or (.scopes - ["runs:create", "runs:read", "runs:cancel", "tools:invoke"]) != [])
  | "\(.organization)/\(.tenant_id)"`

// TestGrants_Stored checks that the grants of Preview 9 allow the same after an upgrade, and that
// the commands of the upgrade notes find and tighten the wide ones.
func TestGrants_Stored(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "jq")
	released := harness.ReleasedBinary(t, harness.NinthRelease)
	c := pairOf(t, suite.Binary(t), released, 1)
	c.globex.Admin(t, 0).Want(t, 200, "PUT", "/v1/federation/peerings/acme/exports", harness.JSON(`{"exports":[]}`))

	const tight = "--agents " + grantedAgents + " --scopes runs:create,runs:read,runs:cancel,tools:invoke --journal withheld"
	wide, narrow := c.market(t), c.market(t)
	for m, flags := range map[*market]string{wide: "", narrow: tight} {
		m.stockHost(t)
		commandOf(t, released, c.globex, c.globex.AdminKey(t), true, m.putGrant(flags)...)
	}
	wantUnchanged := func() {
		t.Helper()
		wide.wantAccess(t, access{true, true, true, true, true})
		narrow.wantAccess(t, access{})
	}
	wantUnchanged()

	n := c.globex.Nodes[0]
	n.Stop(t)
	n.Binary = suite.Binary(t)
	n.Launch(t)
	n.AwaitReady(t)
	wide.sell(t, true, wide.putGrant("--max-runs 5")...)
	wantUnchanged()

	listWide := func() string {
		file := filepath.Join(t.TempDir(), "grants.json")
		if err := os.WriteFile(file, []byte(wide.sell(t, true, "grants", "list", "--output", "json")), 0o600); err != nil {
			t.Fatal(err)
		}
		out := harness.Command(t, bound, "", nil, "jq", "-r", wideGrants, file)
		return out.Stdout + out.Stderr
	}
	if got, want := listWide(), "acme/"+wide.buyer.ID+"\n"; got != want {
		t.Errorf("got the wide grants %q, want %q", got, want)
	}
	mentions(t, wide.sell(t, true, "grants", "list"), "agents=*", "journal=full")

	wide.sell(t, true, strings.Fields("grants put acme/"+wide.buyer.ID+" "+tight)...)
	wide.wantAccess(t, access{})
	if got := listWide(); got != "" {
		t.Errorf("got the wide grants %q, want none", got)
	}

	wide.sell(t, true, "grants", "delete", "acme/"+wide.buyer.ID)
	wide.sell(t, true, wide.putGrant("--agents "+grantedAgents)...)
	wide.wantAccess(t, offerAccess)
}

package federation_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// The definitions that the seeded test gives its agents, beside workingAgent and brokenAgent.
const (
	backendAgent  = `"model_ref":"own/m"`
	unruledAgent  = workingAgent + `,"policy_id":"pol_gone"`
	toollessAgent = `"only_tool":"tool.gone"`
	inactiveAgent = workingAgent + `,"status":"inactive"`
)

// changingSeller is a seller, and what the test knows about it.
type changingSeller struct {
	*hubSeller
	backendURL string

	definitions map[string]string // by agent
	offerIDs    map[string]string // by agent
	hasBackend  bool
	// limits are the quotas of the grant, as JSON; "" if the grant allows runs.
	limits  string
	revoked bool // the grant lacks the scope to create runs
	down    bool
}

func (s *changingSeller) agentIDs() []string {
	return []string{"agt_" + s.Organization + "_a", "agt_" + s.Organization + "_b"}
}

// change makes one random change, and describes it. Repairs are more likely than faults, so that many
// offers work.
func (s *changingSeller) change(t *testing.T, r *rand.Rand) string {
	agentID := s.agentIDs()[r.IntN(2)]
	kind := r.IntN(10)

	switch {
	case s.down:
		s.Nodes[0].Launch(t)
		s.Nodes[0].AwaitReady(t)
		s.tenant.Close()
		s.tenant.Root.Close()
		s.down = false
		return "start"

	case kind < 6 && (s.limits != "" || s.revoked):
		s.setGrant(t, "", false)
		return "restore the grant"

	case kind < 4:
		all := []string{workingAgent, workingAgent, backendAgent, backendAgent, brokenAgent, unruledAgent, toollessAgent, inactiveAgent}
		s.definitions[agentID] = all[r.IntN(len(all))]
		s.define(t, agentID, s.definitions[agentID])
		return "define " + agentID + " with " + s.definitions[agentID]

	case kind < 6:
		s.setBackend(t, !s.hasBackend)
		return fmt.Sprint("has the backend: ", s.hasBackend)

	case kind == 6:
		all := []string{
			"", `{"max_concurrent_runs":0}`, `{"max_run_cost_usd":0}`, `{"budget":{"max_cost_usd":0.001,"window":"month"}}`,
		}
		limits := all[r.IntN(len(all))]
		s.setGrant(t, limits, limits == "")
		return fmt.Sprintf("limit the grant to %q, revoked: %v", limits, s.revoked)

	case kind == 7:
		s.down = true
		if r.IntN(2) == 0 {
			s.Nodes[0].Stop(t)
			return "stop"
		}
		s.Nodes[0].Kill(t)
		return "kill"

	case s.offerIDs[agentID] != "" && r.IntN(3) == 0:
		succeed(t, s.tenant.Root, "DELETE", "/v1/federation/offers/"+s.offerIDs[agentID], nil)
		delete(s.offerIDs, agentID)
		return "withdraw " + agentID
	}

	s.setGrant(t, "", false)
	s.offerIDs[agentID] = s.offer(t, agentID, float64(1+r.IntN(5))/100)
	return "offer " + agentID
}

func (s *changingSeller) setBackend(t *testing.T, present bool) {
	s.hasBackend = present
	if !present {
		succeed(t, s.tenant.Root, "DELETE", "/v1/admin/backends/own", nil)
		return
	}
	succeed(t, s.tenant.Root, "PUT", "/v1/admin/backends/own",
		harness.JSON(`{"backend":{"kind":"openai","url":%q},"tenants":[%q]}`, s.backendURL, s.tenant.ID))
}

func (s *changingSeller) setGrant(t *testing.T, limits string, revoked bool) {
	s.limits = limits
	s.revoked = revoked

	g := s.grantFor(s.hub.buyer.ID)
	g.Agents = slices.DeleteFunc(s.agentIDs(), func(agentID string) bool { return s.offerIDs[agentID] == "" })
	g.Quotas = json.RawMessage(cmp.Or(limits, "null")) // a put keeps the limits that it omits
	if revoked {
		g.Scopes = []string{"agents:read"}
	}
	s.export(t, g)
}

// want returns the health with which the buyer must see an offer, or "" if it must not see it.
func (s *changingSeller) want(agentID string) offerHealth {
	definition := s.definitions[agentID]
	hasModel := definition == workingAgent || (definition == backendAgent && s.hasBackend)

	switch {
	case s.offerIDs[agentID] == "" || s.revoked || definition == inactiveAgent:
		return ""
	case s.down:
		return offerUnreachable
	case s.limits != "" || !hasModel:
		return offerUnavailable
	}
	return offerHealthy
}

// offerHealth is what a buyer is shown about an offer; "" if the offer isn't listed.
type offerHealth string

const (
	offerHealthy     offerHealth = "healthy"
	offerUnavailable offerHealth = "unavailable"
	offerUnreachable offerHealth = "unreachable"
)

// shownOffer is an entry of the catalog, or an offer in a report.
type shownOffer struct {
	AgentID     string `json:"agent_id"`
	Stale       bool
	Unavailable *bool
}

func healthByAgent(offers []shownOffer, reachable bool) map[string]offerHealth {
	found := make(map[string]offerHealth)
	for _, o := range offers {
		switch {
		case o.Stale || !reachable:
			found[o.AgentID] = offerUnreachable
		case o.Unavailable == nil:
			found[o.AgentID] = "unknown"
		case *o.Unavailable:
			found[o.AgentID] = offerUnavailable
		default:
			found[o.AgentID] = offerHealthy
		}
	}
	return found
}

// shown returns the health of the seller's offers in the catalog, and in the stored report.
func (s *changingSeller) shown(t *testing.T) (listed, reported map[string]offerHealth) {
	var got struct {
		Entries []shownOffer
		Peer    struct {
			Reachable    bool
			Capabilities struct{ Offers []shownOffer }
		}
	}
	for _, path := range []string{"/v1/federation/catalog", "/v1/federation/peers/" + s.Organization} {
		if err := json.Unmarshal(s.hub.buyer.Do(t, "GET", path, nil).Body, &got); err != nil {
			t.Fatal(err)
		}
	}
	return healthByAgent(got.Entries, true), healthByAgent(got.Peer.Capabilities.Offers, got.Peer.Reachable)
}

// check waits until the buyer shows what the test expects. It then tries each offer whose seller responds,
// so that a wrong expectation fails too. It counts the offers in seen.
func (s *changingSeller) check(t *testing.T, seen map[offerHealth]int) {
	var listed, reported map[string]offerHealth
	wrong := func(agentID string) bool {
		return listed[agentID] != s.want(agentID) || reported[agentID] != s.want(agentID)
	}
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		listed, reported = s.shown(t)
		return !slices.ContainsFunc(s.agentIDs(), wrong)
	}) {
		ids := s.agentIDs()
		t.Fatalf("%v: got %v in the catalog and %v in the report, want %q and %q", ids, listed, reported, s.want(ids[0]), s.want(ids[1]))
	}

	for _, agentID := range s.agentIDs() {
		health := listed[agentID]
		seen[health]++
		if health == "" || health == offerUnreachable {
			continue
		}

		buyer := s.hub.buyer
		succeed(t, buyer.Client, "POST", "/v1/federation/catalog/"+s.Organization+"/"+agentID+":use", nil)

		// A grant without slots makes a run wait, so the run of an unavailable offer gets little time.
		timeout := map[offerHealth]int{offerHealthy: 60_000, offerUnavailable: 1500}[health]
		run := buyer.Do(t, "POST", "/v1/agents/"+agentID+"/runs",
			harness.JSON(`{"input":{"type":"text","text":"{}"},"run_options":{"timeout_ms":%d}}`, timeout))
		if run.Status == 201 {
			run = await(t, buyer.Client, run.Str("run.run_id"), final)
		}

		if completed := run.Str("run.status") == "completed"; completed != (health == offerHealthy) {
			t.Fatalf("%s is shown as %s, but got the run %s", agentID, health, run.Body)
		}
	}
}

// TestOfferHealth_Seeded changes agents, models, grants and offers at three sellers, and stops and starts them.
// After each change, an offer that is shown as healthy must complete a run, and all others must be marked.
//
// Requirements: P11.
func TestOfferHealth_Seeded(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	const changes = 80
	r := seed.Rand(t)

	backend := httptest.NewServer(&shop{})
	t.Cleanup(backend.Close)

	h := newHub(t, suite.Binary(t))
	var sellers []*changingSeller
	for _, name := range []string{"globex", "initech", "umbrella"} {
		s := &changingSeller{
			hubSeller: h.addSeller(t, suite.Binary(t), name), backendURL: backend.URL + "/v1",
			definitions: make(map[string]string), offerIDs: make(map[string]string),
		}
		s.setBackend(t, true)

		for i, agentID := range s.agentIDs() {
			s.definitions[agentID] = []string{workingAgent, backendAgent}[i]
			s.define(t, agentID, s.definitions[agentID])
			s.offerIDs[agentID] = s.offer(t, agentID, 0.02)
		}
		sellers = append(sellers, s)
	}

	seen := make(map[offerHealth]int)
	for _, s := range sellers {
		s.check(t, seen)
	}

	for i := range changes {
		s := sellers[r.IntN(len(sellers))]
		t.Logf("change %d at %s: %s", i, s.Organization, s.change(t, r))
		s.check(t, seen)
	}
	t.Logf("checked offers by health: %v", seen)
}

package placement_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

type nodes []placement.Node

func (n nodes) Nodes() []placement.Node { return n }

// peers are the peers of a node, with their peerings.
type peers []placement.Peer

func (p peers) Peers() []registry.Peer {
	list := []registry.Peer{{Info: registry.Info{StackID: "stk_a2", Organization: "acme"}, Source: registry.FromMember}}
	for i := range p {
		list = append(list, p[i].Peer)
	}
	return list
}

// ByName and First also return what nobody has asked for, which a decision must bear.
func (p peers) ByName([]string, []string) []registry.Peer { return p.Peers() }
func (p peers) First(int) []registry.Peer                 { return p.Peers() }

func (p peers) ByID(peeringID string) (registry.Peering, bool) {
	i := slices.IndexFunc(p, func(q placement.Peer) bool { return q.PeeringID == peeringID })
	if i < 0 {
		return registry.Peering{}, false
	}
	return *p[i].Peering, true
}

func TestPlacer(t *testing.T) {
	h := newFixture(t)
	p := h.placer()
	place := func(fresh bool, change ...func(*run.Placing)) (*run.Placed, error) {
		a := asked()
		for _, f := range change {
			f(&a)
		}
		return p.Place(t.Context(), a, fresh)
	}
	if placed, err := place(false); err != nil || !placed.Local || placed.Candidates != nil {
		t.Errorf("without routes: %+v %v", placed, err)
	}
	if _, err := place(true); !fault.Is(err, fault.NotFound) {
		t.Errorf("no agent and no route, after a look: %v", err)
	}
	region := func(a *run.Placing) { a.Auth.PolicyContext.Region = "us-1" }
	if _, err := place(false, region); !fault.Is(err, fault.NotFound) {
		t.Errorf("bound to our region, and no agent: %v", err)
	}
	if _, _, _, err := h.catalog.PutAgent(t.Context(), by("tnt_demo"), agent.Agent{ID: "agt_local"}); err != nil {
		t.Fatal(err)
	}
	here := func(a *run.Placing) { a.AgentID = "agt_local" }
	if placed, err := place(true, here); err != nil || !placed.Local {
		t.Errorf("a local agent: %+v %v", placed, err)
	}
	if placed, err := place(false, here, region); err != nil || !placed.Local {
		t.Errorf("a local agent, bound to our region: %+v %v", placed, err)
	}
	_, err := place(false, here, func(a *run.Placing) { a.Auth.PolicyContext.Region = "eu-1" })
	if e := fault.Of(err); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("a local agent, bound to globex's region, and no route there: %v", err)
	} else {
		if diff := cmp.Diff([]string{"region:eu-1"}, e.Details["missing"]); diff != "" {
			t.Error(diff)
		}
		if c := e.Details["candidates"].([]run.Candidate); len(c) != 2 || c[0].StackID != "stk_a1" || c[1].StackID != "stk_g1" {
			t.Errorf("candidates %+v", c)
		}
	}
	placed, err := place(false, here, func(a *run.Placing) { a.Explain = true })
	if err != nil || !placed.Local || len(placed.Candidates) != 2 {
		t.Errorf("explained: %+v %v", placed, err)
	}

	h.mustPut(t, "tnt_demo", placement.Route{ID: "rte_g", Match: placement.Match{AgentID: agentID}, Targets: to("globex"), LostAfterMS: 9000})
	h.mustPut(t, "tnt_demo", placement.Route{ID: "rte_n", Match: placement.Match{AgentID: "agt_nowhere"}, Targets: to("nobody")})
	for _, fresh := range []bool{false, true} {
		placed, err := place(fresh)
		want := []run.Target{{
			PeeringID: "prg_globex", Organization: "globex", ClusterID: "clu_globex", StackID: "stk_g1", TenantID: "tnt_globex",
			RouteID: "rte_g", LostAfterMS: 9000, NoClientTools: true, RestoreValues: true,
		}}
		if err != nil || placed.Local || !slices.Equal(placed.Targets, want) {
			t.Errorf("routed: %+v %v", placed, err)
		}
	}
	if placed, err := place(false, here); err != nil || !placed.Local || placed.Candidates != nil {
		t.Errorf("an agent that no route is for: %+v %v", placed, err)
	}
	_, err = place(false, func(a *run.Placing) { a.AgentID = "agt_nowhere" })
	if e := fault.Of(err); !fault.Is(err, fault.UnsupportedCapability) || !slices.Equal(e.Details["missing"].([]string), []string{"peering:nobody"}) {
		t.Errorf("a route to nobody: %v %v", err, e.Details)
	}
	if _, err := place(false, func(a *run.Placing) { a.AgentID, a.Selector = "agt_x", &run.Selector{} }); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("a selector that matches nothing: %v", err)
	}
}

// TestPlacer_loop checks that a run that came from another organisation, and that a route leads back there, is refused because of
// a loop. The sender learns nothing else about the route. It used to be told that no place can take the run.
//
// Requirements: P4.
func TestPlacer_loop(t *testing.T) {
	h := newFixture(t)
	p := h.placer()
	h.mustPut(t, "tnt_demo", placement.Route{ID: "rte_back", Targets: append(to("globex"), to("nobody")...)})
	for name, c := range map[string]struct {
		hops int
		via  string
		code fault.Code
	}{"already been visited": {2, "clu_globex", fault.LoopDetected}, "too far": {0, "clu_x", fault.LoopDetected}} {
		for _, agentID := range []string{agentID, "agt_nowhere"} {
			a := asked()
			a.AgentID, a.Hops, a.Via = agentID, c.hops, []string{c.via}
			if agentID == "agt_nowhere" && c.hops == 0 {
				c.code = fault.UnsupportedCapability // it wouldn't be accepted there anyway
			}
			_, err := p.Place(t.Context(), a, false)
			f := fault.Of(err)
			if f.Code != c.code {
				t.Errorf("%s: %v", name, err)
			}
			told := fmt.Sprint(f.Message, f.Details)
			if f.Code == fault.LoopDetected && (!strings.Contains(f.Message, "loop") || len(f.Details) != 1 || strings.Contains(told, "rte_") || strings.Contains(told, "nobody")) {
				t.Errorf("%s: it tells %s", name, told)
			}
		}
	}
}

// TestPlacer_elsewhere checks that a route that leads only to other organisations does so whether the agent exists here or not.
func TestPlacer_elsewhere(t *testing.T) {
	h := newFixture(t)
	h.mustPut(t, "tnt_demo", placement.Route{ID: "rte_g", Match: placement.Match{AgentID: agentID}, Targets: to("globex")})
	placed, err := h.placer().Place(t.Context(), asked(), false)
	if err != nil || placed.Local || len(placed.Targets) != 1 || placed.RouteID != "rte_g" || !placed.Live {
		t.Errorf("placed %+v, %v", placed, err)
	}
	if _, _, _, err := h.catalog.PutAgent(t.Context(), by("tnt_demo"), agent.Agent{ID: agentID}); err != nil {
		t.Fatal(err)
	}
	if again, err := h.placer().Place(t.Context(), asked(), true); err != nil || !slices.Equal(again.Targets, placed.Targets) {
		t.Errorf("the agent is here too: %+v, %v", again, err)
	}
}

// TestPlacer_tier checks that a route for a tier is matched against the agent's tier, which requires reading the agent.
func TestPlacer_tier(t *testing.T) {
	h := newFixture(t)
	p := h.placer(func(o *placement.Options) {
		far := peer("globex", "stk_g1", func(q *placement.Peer) { q.Capabilities.Agents = nil })
		o.Peers, o.Peerings = peers{far}, peers{far}
	})
	for id, model := range map[string]string{"agt_p": "tier:premium", "agt_f": "tier:fast", "agt_m": "builtin/echo-1"} {
		if _, _, _, err := h.catalog.PutAgent(t.Context(), by("tnt_demo"), agent.Agent{ID: id, ModelRef: model}); err != nil {
			t.Fatal(err)
		}
	}
	h.mustPut(t, "tnt_demo", placement.Route{ID: "rte_p", Match: placement.Match{ModelTier: "premium"}, Targets: to("globex")})
	for id, local := range map[string]bool{"agt_p": false, "agt_f": true, "agt_m": true} {
		a := asked()
		a.AgentID = id
		if placed, err := p.Place(t.Context(), a, false); err != nil || placed.Local != local {
			t.Errorf("%s: %+v %v", id, placed, err)
		}
	}
}

func TestPlacer_Explain(t *testing.T) {
	h := newFixture(t)
	p := h.placer()
	placed, err := p.Explain(t.Context(), asked())
	if err != nil || placed.Local || len(placed.Targets) > 0 || len(placed.Candidates) != 2 || placed.Candidates[0].Chosen {
		t.Fatalf("no agent and no route: %+v %v", placed, err)
	}
	h.mustPut(t, "tnt_demo", placement.Route{ID: "rte_g", Targets: to("globex")})
	explained, err := p.Explain(t.Context(), asked())
	if err != nil {
		t.Fatal(err)
	}
	if verdict := explained.Candidates[0].Verdict; verdict == nil || !verdict.OK() {
		t.Errorf("the verdict on the chosen node: got %+v, want ok", verdict)
	}
	explained.Candidates[0].Verdict = nil // only an explanation has it

	placed, err = p.Place(t.Context(), asked(), false)
	if diff := cmp.Diff(placed, explained); diff != "" || err != nil {
		t.Errorf("what is explained is not what is done: %s %v", diff, err)
	}
}

// TestPlacer_alone checks that a node without peers can place runs.
func TestPlacer_alone(t *testing.T) {
	h := newFixture(t)
	p := h.placer(func(o *placement.Options) { o.Peers, o.Peerings = peers{}, peers{} })
	h.mustPut(t, "tnt_demo", placement.Route{ID: "rte_g", Targets: to("globex")})
	if _, err := p.Place(t.Context(), asked(), false); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("a route to nobody: %v", err)
	}
}

// BenchmarkPlacer measures what placement costs a create request. The first case is the one that applies to every run.
func BenchmarkPlacer(b *testing.B) {
	h := newFixture(b)
	p := h.placer()
	for i := range 50 {
		h.mustPut(b, "tnt_other", placement.Route{ID: fmt.Sprint("rte_", i), Match: placement.Match{AgentID: "agt_x"}, Targets: to("globex")})
	}
	h.mustPut(b, "tnt_demo", placement.Route{ID: "rte_g", Match: placement.Match{AgentID: agentID}, Targets: to("globex")})
	for name, a := range map[string]run.Placing{
		"no routes": with(func(a *run.Placing) { a.Auth.TenantID = "tnt_none" }),
		"50 routes": with(func(a *run.Placing) { a.Auth.TenantID = "tnt_other" }),
		"routed":    asked(),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := p.Place(b.Context(), a, false); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func with(f func(*run.Placing)) run.Placing {
	a := asked()
	f(&a)
	return a
}

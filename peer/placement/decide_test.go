package placement_test

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

const agentID = "agt_sum"

func weight(n int) *int { return &n }

// peering returns an active peering with an organisation, whose grants allow everything to tnt_demo.
func peering(org string) *registry.Peering {
	return &registry.Peering{
		ID: "prg_" + org, Organization: org, ClusterID: "clu_" + org, State: registry.PeeringActive,
		Imports: []registry.Grant{{TenantID: "tnt_" + org, LocalTenantID: "tnt_demo", Scopes: []tenancy.Scope{tenancy.RunsCreate, tenancy.RunsRead, tenancy.AgentsRead}}},
	}
}

// peer returns a node that responds, and with which there is a complete agreement.
func peer(org, stackID string, change ...func(*placement.Peer)) placement.Peer {
	p := placement.Peer{Peering: peering(org), Peer: registry.Peer{
		Info:   registry.Info{StackID: stackID, Organization: org, ClusterID: "clu_" + org, Region: "eu-1"},
		Source: registry.FromPeering, State: registry.PeerAdmitted, Reachable: true, Ready: true, FreeSlots: 4, PeeringID: "prg_" + org,
		Capabilities: &registry.Capabilities{Agents: []registry.AgentOffered{{ID: agentID}}, Models: registry.ModelsOffered{Tiers: []string{"fast"}}},
		Agreement:    &negotiation.Agreement{Usable: true, Contract: "1.2", Features: []string{"events_stream", "origin_run_ids", "runs_forward"}},
	}}
	for _, f := range change {
		f(&p)
	}
	return p
}

func asked() run.Placing {
	return run.Placing{
		AgentID: agentID, Hops: 3, Request: &run.Request{},
		Auth: &tenancy.Auth{TenantID: "tnt_demo", Principal: tenancy.Principal{ID: "usr_ann"}},
	}
}

// world returns an input with two nodes of acme, which don't host the agent, and globex, which does, with a route to it.
func world(change ...func(*placement.Input)) *placement.Input {
	in := &placement.Input{
		Asked:  asked(),
		Routes: []*placement.Route{{ID: "rte_globex", Match: placement.Match{AgentID: agentID}, Targets: []placement.Target{{Organization: "globex", Weight: weight(1)}}}},
		Here: placement.Here{StackID: "stk_a1", Organization: "acme", Nodes: []placement.Node{
			{StackID: "stk_a1", Region: "us-1"}, {StackID: "stk_a2", Region: "eu-1"},
		}},
		Peers: []placement.Peer{peer("globex", "stk_g1")},
	}
	for _, f := range change {
		f(in)
	}
	return in
}

func failed(p *placement.Decision, stackID string) (checks []string) {
	for _, c := range p.Candidates {
		if c.StackID != stackID {
			continue
		}
		for _, r := range c.Reasons {
			if !r.OK {
				checks = append(checks, r.Check)
			}
			if r.Detail == "" {
				checks = append(checks, "no detail for "+r.Check)
			}
		}
	}
	return checks
}

func TestDecide_follows(t *testing.T) {
	p := placement.Decide(world())
	want := []run.Target{{PeeringID: "prg_globex", Organization: "globex", ClusterID: "clu_globex", StackID: "stk_g1", TenantID: "tnt_globex", RouteID: "rte_globex"}}
	if p.Local || p.RouteID != "rte_globex" || !slices.Equal(p.Targets, want) {
		t.Fatalf("placed %+v", p)
	}
	if c := p.Candidates[0]; c.StackID != "stk_g1" || !c.Chosen {
		t.Errorf("the first candidate is %+v", c)
	}
	for _, id := range []string{"stk_a1", "stk_a2"} {
		if diff := cmp.Diff([]string{"route", "agent"}, failed(p, id)); diff != "" {
			t.Errorf("why not at %s: %s", id, diff)
		}
	}
	in := world()
	in.Peers[0].Agreement = &negotiation.Agreement{Usable: true, Contract: "1.2", Features: []string{"events_stream", "final_ack", "origin_run_ids", "runs_forward"}}
	if want[0].FinalAck = true; !slices.Equal(placement.Decide(in).Targets, want) {
		t.Errorf("agreed to be told of the end, and the target is %+v", placement.Decide(in).Targets)
	}
	if f := failed(p, "stk_g1"); f != nil {
		t.Errorf("the chosen one fails %v", f)
	}
}

// TestDecide_live checks that a run is only sent immediately to a node that would accept it now.
func TestDecide_live(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*placement.Peer)
		live   bool
	}{
		"free":    {func(*placement.Peer) {}, true},
		"full":    {func(p *placement.Peer) { p.FreeSlots = 0 }, true},
		"unready": {func(p *placement.Peer) { p.Ready = false }, false},
		"away":    {func(p *placement.Peer) { p.Reachable = false }, false},
	} {
		placed := placement.Decide(world(func(in *placement.Input) { in.Peers = []placement.Peer{peer("globex", "stk_g1", c.change)} }))
		if len(placed.Targets) != 1 || placed.Live != c.live {
			t.Errorf("%s: placed %+v", name, placed)
		}
	}
}

// TestDecide_refuses checks each reason that must keep a run from a peer, one at a time, and how it is named.
//
// Requirements: P4.
func TestDecide_refuses(t *testing.T) {
	only := func(f func(*placement.Peer)) func(*placement.Input) {
		return func(in *placement.Input) { in.Peers = []placement.Peer{peer("globex", "stk_g1", f)} }
	}
	auth := func(f func(*tenancy.Auth)) func(*placement.Input) {
		return func(in *placement.Input) { f(in.Asked.Auth) }
	}
	bounded := func(class, bound string) func(*placement.Input) {
		return func(in *placement.Input) {
			in.Asked.Auth.PolicyContext.DataClassification = class
			in.Peers[0].Peering.Imports[0].MaxDataClassification = bound
		}
	}
	for name, c := range map[string]struct {
		change func(*placement.Input)
		check  []string
	}{
		"no peering":              {only(func(p *placement.Peer) { p.Peering = nil }), []string{"peering", "grant", "classification"}},
		"a suspended peering":     {only(func(p *placement.Peer) { p.Peering.State = registry.PeeringSuspended }), []string{"peering"}},
		"a revoked peering":       {only(func(p *placement.Peer) { p.Peering.State = registry.PeeringRevoked }), []string{"peering"}},
		"a peer only seen":        {only(func(p *placement.Peer) { p.State = registry.PeerSeen }), []string{"peering"}},
		"another cluster's node":  {only(func(p *placement.Peer) { p.ClusterID = "clu_other" }), []string{"peering"}},
		"nothing agreed":          {only(func(p *placement.Peer) { p.Agreement = nil }), []string{"agreement"}},
		"no agreement":            {only(func(p *placement.Peer) { p.Agreement = &negotiation.Agreement{} }), []string{"agreement"}},
		"no origin run ids":       {only(func(p *placement.Peer) { p.Agreement.Features = []string{"events_stream", "runs_forward"} }), []string{"capabilities"}},
		"another agent":           {only(func(p *placement.Peer) { p.Capabilities.Agents[0].ID = "agt_other" }), []string{"agent"}},
		"no grant for the tenant": {auth(func(a *tenancy.Auth) { a.TenantID = "tnt_other" }), []string{"grant", "classification"}},
		"a grant without a scope": {only(func(p *placement.Peer) { p.Peering.Imports[0].Scopes = []tenancy.Scope{tenancy.RunsRead} }), []string{"grant"}},
		"a grant to begin only":   {only(func(p *placement.Peer) { p.Peering.Imports[0].Scopes = []tenancy.Scope{tenancy.RunsCreate} }), []string{"grant"}},
		"a grant of other agents": {only(func(p *placement.Peer) { p.Peering.Imports[0].Agents = []string{"agt_other"} }), []string{"grant"}},
		"a grant of no agents":    {only(func(p *placement.Peer) { p.Peering.Imports[0].Agents = []string{} }), []string{"grant"}},
		"too high a class":        {bounded("restricted", "confidential"), []string{"classification"}},
		"an unknown class":        {bounded("secret", ""), []string{"classification"}},
		"an unknown bound":        {bounded("public", "secret"), []string{"classification"}},
		"another region":          {auth(func(a *tenancy.Auth) { a.PolicyContext.Region = "us-1" }), []string{"region"}},
		"an unknown region": {func(in *placement.Input) {
			in.Asked.Auth.PolicyContext.Region = "eu-1"
			in.Peers[0].Region = ""
		}, []string{"region"}},
		"no hops left":                   {func(in *placement.Input) { in.Asked.Hops = 0 }, []string{"hops"}},
		"a loop":                         {func(in *placement.Input) { in.Asked.Via = []string{"clu_x", "clu_globex"} }, []string{"loop"}},
		"a later turn of a conversation": {func(in *placement.Input) { in.Asked.Features = []string{"input_messages"} }, []string{"capabilities"}},
		"a capability of the route": {func(in *placement.Input) {
			in.Routes[0].Match.RequiredCapabilities = []string{"tool_hosting"}
		}, []string{"capabilities"}},
		"a capability of the caller": {func(in *placement.Input) {
			in.Asked.Selector = &run.Selector{RequiredCapabilities: []string{"tool.hosting"}}
		}, []string{"capabilities"}},
		"another node asked for":         {func(in *placement.Input) { in.Asked.Selector = &run.Selector{StackID: "stk_g2"} }, []string{"selector"}},
		"another organization asked for": {func(in *placement.Input) { in.Asked.Selector = &run.Selector{Organization: "initech"} }, []string{"selector"}},
		"another region asked for":       {func(in *placement.Input) { in.Asked.Selector = &run.Selector{Region: "us-1"} }, []string{"region"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := placement.Decide(world(c.change))
			if p.Local || len(p.Targets) > 0 || p.Candidates[0].Chosen {
				t.Fatalf("placed: %+v", p)
			}
			if diff := cmp.Diff(c.check, failed(p, "stk_g1")); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestDecide_takes(t *testing.T) {
	for name, change := range map[string]func(*placement.Input){
		"agents that aren't told": func(in *placement.Input) { in.Peers[0].Capabilities.Agents = nil },
		"a class within the grant": func(in *placement.Input) {
			in.Asked.Auth.PolicyContext.DataClassification = "internal"
			in.Peers[0].Peering.Imports[0].MaxDataClassification = "confidential"
		},
		"no class, within any": func(in *placement.Input) { in.Peers[0].Peering.Imports[0].MaxDataClassification = "public" },
		"its region":           func(in *placement.Input) { in.Asked.Auth.PolicyContext.Region = "eu-1" },
		"a second grant that allows it": func(in *placement.Input) {
			g := &in.Peers[0].Peering.Imports
			*g = append(*g, registry.Grant{TenantID: "tnt_aaa", LocalTenantID: "tnt_demo", Scopes: []tenancy.Scope{tenancy.RunsCreate}, Agents: []string{}})
		},
		"a selector that fits": func(in *placement.Input) {
			in.Asked.Selector = &run.Selector{StackID: "stk_g1", Region: "eu-1", Organization: "globex", RequiredCapabilities: []string{"events.stream"}}
		},
		"a peer that is away":      func(in *placement.Input) { in.Peers[0].Reachable = false },
		"a peer that isn't ready":  func(in *placement.Input) { in.Peers[0].Ready = false },
		"a spare":                  func(in *placement.Input) { in.Routes[0].Targets[0].Weight = weight(0) },
		"no route, and a selector": func(in *placement.Input) { in.Routes, in.Asked.Selector = nil, &run.Selector{} },
	} {
		if p := placement.Decide(world(change)); p.Local || len(p.Targets) != 1 || p.Targets[0].TenantID != "tnt_globex" || !p.Candidates[0].Chosen {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

// TestDecide_here checks that this cluster is a possible place like others, and the default if nothing says otherwise.
func TestDecide_here(t *testing.T) {
	local := func(in *placement.Input) { in.Here.Agent = true }
	for name, c := range map[string]struct {
		change func(*placement.Input)
		chosen string // "" for a refusal
	}{
		"no route":                  {func(in *placement.Input) { in.Routes = nil }, "stk_a1"},
		"a route for others":        {func(in *placement.Input) { in.Routes[0].Match.AgentID = "agt_other" }, "stk_a1"},
		"a region of another node":  {func(in *placement.Input) { in.Routes, in.Asked.Auth.PolicyContext.Region = nil, "eu-1" }, "stk_a2"},
		"a region of nobody":        {func(in *placement.Input) { in.Routes, in.Asked.Auth.PolicyContext.Region = nil, "ap-1" }, ""},
		"the asked node is drained": {func(in *placement.Input) { in.Routes, in.Here.Nodes[0].Drained = nil, true }, "stk_a2"},
		"the asked node is silent":  {func(in *placement.Input) { in.Routes, in.Here.Nodes[0].Silent = nil, true }, "stk_a2"},
		"all that may are silent": {func(in *placement.Input) {
			in.Routes, in.Asked.Auth.PolicyContext.Region, in.Here.Nodes[1].Silent = nil, "eu-1", true
		}, "stk_a2"},
		"a tie goes to us": {func(in *placement.Input) { in.Routes, in.Asked.Selector = nil, &run.Selector{} }, "stk_a1"},
		"a node asked for": {func(in *placement.Input) { in.Routes, in.Asked.Selector = nil, &run.Selector{StackID: "stk_a2"} }, "stk_a2"},
		"a spare for who is away": {func(in *placement.Input) {
			in.Routes[0].Targets = append(in.Routes[0].Targets, placement.Target{Local: true, Weight: weight(0)})
			in.Peers[0].Reachable = false
		}, "stk_a1"},
		"a spare for who is there": {func(in *placement.Input) {
			in.Routes[0].Targets = append(in.Routes[0].Targets, placement.Target{Local: true, Weight: weight(0)})
		}, "stk_g1"},
		"our organization by name": {func(in *placement.Input) { in.Routes[0].Targets[0].Organization = "acme" }, "stk_a1"},
		"our node by name": {func(in *placement.Input) {
			in.Routes[0].Targets[0] = placement.Target{StackID: "stk_a2", Weight: weight(1)}
		}, "stk_a2"},
		"a route elsewhere stays one": {func(in *placement.Input) { in.Peers = nil }, ""},
	} {
		p := placement.Decide(world(local, c.change))
		chosen := ""
		if p.Candidates[0].Chosen {
			chosen = p.Candidates[0].StackID
		}
		if chosen != c.chosen || p.Local != (chosen == "stk_a1" || chosen == "stk_a2") || p.Local && len(p.Targets) > 0 {
			t.Errorf("%s: chosen %q of %+v", name, chosen, p)
		}
	}
	if p := placement.Decide(world(local, func(in *placement.Input) { in.Routes, in.Asked.Selector = nil, &run.Selector{StackID: "stk_a2"} })); p.StackID != "stk_a2" {
		t.Errorf("a node that was asked for by name is told as %q", p.StackID)
	}
}

// TestDecide_silent checks that a node of this cluster that doesn't answer isn't told as one to which the run may go.
func TestDecide_silent(t *testing.T) {
	p := placement.Decide(world(func(in *placement.Input) { in.Here.Agent, in.Routes, in.Here.Nodes[1].Silent = true, nil, true }))
	if got := failed(p, "stk_a2"); !slices.Equal(got, []string{"live"}) {
		t.Errorf("against a silent node there is %v: %+v", got, p.Candidates)
	}
}

// TestDecide_specific checks that only the most specific route applies.
//
// Requirements: P4.
func TestDecide_specific(t *testing.T) {
	route := func(id string, m placement.Match, org string) *placement.Route {
		return &placement.Route{ID: id, Match: m, Targets: []placement.Target{{Organization: org, Weight: weight(1)}}}
	}
	in := world()
	in.Asked.Request.Context.Labels = map[string]string{"team": "red", "env": "prod"}
	in.Asked.Auth.PolicyContext.DataClassification = "internal"
	in.Routes = []*placement.Route{
		route("rte_z", placement.Match{}, "globex"),
		route("rte_b", placement.Match{AgentID: agentID}, "globex"),
		route("rte_a", placement.Match{AgentID: agentID}, "globex"),
		route("rte_c", placement.Match{Labels: map[string]string{"team": "red", "env": "prod"}, AgentID: agentID}, "nobody"),
		route("rte_0", placement.Match{Labels: map[string]string{"team": "blue"}, AgentID: agentID, DataClassification: "internal", Region: "eu-1"}, "globex"),
		route("rte_1", placement.Match{ModelTier: "premium", AgentID: agentID, DataClassification: "internal", Labels: map[string]string{"team": "red"}}, "globex"),
	}
	for _, want := range []string{"rte_c", "rte_a", "rte_b", "rte_z"} {
		p := placement.Decide(in)
		if p.RouteID != want {
			t.Fatalf("the rule is %s, want %s", p.RouteID, want)
		}
		if (want == "rte_c") != (len(p.Targets) == 0) {
			t.Errorf("by %s it goes to %+v", want, p.Targets)
		}
		in.Routes = slices.DeleteFunc(in.Routes, func(r *placement.Route) bool { return r.ID == want })
	}
	in.Routes = []*placement.Route{route("rte_t", placement.Match{ModelTier: "premium"}, "globex")}
	for _, tier := range []string{"premium", "fast"} {
		in.Asked.Selector = &run.Selector{PreferredModelTier: tier}
		if p := placement.Decide(in); (p.RouteID == "rte_t") != (tier == "premium") {
			t.Errorf("tier %s: route %q", tier, p.RouteID)
		}
	}
}

// TestDecide_order checks that peers that respond go before those that don't, that each cluster is asked once, and that a
// preferred tier is considered.
func TestDecide_order(t *testing.T) {
	in := world()
	in.Routes[0].Targets = []placement.Target{{Organization: "globex", Weight: weight(1000)}, {Organization: "initech", Weight: weight(1)}, {Organization: "hooli", Weight: weight(0)}}
	in.Routes[0].LostAfterMS = 5000
	in.Peers = []placement.Peer{
		peer("globex", "stk_g1", func(p *placement.Peer) { p.Reachable = false }), peer("globex", "stk_g2", func(p *placement.Peer) { p.Ready = false }),
		peer("initech", "stk_i1"), peer("initech", "stk_i2"), peer("hooli", "stk_h1"),
	}
	p := placement.Decide(in)
	var got []string
	for _, target := range p.Targets {
		got = append(got, target.StackID[:5])
		if target.LostAfterMS != 5000 {
			t.Errorf("%s is lost after %d ms", target.StackID, target.LostAfterMS)
		}
	}
	if diff := cmp.Diff([]string{"stk_i", "stk_h", "stk_g"}, got); diff != "" {
		t.Error(diff)
	}
	if p.Targets[2].StackID != "stk_g2" {
		t.Errorf("globex is asked at %s, which doesn't answer", p.Targets[2].StackID)
	}
	in.Peers[3].FreeSlots, in.Peers[2].FreeSlots = 0, 0
	if p := placement.Decide(in); p.Targets[0].Organization != "hooli" {
		t.Errorf("initech has no room, the spare has, and it goes to %s", p.Targets[0].Organization)
	}
	in.Peers[2].FreeSlots = 1
	if p := placement.Decide(in); p.Targets[0].StackID != "stk_i1" {
		t.Errorf("one node of initech has room, and it goes to %s", p.Targets[0].StackID)
	}
	in.Asked.Selector = &run.Selector{PreferredModelTier: "premium"}
	in.Peers[4].Capabilities.Models.Tiers = []string{"fast", "premium"}
	if p := placement.Decide(in); p.Targets[0].Organization != "hooli" {
		t.Errorf("the preferred tier is had at hooli, and it goes to %s", p.Targets[0].Organization)
	}
}

// TestDecide_fallback checks that this cluster can also be a target after others, only once, and at the node that the route
// names.
//
// Requirements: P4.
func TestDecide_fallback(t *testing.T) {
	in := world(func(in *placement.Input) { in.Here.Agent = true })
	for want, target := range map[run.Target]placement.Target{
		{Local: true, Organization: "acme"}:                    {Local: true, Weight: weight(0)},
		{Local: true, Organization: "acme", StackID: "stk_a2"}: {StackID: "stk_a2", Weight: weight(0)},
	} {
		in.Routes[0].Targets = []placement.Target{{Organization: "globex", Weight: weight(1)}, target}
		want.RouteID = "rte_globex"
		if p := placement.Decide(in); p.Local || len(p.Targets) != 2 || p.Targets[0].Organization != "globex" || p.Targets[1] != want {
			t.Errorf("placed %+v", p)
		}
	}
}

// TestDecide_weights checks that each target gets its share of many sessions, and that a session stays at its target.
//
// Requirements: P4.
func TestDecide_weights(t *testing.T) {
	in := world(func(in *placement.Input) { in.Here.Agent = true })
	in.Routes[0].Targets = []placement.Target{{Local: true, Weight: weight(6)}, {Organization: "globex", Weight: weight(3)}, {StackID: "stk_i1", Weight: weight(1)}}
	in.Peers = append(in.Peers, peer("globex", "stk_g2"), peer("initech", "stk_i1"))
	const n = 4000
	first := map[string]string{}
	share := map[string]float64{}
	for i := range n {
		in.Asked.Request.Context.SessionID = fmt.Sprintf("ses_%d", i)
		in.Asked.Auth.Principal.ID = fmt.Sprintf("usr_%d", i%7)
		p := placement.Decide(in)
		first[in.Asked.Request.Context.SessionID] = p.Candidates[0].Organization
		share[p.Candidates[0].Organization] += 1.0 / n
		if p.Candidates[0].StackID == "stk_a2" {
			t.Fatal("it left the node that was asked for no reason")
		}
	}
	for org, want := range map[string]float64{"acme": 0.6, "globex": 0.3, "initech": 0.1} {
		if math.Abs(share[org]-want) > 0.03 {
			t.Errorf("%s gets %.3f of the runs, want %.1f", org, share[org], want)
		}
	}
	// A changed weight moves only the sessions that have to move.
	in.Routes[0].Targets[2].Weight = weight(2)
	for i := range n {
		in.Asked.Request.Context.SessionID = fmt.Sprintf("ses_%d", i)
		now, before := placement.Decide(in).Candidates[0].Organization, first[in.Asked.Request.Context.SessionID]
		if now != before && now != "initech" {
			t.Fatalf("session %d moved from %s to %s when initech's weight rose", i, before, now)
		}
	}
}

// TestDecide_namesake checks that a node doesn't receive runs for another organisation's node by using the same name, which its
// owner can choose freely.
func TestDecide_namesake(t *testing.T) {
	in := world(func(in *placement.Input) {
		in.Routes[0].Targets = []placement.Target{{StackID: "stk_g1", Weight: weight(1)}}
		in.Peers = append(in.Peers, peer("mallory", "stk_g1"), peer("mallory", "stk_a1"))
	})
	if p := placement.Decide(in); len(p.Targets) > 0 {
		t.Errorf("a name of two leads to %+v", p.Targets)
	}
	in.Routes[0].Targets = append(in.Routes[0].Targets, placement.Target{Organization: "globex", Weight: weight(0)})
	if p := placement.Decide(in); len(p.Targets) != 1 || p.Targets[0].Organization != "globex" {
		t.Errorf("by the organisation's name it goes to %+v", p.Targets)
	}
	in.Routes, in.Here.Agent = nil, true
	for _, selector := range []run.Selector{{StackID: "stk_a1"}, {StackID: "stk_g1"}, {StackID: "stk_g1", Organization: "globex"}} {
		in.Asked.Selector = &selector
		for _, target := range placement.Decide(in).Targets {
			if target.Organization != selector.Organization {
				t.Errorf("the wish %+v leads to %+v", selector, target)
			}
		}
	}
	if p := placement.Decide(in); len(p.Targets) != 1 {
		t.Errorf("with the organisation said, it goes to %+v", p.Targets)
	}
	in.Asked.Selector = nil
	in.Routes = []*placement.Route{{ID: "rte_s", Targets: []placement.Target{{StackID: "stk_a1", Weight: weight(1)}}}}
	if p := placement.Decide(in); !p.Local || p.StackID != "stk_a1" {
		t.Errorf("our own node's name leads to %+v", p)
	}
	in.Peers[1].State = registry.PeerSuspended
	in.Routes[0].Targets[0].StackID = "stk_g1"
	if p := placement.Decide(in); len(p.Targets) != 1 || p.Targets[0].Organization != "globex" {
		t.Errorf("with the other one suspended it goes to %+v", p.Targets)
	}
}

// After two organisations have paired again, a refusal explains the current peering, not the revoked one.
func TestDecide_pairedAgain(t *testing.T) {
	revoked := peer("globex", "stk_g1", func(p *placement.Peer) {
		p.State = registry.PeerRevoked
		p.PeeringID = "prg_earlier"
		p.Peering.ID = "prg_earlier"
		p.Peering.State = registry.PeeringRevoked
		p.Peering.Imports = nil
	})

	cases := map[string]struct {
		change  func(*placement.Input)
		missing []string
	}{
		"suspended": {
			change:  func(in *placement.Input) { in.Peers[0].Peering.State = registry.PeeringSuspended },
			missing: []string{"peering:globex"},
		},
		"no grant yet": {
			change:  func(in *placement.Input) { in.Peers[0].Peering.Imports = nil },
			missing: []string{"grant:tnt_demo"},
		},
		"no node has responded": {
			change: func(in *placement.Input) {
				in.Peers = nil
				in.Unmet = []registry.Peer{{Info: registry.Info{Organization: "globex"}, State: registry.PeerAdmitted}}
			},
			missing: []string{"live:globex"},
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			want := placement.Decide(world(c.change))
			if !slices.Equal(want.Missing, c.missing) {
				t.Fatalf("without the revoked peering, %v is missing, want %v", want.Missing, c.missing)
			}

			got := placement.Decide(world(c.change, func(in *placement.Input) { in.Peers = append(in.Peers, revoked) }))
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v with the candidates %+v, want %+v", got, got.Candidates, want)
			}
		})
	}

	alone := placement.Decide(world(func(in *placement.Input) { in.Peers = []placement.Peer{revoked} }))
	if !slices.Contains(failed(alone, "stk_g1"), "peering") {
		t.Errorf("without a new peering, got the candidates %+v, want the revoked one", alone.Candidates)
	}
}

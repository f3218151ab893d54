package placement

import (
	"cmp"
	"context"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// subcontracting is the feature that lets a peer's agents call further organisations with the
// origin's consent, and lets calls wait over several hops.
const subcontracting = "subcontracting"

// noHopsLeft says why a run may not cross another organisation, and how to allow it.
func noHopsLeft(a *run.Placing) string {
	switch {
	case a.Subcontracted:
		return "The run belongs to another organisation's request, which does not allow subcontracting. The original " +
			"caller must set max_hops to 2 or more (runs create --max-hops). For an offer, the seller must also update it " +
			"with --subcontracts, and the buyer must accept it again."
	case len(a.Via) > 0:
		return "The run can't be forwarded to another organisation: it has reached max_hops, or the offer was made without " +
			"--subcontracts."
	}
	return "The run can't be forwarded to another organisation: max_hops is 0 in run_options, in the agent's " +
		"run_defaults or in a parent run."
}

// applyAgentHops lowers a.Hops to the default of the local agent, unless the request has its own
// max_hops. It returns the default that applies, or nil.
func applyAgentHops(a *run.Placing, own *agent.Agent) *int {
	defaults, err := agent.ParseRunDefaults(own.RunDefaults)
	if err != nil || defaults.MaxHops == nil || a.Request.Options.MaxHops != nil {
		return nil
	}
	a.Hops = min(a.Hops, *defaults.MaxHops)
	return defaults.MaxHops
}

// errLoop refuses a run from another organisation that has nowhere left to go.
func (d *Decision) errLoop(a *run.Placing) error {
	why := "Forwarding loop detected: every remaining target has already been visited or would exceed the hop limit."
	if slices.Contains(d.Missing, "hops") {
		why += " " + d.noHops
	}
	return fault.New(fault.LoopDetected, "%s", why).With("via", a.Via).Because(d.refusal())
}

// ClusterOf returns the id of a paired organisation's cluster, or "" if no node of it is known.
func (p *Placer) ClusterOf(organization string) (clusterID string) {
	for _, peer := range p.related(p.o.Peers.ByName([]string{organization}, nil)) {
		if peer.Peering != nil {
			clusterID = cmp.Or(peer.Peering.ClusterID, peer.ClusterID)
		}
	}
	return clusterID
}

// checkSubcontracting notes that a place which takes the tenant's own runs may not take those of
// agents that work for its partners.
func (d *decision) checkSubcontracting(o *option) {
	if d.hostsPartners {
		o.pass("subcontracting",
			"A child of a partner's run can go to this peer only if the partner allows subcontracting; use called_for "+
				"(--called-for) to check that case.")
	}
}

// hostsPartners reports whether an explanation is for a tenant into which a partner has a grant.
func hostsPartners(in *Input) bool {
	into := func(g registry.Grant) bool { return g.LocalTenantID == in.Asked.Auth.TenantID }
	return in.Asked.Explain && !in.Asked.Subcontracted && slices.ContainsFunc(in.Peers, func(p Peer) bool {
		return p.Peering != nil && slices.ContainsFunc(p.Peering.Exports, into)
	})
}

// maxRouted limits Capabilities.RoutedAgents.
const maxRouted = 200

// AddPassedOn adds the agents to caps whose runs the tenant's routes pass on under a grant. Those
// that the grant names count as hosted. A grant for all agents doesn't cover what the tenant has
// bought, and names none if it withholds the host's work.
func (r *Routes) AddPassedOn(ctx context.Context, g *registry.Grant, caps *registry.Capabilities) error {
	routes, err := r.of(ctx, g.LocalTenantID, false)
	for _, route := range routes {
		if !slices.ContainsFunc(route.Targets, func(t Target) bool { return !t.Local && (t.Terms == nil || g.Agents != nil) }) {
			continue
		}
		routed := route.Match.AgentID
		for _, agentID := range g.Agents {
			if routed != "" && routed != agentID {
				continue
			}
			if !slices.ContainsFunc(caps.Agents, func(a registry.AgentOffered) bool { return a.ID == agentID }) {
				caps.Agents = append(caps.Agents, registry.AgentOffered{ID: agentID})
			}
		}
		if routed == "" || g.Withholds() || len(caps.RoutedAgents) >= maxRouted {
			routed = registry.AnyAgent
		}
		if g.Agents == nil && !caps.PassesOn(routed) {
			caps.RoutedAgents = append(caps.RoutedAgents, routed)
		}
	}
	return err
}

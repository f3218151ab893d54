package peers

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/negotiation"
)

// Without --all, "peers get" shortens lists to this many items.
const (
	maxFeatures = 32
	maxNames    = 8
	maxOffers   = 5
	maxGrants   = 3
)

// identityFacts says who the peer is, and whether runs can go there.
func (r *peerReport) identityFacts() []fact {
	p := r.peer
	list := []fact{{"organisation", p.Organization}, {"usable", usableWithReason(p)}}
	if r.all || !p.Reachable {
		list = append(list, fact{"reachable", cli.YesNo(p.Reachable, p.Reason)})
	}

	if !r.all {
		return list
	}

	return append(list,
		fact{"ready", cli.YesNo(p.Ready, "")},
		fact{"free slots", strconv.Itoa(p.FreeSlots)},
		fact{"stack", p.StackID},
		fact{"trust domain", p.TrustDomain},
		fact{"cluster", p.ClusterID},
		fact{"environment", p.Environment},
		fact{"source", p.Source},
		fact{"state", p.State},
		fact{"peering", p.PeeringID},
	)
}

// usableWithReason is like usable, and says why a peer that responds can't take runs.
func usableWithReason(p *client.KnownPeer) string {
	verdict := usable(p)

	switch {
	case verdict != "no" || !p.Reachable:
		return verdict
	case p.State != "admitted":
		return "no: the peering is " + p.State
	case !p.Agreement.Usable:
		return "no: the negotiation failed"
	case len(p.Capabilities.Grants) == 0:
		return "no: nothing granted"
	}
	return "no: no grant allows runs"
}

// agreementFacts describes the result of the negotiation. It names each feature once.
func (r *peerReport) agreementFacts() []fact {
	agreement := r.peer.Agreement
	if agreement == nil {
		return []fact{{"agreement", "none yet: the peer has not reported its capabilities"}}
	}

	protocol := "none"
	if agreement.Contract != "" && agreement.APIVersion != "" {
		protocol = "contract " + agreement.Contract + ", API " + agreement.APIVersion
	}

	list := []fact{
		{"agreed protocol", protocol},
		{"agreed features", cmp.Or(r.names(agreement.Features, maxFeatures), "none")},
	}
	list = append(list, r.missingFacts(agreement.Missing)...)

	differing := peerstate.Differing(r.nodes, agreement)
	if len(differing) > 0 {
		text := r.names(differing, maxNames) + "; the agreement above is with " + r.peer.StackID
		list = append(list, fact{"differs for", text})
	}

	if r.all && r.peer.Capabilities != nil {
		list = append(list, unagreedFacts(r.peer.Capabilities, agreement)...)
	}
	return list
}

// missingFacts says what the agreement lacks, and why. Without --all, names with the same reason share
// a row, because another implementation may lack most features.
func (r *peerReport) missingFacts(missing []client.Missing) (list []fact) {
	if r.all {
		for _, m := range missing {
			list = append(list, fact{"missing", m.Name + ": " + m.Reason})
		}
		return list
	}

	byReason := peerstate.MissingByReason(missing)
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		list = append(list, fact{"missing", set(byReason[reason]) + ": " + reason})
	}
	return list
}

// unagreedFacts lists the versions that a peer speaks, and its features that the agreement doesn't name.
func unagreedFacts(c *client.Capabilities, agreement *client.Agreement) []fact {
	supported := make(map[string]bool)
	for name, yes := range c.Supports {
		name = negotiation.Canonical(name)
		supported[name] = supported[name] || yes
	}

	for _, name := range agreement.Features {
		delete(supported, name)
	}
	for _, m := range agreement.Missing {
		delete(supported, m.Name)
	}

	var with, without []string
	for name, yes := range supported {
		if yes {
			with = append(with, name)
		} else {
			without = append(without, name)
		}
	}

	list := []fact{{"speaks contract", c.Contract.Min + " to " + c.Contract.Max}}
	if len(with) > 0 {
		list = append(list, fact{"also supports", set(with)})
	}
	if len(without) > 0 {
		list = append(list, fact{"doesn't support", set(without)})
	}
	return list
}

// capabilityFacts describes the peer's models, agents and tools, as far as its grants disclose them.
func (r *peerReport) capabilityFacts() []fact {
	c := r.peer.Capabilities
	if c == nil {
		return nil
	}

	var agents, tools []string
	for _, agent := range c.Agents {
		name := agent.ID
		if r.all && agent.Version != "" {
			name += " " + agent.Version
		}
		agents = append(agents, name)
	}
	for _, tool := range c.Tools {
		tools = append(tools, tool.ID)
	}

	disclosed := func(list []string) string { return cmp.Or(r.names(list, maxNames), "none disclosed") }
	list := []fact{
		{"model tiers", cmp.Or(r.names(c.Models.Tiers, maxNames), "none")},
		{"agents", disclosed(agents)},
		{"tools", disclosed(tools)},
	}
	if !r.all {
		return list
	}

	list = append(list, fact{"model backends", disclosed(c.Models.Backends)})
	for _, name := range slices.Sorted(maps.Keys(c.Limits)) {
		list = append(list, fact{"limit " + name, strconv.FormatInt(c.Limits[name], 10)})
	}
	return append(list, fact{"digest", c.Digest})
}

// offerFacts lists the peer's offers with their prices, and with their tenants if those differ.
func (r *peerReport) offerFacts(ctx context.Context) []fact {
	if r.peer.Capabilities == nil {
		return nil
	}

	offers := r.peer.Capabilities.Offers
	severalTenants := slices.ContainsFunc(offers, func(o client.OfferSummary) bool {
		return o.TenantID != offers[0].TenantID
	})

	shown := offers
	if !r.all {
		shown = offers[:min(len(offers), maxOffers)]
	}
	titles := r.offerTitles(ctx, shown)

	var list []fact
	for _, o := range shown {
		text := r.peer.Organization + "/" + o.AgentID
		if title := titles[offerKey{o.TenantID, o.AgentID}]; title != "" {
			text += " (" + cli.Truncate(title, 60) + ")"
		}
		if severalTenants || r.all {
			text += ", for " + o.TenantID
		}

		list = append(list, fact{"offer", text}, fact{"  price", prices(o.Terms, o.Announced)})
	}

	if omitted := len(offers) - len(shown); omitted > 0 {
		list = append(list, fact{"offers", more(omitted)})
	}
	return list
}

// grantFacts describes what the peer lets the caller's tenant do, or all tenants for a platform
// administrator.
func (r *peerReport) grantFacts() []fact {
	c := r.peer.Capabilities

	switch {
	case c == nil || r.peer.Source == "member":
		return nil
	case c.Grants == nil:
		return []fact{{"grants", "not reported by the peer"}}
	case len(c.Grants) == 0:
		return []fact{{"grants", "nothing granted"}}
	}

	var list []fact
	for i, g := range c.Grants {
		if i == maxGrants && !r.all {
			return append(list, fact{"grants", more(len(c.Grants) - i)})
		}

		list = append(list, fact{"grant", fmt.Sprintf("our %s acts as their %s", g.TenantID, g.LocalTenantID)})
		list = append(list, fact{"  may run", r.grantedAgents(&g)})
		list = append(list, fact{"  scopes", cmp.Or(set(g.Scopes), "none")})

		if limits := grantLimits(&g); len(limits) > 0 {
			list = append(list, fact{"  limits", strings.Join(limits, " ")})
		}

		for _, b := range c.ExhaustedBudgets {
			if b.TenantID == g.TenantID {
				list = append(list, fact{"  budget", "used up until " + cli.Cell(b.ResetsAt)})
			}
		}
	}
	return list
}

// grantedAgents says which agents a grant allows to be run.
func (r *peerReport) grantedAgents(g *client.Grant) string {
	switch {
	case !peerstate.AllowsRuns(*g):
		return "no agents"
	case g.Agents == nil:
		return "all agents"
	}
	return r.names(g.Agents, maxNames)
}

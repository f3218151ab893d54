// Package peerstate interprets what the API reports about peers, so that the command line and the
// console come to the same conclusions.
package peerstate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// The states of a node that has no fault. A peer without a grant may only send us runs.
const (
	Usable  = "usable"
	NoGrant = "no grant"
)

// FeaturesPage is the part of the manual that explains each negotiated feature.
const FeaturesPage = "docs/reference/federation.md#features"

// Of returns the verdict on a node in a word or two: Usable, or else the obstacle.
func Of(node *client.KnownPeer) string {
	switch {
	case node.State != "admitted":
		return node.State
	case rejects(node.Verdict):
		return string(Rejected)
	case !node.Reachable:
		return "unreachable"
	case node.Verdict.Blocks():
		return strings.ReplaceAll(node.Verdict.Code, "_", " ")
	}
	return Usable
}

// Faulty reports whether a node has a problem.
func Faulty(node *client.KnownPeer) bool {
	return !slices.Contains([]string{Usable, NoGrant}, Of(node))
}

// TargetStates returns the states of a route's target, with the code of its verdict for "ineligible".
func TargetStates(t *client.TargetStats) []string {
	states := slices.Clone(t.States)
	if i := slices.Index(states, "ineligible"); i >= 0 && t.Verdict != nil {
		states[i] = t.Verdict.Code
	}
	return states
}

// AllowsRuns reports whether a grant has the scopes that a forwarded run needs, and at least one agent.
func AllowsRuns(g client.Grant) bool {
	hasScopes := slices.Contains(g.Scopes, "runs:create") && slices.Contains(g.Scopes, "runs:read")
	hasAgents := g.Agents == nil || len(g.Agents) > 0

	return hasScopes && hasAgents
}

// Differing returns the IDs of the nodes that have negotiated a different contract or different
// features, as happens during a peer's rolling upgrade.
func Differing(nodes []client.KnownPeer, agreement *client.Agreement) (stackIDs []string) {
	for _, n := range nodes {
		if n.Agreement == nil {
			continue
		}

		if n.Agreement.Contract != agreement.Contract || !slices.Equal(n.Agreement.Features, agreement.Features) {
			stackIDs = append(stackIDs, n.StackID)
		}
	}
	return stackIDs
}

// MissingByReason groups the names of missing features by the reason why they are missing.
func MissingByReason(missing []client.Missing) map[string][]string {
	byReason := make(map[string][]string)
	for _, m := range missing {
		byReason[m.Reason] = append(byReason[m.Reason], m.Name)
	}
	return byReason
}

// Listed reports whether an unreachable address belongs to one of the nodes.
func Listed(nodes []client.KnownPeer, away client.AwayPeer) bool {
	return slices.ContainsFunc(nodes, func(n client.KnownPeer) bool {
		return n.StackID == away.StackID || n.Address == away.Address
	})
}

// OmittedAgents says for which tenants a node hasn't listed its agents, or returns "".
func OmittedAgents(node *client.KnownPeer) string {
	const named = 3

	if node.Capabilities == nil || len(node.Capabilities.AgentsOmittedFor) == 0 {
		return ""
	}
	if node.Source == "member" {
		return "only the first 500 agents are listed"
	}

	tenants := node.Capabilities.AgentsOmittedFor
	text := strings.Join(tenants[:min(len(tenants), named)], ", ")
	if len(tenants) > named {
		text += fmt.Sprintf(" and %d more tenants", len(tenants)-named)
	}
	return "list omitted for " + text + ": more than 500 agents"
}

// UnlistedAgents returns the agents that a node's grants and offers name, although the node's list
// of agents lacks them. A grant discloses that list only with certain scopes. Missing agents are left out.
func UnlistedAgents(c *client.Capabilities) (agentIDs []string) {
	for _, g := range c.Grants {
		discloses := slices.Contains(g.Scopes, "runs:forward") || slices.Contains(g.Scopes, "agents:read")
		if AllowsRuns(g) && !discloses {
			agentIDs = append(agentIDs, slices.DeleteFunc(slices.Clone(g.Agents), func(agentID string) bool {
				return slices.Contains(c.MissingAgents, client.MissingAgent{TenantID: g.TenantID, AgentID: agentID})
			})...)
		}
	}
	for _, offer := range c.Offers {
		agentIDs = append(agentIDs, offer.AgentID)
	}

	for _, agent := range c.Agents {
		agentIDs = slices.DeleteFunc(agentIDs, func(agentID string) bool { return agentID == agent.ID })
	}
	return slices.Compact(slices.Sorted(slices.Values(agentIDs)))
}

// Buys returns the agents that a peer may run here, by its offers and by the grants of its peerings.
func Buys(offers []client.Offer, peerings ...*client.Peering) (agentIDs []string) {
	for _, o := range offers {
		if o.Granted {
			agentIDs = append(agentIDs, o.AgentID)
		}
	}

	for _, p := range peerings {
		for _, g := range p.Exports {
			switch {
			case !AllowsRuns(g):
			case g.Agents == nil:
				agentIDs = append(agentIDs, "all agents of "+g.LocalTenantID)
			default:
				agentIDs = append(agentIDs, g.Agents...)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(agentIDs)))
}

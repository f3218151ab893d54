// Package peerstate interprets what the API reports about peers, so that the command line and the
// console come to the same conclusions.
package peerstate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// The states of a node that responds, and with which the negotiation has succeeded.
const (
	Usable  = "usable"
	NoGrant = "no grant"
)

// Of returns Usable if the caller can send runs to a node, and otherwise names the obstacle.
func Of(node *client.KnownPeer) string {
	switch {
	case node.State != "admitted":
		return node.State
	case !node.Reachable:
		return "unreachable"
	case node.Agreement == nil:
		return "unknown"
	case !node.Agreement.Usable:
		return "not usable"
	case lacksRunGrant(node):
		return NoGrant
	}
	return Usable
}

// lacksRunGrant reports whether a peer has reported its grants, and none of them lets the caller run
// an agent. Members of the caller's own cluster need no grant.
func lacksRunGrant(node *client.KnownPeer) bool {
	if node.Source == "member" || node.Capabilities == nil || node.Capabilities.Grants == nil {
		return false
	}

	return !slices.ContainsFunc(node.Capabilities.Grants, AllowsRuns)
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

// FeaturesPage is the part of the manual that explains each negotiated feature.
const FeaturesPage = "docs/reference/federation.md#features"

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

// UnlistedAgents returns the agents that a node's grants and offers name, although its list of agents
// lacks them. A grant discloses that list only with certain scopes.
func UnlistedAgents(c *client.Capabilities) (agentIDs []string) {
	for _, g := range c.Grants {
		discloses := slices.Contains(g.Scopes, "runs:forward") || slices.Contains(g.Scopes, "agents:read")
		if AllowsRuns(g) && !discloses {
			agentIDs = append(agentIDs, g.Agents...)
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

package partners

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// This file has the views of federation.part.html, which shows the facts of "agentos peers get".

// maxNames is the number of features, agents or tools that a list shows.
const maxNames = 50

// State returns the state of one of the partner's nodes.
func (*Partner) State(node client.KnownPeer) string { return peerstate.Of(&node) }

// Silent returns the addresses that don't respond, and that belong to no known node.
func (p *Partner) Silent() []client.AwayPeer {
	return slices.DeleteFunc(slices.Clone(p.Away), func(a client.AwayPeer) bool { return peerstate.Listed(p.Nodes, a) })
}

// ReachableNodes counts the nodes that respond.
func (p *Partner) ReachableNodes() (count int) {
	for _, n := range p.Nodes {
		if n.Reachable {
			count++
		}
	}
	return count
}

// Negotiation describes what was agreed with a node, and the capabilities that the node has reported.
type Negotiation struct {
	*client.Agreement
	StackID string
	// Count says how many features were agreed.
	Count string
	// Differing lists the partner's nodes that have a different agreement.
	Differing            []string
	MissingByReason      map[string][]string
	Tiers, Agents, Tools []string
	// OmittedAgents says why Agents is incomplete, or is "".
	OmittedAgents string
}

// FeaturesPage returns the part of the manual that explains the features.
func (*Negotiation) FeaturesPage() string { return peerstate.FeaturesPage }

// Effect says what the lack of a feature prevents, or returns "".
func (*Negotiation) Effect(feature string) string { return peerstate.WithoutFeature(feature) }

// Negotiation returns the result of the negotiation with the partner's best node, or nil.
func (p *Partner) Negotiation() *Negotiation {
	node := p.Best()
	if node == nil || node.Agreement == nil {
		return nil
	}

	n := &Negotiation{
		Agreement:       node.Agreement,
		StackID:         node.StackID,
		Count:           peerstate.CountFeatures(node),
		Differing:       peerstate.Differing(p.Nodes, node.Agreement),
		MissingByReason: peerstate.MissingByReason(node.Agreement.Missing),
	}
	if node.Capabilities == nil {
		return n
	}

	n.OmittedAgents = peerstate.OmittedAgents(node)
	n.Tiers = node.Capabilities.Models.Tiers
	n.Agents = peerstate.UnlistedAgents(node.Capabilities)
	for _, agent := range node.Capabilities.Agents {
		n.Agents = append(n.Agents, agent.ID)
	}
	for _, tool := range node.Capabilities.Tools {
		n.Tools = append(n.Tools, tool.ID)
	}
	return n
}

// List formats a set of names in sorted order, and shortens a long set.
func (*Negotiation) List(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:maxNames], ", ") + " and " + ui.Count(len(names)-maxNames) + " more"
}

// Grant is a grant in either direction.
type Grant struct {
	client.Grant
	// Caller is the tenant that sends runs, and Host is the tenant that it acts as. Both are ORG/TENANT.
	Caller, Host string
	// Used is the spent part of the budget. It is known only for grants that this cluster gives.
	Used *ui.Meter
	// ExhaustedUntil is set if the peer has reported that the budget is used up.
	ExhaustedUntil *time.Time
}

// MayRun says which agents the grant allows to be run.
func (g Grant) MayRun() string {
	if !peerstate.AllowsRuns(g.Grant) {
		return "no agents"
	}
	return cmp.Or(strings.Join(g.Agents, ", "), "all agents")
}

// Exports returns the grants that our organisation gives in a peering.
func Exports(ours string, p *client.Peering) (grants []Grant) {
	for _, g := range p.Exports {
		grants = append(grants, Grant{
			Grant: g, Caller: p.Organization + "/" + g.TenantID, Host: ours + "/" + g.LocalTenantID,
			Used: ui.GrantMeter(p, g.TenantID),
		})
	}
	return grants
}

// ReportsGrants distinguishes a partner that grants nothing from a partner whose grants are unknown.
func (p *Partner) ReportsGrants() bool {
	node := p.Best()
	return node != nil && node.Capabilities != nil && node.Capabilities.Grants != nil
}

// GrantsTo returns what the partner grants to the reader's tenant in our organisation, or to all of
// our tenants if the reader is a platform administrator.
func (p *Partner) GrantsTo(ours string) (grants []Grant) {
	if !p.ReportsGrants() {
		return nil
	}

	reported := p.Best().Capabilities
	for _, g := range reported.Grants {
		grant := Grant{Grant: g, Caller: ours + "/" + g.TenantID, Host: p.Name + "/" + g.LocalTenantID}
		for _, budget := range reported.ExhaustedBudgets {
			if budget.TenantID == g.TenantID {
				grant.ExhaustedUntil = &budget.ResetsAt
			}
		}
		grants = append(grants, grant)
	}
	return grants
}

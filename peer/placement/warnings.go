package placement

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// maxOverlaps limits the overlaps that one response describes: 200 routes can have 19,900.
const maxOverlaps = 50

// unreadableRoutes stands in for the result of a check, whose absence would look like approval.
const unreadableRoutes = "The tenant's routes could not be read, so they were not checked; try again."

// OverlapWarnings describes the overlaps in which one of the given routes wins or loses runs. They
// take the place of the tenant's stored routes with the same ids.
func (p *Placer) OverlapWarnings(ctx context.Context, tenantID string, given ...*Route) (warnings []string) {
	stored, err := p.o.Routes.of(ctx, tenantID, false)
	if err != nil {
		return []string{unreadableRoutes}
	}

	isGiven := make(map[string]bool, len(given))
	for _, route := range given {
		isGiven[route.ID] = true
	}
	others := slices.DeleteFunc(slices.Clone(stored), func(r *Route) bool { return isGiven[r.ID] })

	overlaps := findOverlaps(sorted(append(others, given...)), p.o.Nodes.Nodes(), func(winner, loser *Route) bool {
		return isGiven[winner.ID] || isGiven[loser.ID]
	})
	slices.SortStableFunc(overlaps, func(a, b overlap) int { return order(len(a.exposures) > 0, len(b.exposures) > 0) })

	for i := range min(len(overlaps), maxOverlaps) {
		warnings = append(warnings, overlaps[i].warning())
	}
	if len(overlaps) > maxOverlaps {
		warnings = append(warnings, fmt.Sprintf("Only %d of %d overlaps are shown.", maxOverlaps, len(overlaps)))
	}
	return warnings
}

// TargetWarnings describes probable mistakes in a route's targets, without contacting a peer. They
// aren't errors, because a route may be created before its peering and its agent.
func (p *Placer) TargetWarnings(ctx context.Context, by *tenancy.Auth, route *Route) (warnings []string) {
	for i := range route.Targets {
		if warning := p.nameWarning(route.ID, &route.Targets[i]); warning != "" {
			warnings = append(warnings, warning)
		}
	}

	if len(warnings) == 0 && p.leadsNowhere(ctx, by, route) {
		warnings = append(warnings, fmt.Sprintf(
			"There is no eligible node for runs of %s; 'agentos routes explain --agent %[1]s' shows why.", route.Match.AgentID))
	}

	if route.OnLost == OnLostReplace && len(route.Targets) == 1 {
		warnings = append(warnings, fmt.Sprintf(
			"Route %s has only one target, so lost runs can't be replaced; add a second target.", route.ID))
	} else if route.OnFailure == OnFailureReplace && len(route.Targets) == 1 {
		warnings = append(warnings, fmt.Sprintf(
			"Route %s has only one target, so failed runs can't be replaced; add a second target.", route.ID))
	}
	return warnings
}

// nameWarning returns a warning if a target's name is unknown or ambiguous, and otherwise "".
func (p *Placer) nameWarning(routeID string, t *Target) string {
	if t.Local || t.SellerTenantID != "" {
		return ""
	}

	if t.StackID == "" {
		if p.knows(t.Organization) {
			return ""
		}
		return fmt.Sprintf("This cluster is not paired with %s, so route %s can't send runs there yet.",
			t.Organization, routeID)
	}

	names := p.qualifiedNames(t.StackID)
	switch {
	case len(names) == 0, t.qualified() && !slices.Contains(names, t.place()):
		return fmt.Sprintf("Node %s not found, so route %s can't send runs to it yet.", t.place(), routeID)
	case len(names) > 1 && !t.qualified():
		return fmt.Sprintf("The node name %s is ambiguous, so route %s won't send runs to a peer's node with that name; "+
			"use one of %s.", t.StackID, routeID, strings.Join(names, ", "))
	}
	return ""
}

// knows reports whether an organisation is this one, or is paired with it.
func (p *Placer) knows(organization string) bool {
	if organization == p.o.Organization || slices.ContainsFunc(p.o.Peers.ByName([]string{organization}, nil), paired) {
		return true
	}
	if p.o.Unmet == nil {
		return false
	}

	_, unmet := p.o.Unmet(organization)
	return unmet
}

// qualifiedNames returns the members and peers with a stack id, as ORG/NODE.
func (p *Placer) qualifiedNames(stackID string) (names []string) {
	if slices.ContainsFunc(p.o.Nodes.Nodes(), func(n Node) bool { return n.StackID == stackID }) {
		names = append(names, p.o.Organization+"/"+stackID)
	}
	for _, node := range p.o.Peers.ByName(nil, []string{stackID}) {
		if paired(node) {
			names = append(names, node.Organization+"/"+stackID)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

func paired(node registry.Peer) bool {
	return node.State != registry.PeerRevoked && node.State != registry.PeerSeen
}

// leadsNowhere reports whether no target is eligible for the runs of the route's agent. It doesn't
// judge if that would need a poll of an idle or unpolled peer.
func (p *Placer) leadsNowhere(ctx context.Context, by *tenancy.Auth, route *Route) bool {
	match := &route.Match
	only := []*Route{route}
	needsPoll := slices.ContainsFunc(p.related(p.o.Peers.ByName(targets(only))), isUnconfirmed)
	if match.AgentID == "" || needsPoll || route.buysLocally() {
		return false
	}

	auth := *by
	auth.PolicyContext = tenancy.PolicyContext{Region: match.Region, DataClassification: match.DataClassification}
	asked := &run.Placing{
		Auth: &auth, AgentID: match.AgentID, Request: &run.Request{Context: run.Context{Labels: match.Labels}},
		Selector: &run.Selector{PreferredModelTier: match.ModelTier}, Hops: run.MaxHops, Explain: true,
	}

	offline := *p
	offline.o.Confirm = nil
	made, err := offline.decide(ctx, asked, only, false)
	return err == nil && !made.found()
}

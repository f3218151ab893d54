package placement

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/peer/registry"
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

	all := append(others, given...)
	slices.SortFunc(all, p.o.Routes.precedence)

	overlaps := findOverlaps(all, p.o.Nodes.Nodes(), func(winner, loser *Route) bool {
		return isGiven[winner.ID] || isGiven[loser.ID]
	})
	slices.SortStableFunc(overlaps, func(a, b overlap) int { return order(len(a.exposures) > 0, len(b.exposures) > 0) })

	for i := range min(len(overlaps), maxOverlaps) {
		warnings = append(warnings, overlaps[i].warning(p.o.Routes))
	}
	if len(overlaps) > maxOverlaps {
		warnings = append(warnings, fmt.Sprintf("Only %d of %d overlaps are shown.", maxOverlaps, len(overlaps)))
	}
	return warnings
}

// NamesakeWarnings warns of targets that name a member by a name that a peer's node has too. Such a
// target can take runs, but the peer may have been meant.
func (p *Placer) NamesakeWarnings(route *Route) (warnings []string) {
	for i := range route.Targets {
		t := &route.Targets[i]
		if t.StackID == "" || t.qualified() || len(p.membersOf(t)) == 0 {
			continue
		}

		var names []string
		for _, node := range p.o.Peers.ByName(nil, []string{t.StackID}) {
			if node.State == registry.PeerAdmitted && node.Source != registry.FromMember {
				names = append(names, node.Organization+"/"+t.StackID)
			}
		}

		slices.Sort(names)
		if len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf("The node name %s is ambiguous, so route %s sends runs only to this cluster's node; "+
				"for a peer's, use one of %s.", t.StackID, route.ID, strings.Join(names, ", ")))
		}
	}
	return warnings
}

// FailoverWarnings warns of a route that is to replace runs, but has no other target for them.
func (r *Route) FailoverWarnings() []string {
	const format = "Route %s has only one target, so %s runs can't be replaced; add a second target."

	switch {
	case len(r.Targets) > 1:
	case r.OnLost == OnLostReplace:
		return []string{fmt.Sprintf(format, r.ID, "lost")}
	case r.OnFailure == OnFailureReplace:
		return []string{fmt.Sprintf(format, r.ID, "failed")}
	}
	return nil
}

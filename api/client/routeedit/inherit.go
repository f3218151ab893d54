package routeedit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// UndecidedError refuses a change of targets after which runs could leave less protected, unless the
// change also names the ruleset, the class limit or both.
type UndecidedError struct {
	Reason            string
	Ruleset, MaxClass bool
}

// Error implements error.
func (e *UndecidedError) Error() string { return e.Reason }

// applyTargets gives a route its new list of targets.
func (c *Change) applyTargets(route *client.Route, nodes []client.KnownPeer) error {
	if c.Targets == nil && c.Weights == nil {
		return nil
	}

	peers := slices.DeleteFunc(slices.Clone(route.Targets), func(t client.RouteTarget) bool {
		return staysHere(t, nodes)
	})

	var targets []client.RouteTarget
	for _, wanted := range c.wantedTargets(route) {
		if kept := keep(route, wanted); len(kept) > 0 {
			targets = append(targets, kept...)
			continue
		}

		if !wanted.Local {
			undecided := inherit(&wanted, route, peers)
			if c.leavesOpen(undecided) && !staysHere(wanted, nodes) {
				return undecided
			}
		}
		targets = append(targets, wanted)
	}

	for _, undecided := range uncovered(route, peers, targets) {
		if c.leavesOpen(undecided) {
			return undecided
		}
	}

	if slices.ContainsFunc(route.Targets, hasShare) && !slices.ContainsFunc(targets, hasShare) {
		c.promoteUnweighted(targets)
	}

	route.Targets = targets
	return nil
}

func hasShare(target client.RouteTarget) bool { return target.Weight == nil || *target.Weight > 0 }

// promoteUnweighted gives the default weight to the targets that the change lists without a weight.
// These targets take over when a change leaves only fallbacks.
func (c *Change) promoteUnweighted(targets []client.RouteTarget) {
	for i := range targets {
		unweighted := func(wanted client.RouteTarget) bool { return wanted.Weight == nil && names(wanted, targets[i]) }
		if slices.ContainsFunc(c.Targets, unweighted) {
			targets[i].Weight = new(1)
		}
	}
}

// wantedTargets returns the list of targets that the change asks for.
func (c *Change) wantedTargets(route *client.Route) []client.RouteTarget {
	if c.Targets != nil {
		return c.Targets
	}

	wanted := slices.Clone(route.Targets)
	for _, weighted := range c.Weights {
		if Index(wanted, weighted) < 0 {
			wanted = append(wanted, weighted)
		}

		for i := range wanted { // the own organisation's name stands for all sellers in this cluster
			if names(weighted, wanted[i]) {
				wanted[i].Weight = weighted.Weight
			}
		}
	}
	return wanted
}

// leavesOpen removes from undecided what the change decides, and reports whether anything remains.
func (c *Change) leavesOpen(undecided *UndecidedError) bool {
	undecided.Ruleset = undecided.Ruleset && c.Ruleset == nil
	undecided.MaxClass = undecided.MaxClass && c.MaxClass == nil
	return undecided.Ruleset || undecided.MaxClass
}

// keep returns the route's targets that wanted names, with the weight of wanted if wanted has a
// weight.
func keep(route *client.Route, wanted client.RouteTarget) (kept []client.RouteTarget) {
	for _, target := range route.Targets {
		if !names(wanted, target) {
			continue
		}

		target.Weight = cmp.Or(wanted.Weight, target.Weight)
		if target.SellerTenantID == wanted.SellerTenantID {
			return []client.RouteTarget{target}
		}
		kept = append(kept, target)
	}
	return kept
}

// inherit gives a new target the protections of the route's peers, and returns what the peers don't
// decide.
func inherit(added *client.RouteTarget, route *client.Route, peers []client.RouteTarget) *UndecidedError {
	inheritOffer(added, peers)

	// A node of an organisation that is a target gets runs already, so the other peers don't matter.
	known := Index(peers, client.RouteTarget{Organization: added.Organization}) >= 0
	if known {
		related := slices.DeleteFunc(slices.Clone(peers), func(t client.RouteTarget) bool {
			return !overlap(t, *added)
		})
		if len(related) > 0 {
			peers = related
		}
	}

	limit := strictestLimit(peers)
	applies := known || stricter(limit, "confidential") // otherwise the node gives a new peer its default
	if added.MaxDataClassification == "" && applies {
		added.MaxDataClassification = limit
	}

	rulesets := rulesetsOf(route, peers)
	switch {
	case added.Redact != nil:
	case len(rulesets) > 1:
		reason := fmt.Sprintf("%s can't inherit a ruleset, because the other targets have different ones (%s)",
			Name(*added), strings.Join(rulesets, ", "))
		return &UndecidedError{Reason: reason, Ruleset: true}
	case len(rulesets) == 1 && rulesets[0] != route.Redact:
		added.Redact = &rulesets[0]
	}
	return &UndecidedError{}
}

// inheritOffer gives a new target the offer that the route has accepted from its organisation.
func inheritOffer(added *client.RouteTarget, peers []client.RouteTarget) {
	for _, peer := range peers {
		if hasOffer(peer) && peer.Organization == added.Organization && peer.SellerTenantID == "" {
			added.Terms = peer.Terms
			added.Announced = peer.Announced
			added.Pinned = peer.Pinned
			added.ToolID = peer.ToolID
			return
		}
	}
}

func strictestLimit(targets []client.RouteTarget) (limit string) {
	for _, target := range targets {
		if limit == "" || stricter(target.MaxDataClassification, limit) {
			limit = target.MaxDataClassification
		}
	}
	return limit
}

// rulesetsOf returns the distinct rulesets of some of a route's targets.
func rulesetsOf(route *client.Route, targets []client.RouteTarget) (rulesets []string) {
	for _, target := range targets {
		if ruleset := RulesetOf(route, target); ruleset != "" && !slices.Contains(rulesets, ruleset) {
			rulesets = append(rulesets, ruleset)
		}
	}
	return rulesets
}

// uncovered finds the targets that stay, but lose a protection that another target gave them. If
// several targets lead to one node, the lowest limit and the first ruleset apply to that node.
func uncovered(route *client.Route, peers, targets []client.RouteTarget) (found []*UndecidedError) {
	for i, staying := range peers {
		position := Index(targets, staying)
		if position < 0 {
			continue
		}
		own := RulesetOf(route, staying)

		for j, other := range peers {
			if i == j || !overlap(staying, other) {
				continue
			}

			otherPosition := Index(targets, other)
			removed := otherPosition < 0
			overtaken := own != "" && otherPosition > position

			ruleset := RulesetOf(route, other)
			prevailed := own == "" || j < i
			applied := prevailed && ruleset != "" && ruleset != own
			displaced := removed || overtaken

			found = append(found, &UndecidedError{
				Reason: fmt.Sprintf("%s would lose a protection of %s, which may lead to the same node",
					Name(staying), Name(other)),
				Ruleset:  applied && displaced,
				MaxClass: removed && stricter(other.MaxDataClassification, staying.MaxDataClassification),
			})
		}
	}
	return found
}

package routeedit

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// Weakened reports whether a route matches runs that it didn't match before, or has lost a protection,
// an accepted offer or a setting for lost peers.
func Weakened(before, after *client.Route) bool {
	lostOptions := []bool{
		before.NoClientTools && !after.NoClientTools,
		before.RequireReceipts && !after.RequireReceipts,
		before.MaxHoldMS != 0 && after.MaxHoldMS == 0,
		before.LostAfterMS != 0 && after.LostAfterMS == 0,
		before.OnLost == "replace" && after.OnLost != "replace",
	}
	exposed := func(target client.RouteTarget) bool { return lessProtected(before, after, target) }

	return slices.Contains(lostOptions, true) || widened(&before.Match, &after.Match) ||
		LostOffer(before, after) || slices.ContainsFunc(after.Targets, exposed) || lostAllPeers(before, after) ||
		lostCover(before, after)
}

// lostCover reports whether a node has lost a protection that a removed or overtaken target gave it.
func lostCover(before, after *client.Route) bool {
	peers := slices.DeleteFunc(slices.Clone(before.Targets), func(t client.RouteTarget) bool { return t.Local })

	return slices.ContainsFunc(uncovered(before, peers, after.Targets), func(lost *UndecidedError) bool {
		return lost.Ruleset || lost.MaxClass
	})
}

// LostPeer reports whether a route no longer has one of its targets other than local. If that target is
// added again, it has neither its former protections nor its accepted offer.
func LostPeer(before, after *client.Route) bool {
	return slices.ContainsFunc(before.Targets, func(was client.RouteTarget) bool {
		return !was.Local && Index(after.Targets, was) < 0
	})
}

func widened(before, after *client.RouteMatch) bool {
	lost := func(was, is string) bool { return was != "" && was != is }
	if lost(before.AgentID, after.AgentID) || lost(before.ModelTier, after.ModelTier) ||
		lost(before.Region, after.Region) || lost(before.DataClassification, after.DataClassification) {
		return true
	}

	for name, was := range before.Labels {
		if is, kept := after.Labels[name]; !kept || is != was {
			return true
		}
	}

	return slices.ContainsFunc(before.RequiredCapabilities, func(name string) bool {
		return !slices.Contains(after.RequiredCapabilities, name)
	})
}

// LostOffer reports whether a route no longer has an offer that it had accepted.
func LostOffer(before, after *client.Route) bool {
	return slices.ContainsFunc(before.Targets, func(was client.RouteTarget) bool {
		return hasOffer(was) && !slices.ContainsFunc(after.Targets, func(is client.RouteTarget) bool {
			return hasOffer(is) && is.Organization == was.Organization && is.SellerTenantID == was.SellerTenantID
		})
	})
}

// lessProtected compares a target with its former self, and a new target with all former ones.
func lessProtected(before, after *client.Route, target client.RouteTarget) bool {
	former := keep(before, target)
	if len(former) == 0 {
		former = before.Targets
	}

	return !target.Local && slices.ContainsFunc(former, func(was client.RouteTarget) bool {
		ruleset := RulesetOf(before, was)
		lostRuleset := ruleset != "" && ruleset != RulesetOf(after, target)
		return lostRuleset || stricter(was.MaxDataClassification, target.MaxDataClassification)
	})
}

// lostAllPeers reports whether a route has lost a ruleset or a class limit together with its last peer.
func lostAllPeers(before, after *client.Route) bool {
	if slices.ContainsFunc(after.Targets, func(t client.RouteTarget) bool { return !t.Local }) {
		return false
	}

	lostRuleset := before.Redact != "" && after.Redact == ""
	return lostRuleset || stricter(strictestLimit(before.Targets), highestClass)
}

// Restoring returns the definition that a put needs to turn current back into former. A put keeps some
// settings that it omits, so those that former lacked are turned off by value.
func Restoring(former, current *client.Route) client.RouteDefinition {
	route := *former
	route.ID = ""
	route.TenantID = ""
	route.ManagedBy = ""
	route.CreatedAt = time.Time{}
	route.UpdatedAt = time.Time{}

	route.Explicit = client.RouteFields{Redact: true, NoClientTools: true, AdoptTimeout: true, RestoreValues: true}

	avoids := route.OnFailure == "avoid" || route.OnFailure == "replace"
	if avoids && route.SlowAfterMS == nil && current.SlowAfterMS != nil {
		route.SlowAfterMS = new(int64(0))
	}
	return route.Definition()
}

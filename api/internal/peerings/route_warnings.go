package peerings

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// routeImpact returns the warnings of impact.Checker about a route. It returns them only to callers
// who may read budgets and routes.
func (h Handler) routeImpact(route *placement.Route) []string {
	if !h.Auth.Has(tenancy.TenantsAdmin) {
		return nil
	}

	return h.warnings().OfImpact(h.Auth.TenantID, func(k *impact.Checker) []string { return k.OfRoute(route) })
}

// targetStatus returns a function that says what is known about a target of one of the routes. It
// contacts no peer.
func (h Handler) targetStatus(
	routes []*placement.Route,
) func(*placement.Route, *placement.Target) placement.TargetStatus {
	var local []*offer.Entry
	for _, e := range h.services.Offered.AcceptedLocally(h.Context(), h.Auth.TenantID, routes...) {
		local = append(local, &e)
	}
	h.judgeLocalEntries(offerhealth.ForList, local...)

	return func(route *placement.Route, t *placement.Target) placement.TargetStatus {
		status := h.services.Placement.Status(route, t)
		for _, e := range local {
			if e.RouteID == route.ID && e.LocalSeller() == t.SellerTenantID {
				status.Unavailable = e.Unavailable != nil && *e.Unavailable
			}
		}
		return status
	}
}

// targetWarnings names the targets of routes that can't take runs, or that have failed recently.
// Such targets aren't errors, because a route may be created before its peering and its agent.
func (h Handler) targetWarnings(routes ...*placement.Route) (found []string) {
	statusOf := h.targetStatus(routes)

	for _, route := range routes {
		for i := range route.Targets {
			t := &route.Targets[i]
			verdict := h.services.Placement.Verdict(h.Context(), route, i)
			lacksOwnAgent := verdict.Code == run.VerdictAgentMissing && t.Local
			if lacksOwnAgent && (h.Planned.HasAgent(route.Match.AgentID) || h.plansMissingAgent(route)) {
				continue
			}

			if warning := targetWarning(route, t, verdict, statusOf(route, t)); warning != "" {
				found = append(found, warning)
			}
		}
	}
	return found
}

// targetWarning returns "" for a target without a known fault.
func targetWarning(
	route *placement.Route, t *placement.Target, verdict run.Verdict, status placement.TargetStatus,
) string {
	switch {
	case !verdict.OK():
		warning := fmt.Sprintf("The target %s of route %s can't take runs (%s). %s",
			t.Label(), route.ID, verdict.Code, verdict.Message)
		if verdict.Remedy != "" {
			warning += " Remedy: " + verdict.Remedy
		}
		return warning
	case status.Unavailable:
		return fmt.Sprintf("Route %s uses the offer %s/%s, which is unavailable.",
			route.ID, cmp.Or(t.Organization, status.Organization), route.Match.AgentID)
	case status.Avoided:
		return fmt.Sprintf("Route %s avoids %s, because its runs have failed or were too slow.",
			route.ID, t.Label())
	}
	return ""
}

// plansMissingAgent reports whether a planned route sends runs to a local agent that exists
// nowhere. Unlike a target's verdict, the missing agent is a mistake in the documents, so it fails
// "apply --strict".
func (h Handler) plansMissingAgent(route *placement.Route) bool {
	local := slices.ContainsFunc(route.Targets, func(t placement.Target) bool { return t.Local })
	return h.Planned != nil && local && h.warnings().AgentMissing(route.Match.AgentID)
}

// routeWarnings returns everything that may be wrong with one route.
func (h Handler) routeWarnings(route *placement.Route) []string {
	return slices.Concat(
		h.protectionWarnings(route), h.targetWarnings(route),
		h.services.Placement.NamesakeWarnings(route), route.FailoverWarnings())
}

// protectionWarnings says where routes don't protect data as their definitions suggest. Every
// response that shows a route has these warnings.
func (h Handler) protectionWarnings(routes ...*placement.Route) []string {
	found := h.services.Placement.OverlapWarnings(h.Context(), h.Auth.TenantID, routes...)
	if len(found) > 0 && !h.MayReadSettings() { // the caller may not read the tenant's routes
		found = []string{"Another route overlaps this one, so runs may leave without the redaction or the class limit " +
			"that is shown. Ask an administrator to run 'agentos routes list'."}
	}

	var rulesets []string
	for _, route := range routes {
		for i := range route.Targets {
			if target := &route.Targets[i]; !target.Local {
				rulesets = append(rulesets, route.RedactionOf(target))
			}
		}
	}
	slices.Sort(rulesets)

	for _, policyID := range slices.Compact(rulesets) {
		found = append(found, h.warnings().OfRedaction(policyID)...)
	}
	for _, route := range routes {
		found = append(found, h.restorationWarnings(route)...)
	}
	return found
}

// restorationWarnings warns if a route seems to restore values, but doesn't.
func (h Handler) restorationWarnings(route *placement.Route) []string {
	if route.RestoreValues {
		return nil
	}

	for i := range route.Targets {
		policyID := route.RedactionOf(&route.Targets[i])
		if route.Targets[i].Local || policyID == "" || h.Planned.HasRuleset(policyID) {
			continue
		}

		ruleset, _, err := h.services.Rulesets.Get(h.Context(), storage.Read{}, h.Auth.TenantID, policyID)
		if err == nil && ruleset.Reversible && ruleset.RedactsOutbound() {
			return []string{"Ruleset " + policyID + " is reversible, but route " + route.ID +
				" doesn't restore the values that it redacts. " +
				"To get them back in a peer's answers, set restore_values (--restore-values)."}
		}
	}
	return nil
}

package api

import (
	"slices"

	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
)

// routeWarnings returns everything that may be wrong with one route.
func (c *call) routeWarnings(route *placement.Route) []string {
	return slices.Concat(
		c.protectionWarnings(route), c.targetWarnings(route), c.s.o.Placement.NamesakeWarnings(route), route.FailoverWarnings())
}

// protectionWarnings says where routes don't protect data as their definitions suggest. Every
// response that shows a route has them.
func (c *call) protectionWarnings(routes ...*placement.Route) []string {
	found := c.s.o.Placement.OverlapWarnings(c.ctx(), c.auth.TenantID, routes...)
	if len(found) > 0 && !c.mayReadSettings() { // others may not read the tenant's routes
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
		found = append(found, c.redactionWarnings(policyID)...)
	}
	for _, route := range routes {
		found = append(found, c.restorationWarnings(route)...)
	}
	return found
}

// restorationWarnings warns if a route seems to restore values, but doesn't.
func (c *call) restorationWarnings(route *placement.Route) []string {
	if route.RestoreValues {
		return nil
	}

	for i := range route.Targets {
		policyID := route.RedactionOf(&route.Targets[i])
		if route.Targets[i].Local || policyID == "" || c.planned.hasRuleset(policyID) {
			continue
		}

		ruleset, _, err := c.s.o.Rulesets.Get(c.ctx(), storage.Read{}, c.auth.TenantID, policyID)
		if err == nil && ruleset.Reversible && ruleset.RedactsOutbound() {
			return []string{"Ruleset " + policyID + " is reversible, but route " + route.ID + " doesn't restore the values " +
				"that it redacts. To get them back in a peer's answers, set restore_values (--restore-values)."}
		}
	}
	return nil
}

// redactionWarnings warns if a route's ruleset changes nothing that is sent. A missing ruleset needs
// no warning, because nothing is sent then.
func (c *call) redactionWarnings(policyID string) []string {
	if policyID == "" || c.planned.hasRuleset(policyID) {
		return nil
	}

	ruleset, _, err := c.s.o.Rulesets.Get(c.ctx(), storage.Read{}, c.auth.TenantID, policyID)
	if err != nil || ruleset.RedactsOutbound() {
		return nil
	}

	c.nonRedacting = append(c.nonRedacting, policyID)
	return []string{"Ruleset " + policyID + " redacts nothing, so routes that use it send all data unredacted."}
}

// warningFields returns a response's warnings and, for programs, the rulesets that redactionWarnings has found.
func (c *call) warningFields(texts []string) []member {
	fields := []member{warnings(texts)}
	if len(c.nonRedacting) > 0 {
		fields = append(fields, member{"non_redacting_rulesets", c.nonRedacting})
	}
	return fields
}

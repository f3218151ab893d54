// Package redaction lets a node tell its clients that a route's ruleset redacts nothing, so that the
// command line and the console never describe such a route as redacting.
package redaction

import "slices"

// IdleWarning is the node's warning about a ruleset that redacts nothing. Clients of other releases
// recognise it, so its text must not change.
func IdleWarning(policyID string) string {
	return "Ruleset " + policyID + " redacts nothing, so routes that use it send all data unredacted."
}

// Effective returns the ruleset that a response names, or "" if its warnings say that it redacts nothing.
func Effective(policyID string, warnings []string) string {
	if slices.Contains(warnings, IdleWarning(policyID)) {
		return ""
	}
	return policyID
}

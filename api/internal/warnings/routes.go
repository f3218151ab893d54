package warnings

import "github.com/nexixai/agentos/storage"

// OfRedaction warns if a route's ruleset changes nothing that is sent. A missing ruleset needs
// no warning, because nothing is sent then.
func (f Finder) OfRedaction(policyID string) []string {
	if policyID == "" || f.Planned.HasRuleset(policyID) {
		return nil
	}

	ruleset, _, err := f.services.Rulesets.Get(f.Context(), storage.Read{}, f.Auth.TenantID, policyID)
	if err != nil || ruleset.RedactsOutbound() {
		return nil
	}

	f.NonRedacting = append(f.NonRedacting, policyID)
	return []string{"Ruleset " + policyID + " redacts nothing, so routes that use it send all data unredacted."}
}

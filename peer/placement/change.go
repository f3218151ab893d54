package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ChangeWarnings names what a route has lost since it was replaced. before is nil if the route is new.
func (p *Placer) ChangeWarnings(before, after *Route) []string {
	if before == nil {
		return nil
	}

	members := p.o.Nodes.Nodes()
	return slices.Concat(
		lostRedaction(before, after, members), lostWithholding(before, after, members),
		widerMatch(before, after), lostFailover(before, after))
}

// lostRedaction names the targets that now get unredacted runs.
func lostRedaction(before, after *Route, members []Node) (warnings []string) {
	earlier := before.remoteTargets(members)

	for _, target := range after.remoteTargets(members) {
		ruleset := before.Redact
		if i := slices.IndexFunc(earlier, target.samePeer); i >= 0 {
			ruleset = before.RedactionOf(earlier[i])
		}

		if ruleset == "" || after.RedactionOf(target) != "" {
			continue
		}

		warning := fmt.Sprintf("Route %s no longer applies the ruleset %s: runs go to %s unredacted.",
			after.ID, ruleset, target.place())

		wouldBeReplaced := func(other *Target) bool {
			own := after.RedactionOf(other)
			return own != "" && own != ruleset
		}
		if !slices.ContainsFunc(after.remoteTargets(members), wouldBeReplaced) {
			warning += fmt.Sprintf(" To redact them again, run 'agentos routes set %s --ruleset %s'.", after.ID, ruleset)
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// lostWithholding warns if the route has stopped withholding the client's tools.
func lostWithholding(before, after *Route, members []Node) []string {
	if !before.NoClientTools || after.NoClientTools || len(after.remoteTargets(members)) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("Route %s no longer withholds the client's tools: its partners can call them. "+
		"To prevent that, set no_client_tools: 'agentos routes set %[1]s --no-client-tools'.", after.ID)}
}

// widerMatch warns if the route has dropped conditions.
func widerMatch(before, after *Route) []string {
	kept := after.Match.conditions()
	dropped := before.Match.conditions()
	maps.DeleteFunc(dropped, func(name, _ string) bool {
		_, still := kept[name]
		return still
	})
	if len(dropped) == 0 {
		return nil
	}

	matches := "every run"
	if len(kept) > 0 {
		matches = "all runs with " + kept.String()
	}
	return []string{fmt.Sprintf("Route %s now matches %s, and no longer requires %s. If you didn't mean that, restore "+
		"its match. 'agentos routes set' changes only what you name.", after.ID, matches, dropped)}
}

// lostFailover names the settings for unreachable peers that are back at their defaults.
func lostFailover(before, after *Route) []string {
	var reset []string
	if before.MaxHoldMS != 0 && after.MaxHoldMS == 0 {
		reset = append(reset, "max_hold_ms (--max-hold)")
	}
	if before.LostAfterMS != 0 && after.LostAfterMS == 0 {
		reset = append(reset, "lost_after_ms (--lost-after)")
	}
	if before.OnLost == OnLostReplace && after.OnLost != OnLostReplace {
		reset = append(reset, "on_lost (--on-lost)")
	}
	if len(reset) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("Route %s no longer has %s. If you didn't mean that, set them again. "+
		"'agentos routes set' changes only what you name.", after.ID, strings.Join(reset, ", "))}
}

// InheritanceWarnings names the targets that have inherited a class limit, in a put that named none.
// before is nil if the route is new.
func InheritanceWarnings(before, after *Route) (warnings []string) {
	if before == nil {
		return nil
	}

	for i := range after.Targets {
		t := &after.Targets[i]
		limited := t.MaxDataClassification != "" && t.MaxDataClassification != highestClass
		isDefault := t.MaxDataClassification == DefaultMaxClass && t.SellerTenantID == ""
		if limited && !isDefault && before.classFor(t) == "" {
			warnings = append(warnings, fmt.Sprintf("The new target %s of route %s gets data only up to the class %s, the strictest "+
				"limit of the earlier targets. To lift that, set its max_data_classification (--max-class) to restricted.",
				t.place(), after.ID, t.MaxDataClassification))
		}
	}
	return warnings
}

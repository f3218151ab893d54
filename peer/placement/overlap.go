package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/tenancy"
)

// conditions are the values that a match requires of a run, by name, such as "agent" or "label team".
type conditions map[string]string

const classCondition = "class"

// conditions returns what Match.is compares.
func (m *Match) conditions() conditions {
	all := conditions{"agent": m.AgentID, "tier": m.ModelTier, "region": m.Region, classCondition: m.DataClassification}
	maps.DeleteFunc(all, func(_, value string) bool { return value == "" })

	for name, value := range m.Labels {
		all["label "+norm.NFC.String(name)] = norm.NFC.String(value)
	}
	return all
}

// covers reports whether every run that meets other also meets c.
func (c conditions) covers(other conditions) bool {
	for name, value := range c {
		if required, ok := other[name]; !ok || required != value {
			return false
		}
	}
	return true
}

// intersect returns the conditions of the runs that meet both c and other, if there can be any.
func (c conditions) intersect(other conditions) (shared conditions, possible bool) {
	for name, value := range c {
		if required, ok := other[name]; ok && required != value {
			return nil, false
		}
	}

	shared = maps.Clone(c)
	maps.Copy(shared, other)
	return shared, true
}

func (c conditions) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, name+"="+c[name])
	}
	return strings.Join(parts, ", ")
}

// overlap says that winner places runs which loser matches too.
type overlap struct {
	winner, loser *Route
	shared        conditions
	// total says that the loser places no run at all.
	total bool
	// exposures has a phrase for each target of the winner that gets the runs with less protection
	// than the loser would give them.
	exposures []string
}

// findOverlaps returns the overlaps between the pairs of routes that wanted selects. The routes must
// be sorted, and members are the nodes of this cluster. A route that only narrows another and keeps
// its protection is how exceptions are written, so it isn't reported.
func findOverlaps(routes []*Route, members []Node, wanted func(winner, loser *Route) bool) (found []overlap) {
	required := make([]conditions, len(routes))
	for i, route := range routes {
		required[i] = route.Match.conditions()
	}

	for l, loser := range routes {
		for w, winner := range routes[:l] {
			if !wanted(winner, loser) {
				continue
			}

			shared, possible := required[w].intersect(required[l])
			takesAll := func(earlier conditions) bool { return earlier.covers(shared) }
			if !possible || slices.ContainsFunc(required[:w], takesAll) {
				continue
			}

			o := overlap{winner: winner, loser: loser, shared: shared, total: required[w].covers(required[l])}
			o.exposures = o.findExposures(members)

			narrows := !o.total && required[l].covers(required[w]) && !o.tie()
			if !narrows || len(o.exposures) > 0 {
				found = append(found, o)
			}
		}
	}

	return found
}

// tie reports whether the routes set equally many fields.
func (o *overlap) tie() bool { return o.winner.Match.specificity() == o.loser.Match.specificity() }

// findExposures compares each remote target of the winner with the loser's targets for the same
// peer or, if it has none, with all of its remote targets.
func (o *overlap) findExposures(members []Node) (exposures []string) {
	promised := o.loser.remoteTargets(members)

	for _, target := range o.winner.remoteTargets(members) {
		if !target.allows(o.shared[classCondition]) {
			continue // it gets none of these runs
		}

		compared := slices.DeleteFunc(slices.Clone(promised), func(t *Target) bool { return !t.samePeer(target) })
		if len(compared) == 0 {
			compared = promised
		}

		var lost []string
		for _, other := range compared {
			for _, phrase := range o.lostProtection(target, other) {
				if !slices.Contains(lost, phrase) {
					lost = append(lost, phrase)
				}
			}
		}
		if len(promised) == 0 {
			lost = []string{"instead of keeping them in this cluster"}
		}

		if len(lost) > 0 {
			exposures = append(exposures, "to "+target.place()+" "+strings.Join(lost, " and "))
		}
	}

	return exposures
}

// lostProtection names what the loser's target promised has, and the winner's target actual lacks.
func (o *overlap) lostProtection(actual, promised *Target) (lost []string) {
	applied := o.winner.RedactionOf(actual)
	switch expected := o.loser.RedactionOf(promised); {
	case expected == "" || expected == applied:
	case applied == "":
		lost = append(lost, "unredacted")
	default:
		lost = append(lost, fmt.Sprintf("with the ruleset %s instead of %s", applied, expected))
	}

	highestSent := cmp.Or(o.shared[classCondition], actual.MaxDataClassification, highestClass)
	if !promised.allows(highestSent) {
		lost = append(lost, "without the class limit "+promised.MaxDataClassification)
	}

	if promised.samePeer(actual) && promised.Terms.Priced() && actual.Terms == nil {
		lost = append(lost, "without the accepted price (so they are refused with terms_not_accepted)")
	}
	if o.loser.RequireReceipts && !o.winner.RequireReceipts && actual.Terms.Priced() {
		lost = append(lost, "without requiring receipts")
	}
	if o.loser.NoClientTools && !o.winner.NoClientTools {
		lost = append(lost, "with the client's tools")
	}

	return lost
}

// warning describes the overlap to the tenant's administrator.
func (o *overlap) warning(routes *Routes) string {
	reason := "it sets more fields"
	switch {
	case routes.byDistance(o.winner, o.loser) < 0:
		reason = "it keeps runs closer to this cluster"
	case o.tie():
		reason = "its id sorts first"
	}

	text := fmt.Sprintf("Route %s loses the runs with %s to route %s, which wins because %s.",
		o.loser.ID, o.shared, o.winner.ID, reason)
	if o.total {
		text = fmt.Sprintf("Route %s never applies: route %s matches all of its runs, and wins because %s.",
			o.loser.ID, o.winner.ID, reason)
	}

	if len(o.exposures) > 0 {
		text += fmt.Sprintf(" Route %s sends them %s.", o.winner.ID, strings.Join(o.exposures, "; "))
	}
	return text
}

// remoteTargets returns the targets that may lead out of the cluster that has these members.
func (r *Route) remoteTargets(members []Node) (remote []*Target) {
	for i := range r.Targets {
		t := &r.Targets[i]
		member := t.Organization == "" && slices.ContainsFunc(members, func(n Node) bool { return n.StackID == t.StackID })
		if !t.Local && !member {
			remote = append(remote, t)
		}
	}
	return remote
}

// allows reports whether the target's limit lets data of a class pass.
func (t *Target) allows(class string) bool {
	rank, _ := tenancy.ClassRank(class)
	limit, _ := tenancy.ClassRank(t.MaxDataClassification)
	return t.MaxDataClassification == "" || rank <= limit
}

// samePeer reports whether two remote targets are known to lead to the same organisation.
func (t *Target) samePeer(other *Target) bool {
	if t.Organization != "" && other.Organization != "" {
		return t.Organization == other.Organization
	}
	return t.StackID == other.StackID
}

// place returns a remote target as ORG, NODE or ORG/NODE.
func (t *Target) place() string { return strings.Trim(t.Organization+"/"+t.StackID, "/") }

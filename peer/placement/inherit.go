package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// The settings that a change of a route's targets can leave undecided.
const (
	SettingRuleset     = "redact"
	SettingMaxClass    = "max_data_classification"
	SettingClientTools = "no_client_tools"
)

// UndecidedError refuses a change of targets after which runs could leave less protected, unless
// the change also names Setting.
type UndecidedError struct {
	Reason, Setting string
	position        int // of the target concerned
}

// Error implements error.
func (e *UndecidedError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the refusal as the API gives it.
func (e *UndecidedError) Unwrap() error {
	const format = "Nothing was changed, because %s. %s must be set; the command line sets it for all targets with %s."
	field := fmt.Sprintf("route.targets[%d].%s", e.position, e.Setting)

	flag := `--ruleset (such as pol_default, or "" for none)`
	switch e.Setting {
	case SettingMaxClass:
		flag = "--max-class (such as internal, or restricted for no limit)"
	case SettingClientTools:
		field = "route." + e.Setting
		flag = "--client-tools or --no-client-tools"
	}
	return fault.Invalid(field, format, e.Reason, field, flag)
}

// Inherit gives the targets that d adds to the stored route old the protections of its peers, where
// d names none. It leaves the defaults to the put. old is nil for a new route, and the error is an
// *UndecidedError.
func (c Cluster) Inherit(d *Definition, old *Route) error {
	if old == nil {
		return nil
	}

	peers := slices.DeleteFunc(slices.Clone(old.Targets), func(t Target) bool { return !c.leavesTenant(t) })
	for i := range d.Targets {
		added := &d.Targets[i]
		if added.Local || indexOf(old.Targets, added) >= 0 {
			continue
		}

		sources := d.sourcesFor(added, peers)
		limit := strictestLimit(sources)
		newPeer := c.isNewPeer(added, old)
		getsDefault := newPeer && stricter(DefaultMaxClass, limit) // a higher limit was chosen for others
		if !getsDefault {
			added.MaxDataClassification = cmp.Or(added.MaxDataClassification, limit)
		}

		if reason := d.inheritRuleset(added, old, sources); reason != "" && c.leavesTenant(*added) {
			return &UndecidedError{Reason: reason, Setting: SettingRuleset, position: i}
		}

		sendsTools := !old.NoClientTools && slices.ContainsFunc(old.Targets, c.IsForeign)
		if newPeer && sendsTools && d.NoClientTools == nil {
			reason := "the new target " + added.place() + " would get the client's tools, which were allowed for other peers"
			return &UndecidedError{Reason: reason, Setting: SettingClientTools}
		}
	}
	return d.checkUncovered(old, peers)
}

// sourcesFor returns the stored peers from which a new target inherits, with the protections that d
// adds to those peers.
func (d *Definition) sourcesFor(added *Target, peers []Target) []Target {
	// A node of an organisation that is a target gets runs already, so the other peers don't matter.
	sources := slices.DeleteFunc(slices.Clone(peers), func(t Target) bool { return !t.overlaps(added) })
	isOrganization := func(t Target) bool { return t.StackID == "" && t.Organization == added.Organization }
	if !slices.ContainsFunc(sources, isOrganization) {
		sources = slices.Clone(peers)
	}

	for i := range sources {
		source := &sources[i]
		position := indexOf(d.Targets, source)
		if position < 0 {
			continue
		}

		staying := &d.Targets[position]
		source.MaxDataClassification = lowerClass(source.MaxDataClassification, staying.MaxDataClassification)
		if given(staying.Redact, "") != "" {
			source.Redact = staying.Redact
		}
	}
	return sources
}

// choosesRuleset reports whether d chooses a ruleset for the targets that have none of their own. A
// copy of the stored route repeats that route's ruleset beside the exceptions, which is no choice.
func (d *Definition) choosesRuleset(old *Route) bool {
	hasExceptions := slices.ContainsFunc(d.Targets, func(t Target) bool {
		return t.Redact != nil && indexOf(old.Targets, &t) >= 0
	})
	repeats := hasExceptions && given(d.Redact, "") == old.Redact
	return d.Redact != nil && !repeats
}

// inheritRuleset gives a new target the one ruleset of its sources, or returns why it can't.
func (d *Definition) inheritRuleset(added *Target, old *Route, sources []Target) (reason string) {
	var rulesets []string
	for i := range sources {
		if ruleset := old.RedactionOf(&sources[i]); ruleset != "" && !slices.Contains(rulesets, ruleset) {
			rulesets = append(rulesets, ruleset)
		}
	}

	switch {
	case added.Redact != nil, d.choosesRuleset(old):
	case len(rulesets) > 1:
		return fmt.Sprintf("%s can't inherit a ruleset: the other targets have different ones (%s)",
			added.place(), strings.Join(rulesets, ", "))
	case len(rulesets) == 0, rulesets[0] == old.Redact:
	case d.Redact != nil: // the next put of d would remove an inherited ruleset
		return fmt.Sprintf("%s would lack the ruleset of the other targets (%s)", added.place(), rulesets[0])
	default:
		added.Redact = &rulesets[0]
	}
	return ""
}

// checkUncovered refuses d if a target stays, but loses a protection that another target gave it. If
// several targets lead to one node, the lowest limit and the first ruleset apply to that node.
func (d *Definition) checkUncovered(old *Route, peers []Target) error {
	for i, staying := range peers {
		position := indexOf(d.Targets, &staying)
		if position < 0 {
			continue
		}

		own := old.RedactionOf(&staying)
		namesRuleset := d.Targets[position].Redact != nil || d.choosesRuleset(old)
		namesLimit := d.Targets[position].MaxDataClassification != ""

		for j, other := range peers {
			if i == j || !staying.overlaps(&other) {
				continue
			}

			otherPosition := indexOf(d.Targets, &other)
			removed := otherPosition < 0
			overtaken := own != "" && otherPosition > position
			displaced := removed || overtaken

			ruleset := old.RedactionOf(&other)
			prevailed := own == "" || j < i
			applied := prevailed && ruleset != "" && ruleset != own

			reason := fmt.Sprintf("%s would lose a protection of %s, which may lead to the same node",
				staying.place(), other.place())
			switch {
			case applied && displaced && !namesRuleset:
				return &UndecidedError{Reason: reason, Setting: SettingRuleset, position: position}
			case removed && !namesLimit && stricter(other.MaxDataClassification, staying.MaxDataClassification):
				return &UndecidedError{Reason: reason, Setting: SettingMaxClass, position: position}
			}
		}
	}
	return nil
}

// indexOf returns the position of the target with the name of wanted, or -1.
func indexOf(targets []Target, wanted *Target) int {
	return slices.IndexFunc(targets, func(t Target) bool { return t.name() == wanted.name() })
}

// overlaps reports whether two targets that aren't local may lead to the same node.
func (t *Target) overlaps(other *Target) bool {
	compatible := func(x, y string) bool { return x == "" || y == "" || x == y }
	return t.SellerTenantID == other.SellerTenantID &&
		compatible(t.Organization, other.Organization) && compatible(t.StackID, other.StackID)
}

func strictestLimit(targets []Target) string {
	limit := highestClass
	for i := range targets {
		limit = lowerClass(limit, targets[i].MaxDataClassification)
	}
	return limit
}

// stricter reports whether the class limit a lets less data pass than b. "" is no limit.
func stricter(a, b string) bool {
	b = cmp.Or(b, highestClass)
	return lowerClass(a, b) != b
}

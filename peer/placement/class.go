package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// lowerClass returns the stricter of two limits on the data class, of which "" is none.
func lowerClass(a, b string) string {
	x, _ := tenancy.ClassRank(a)
	y, _ := tenancy.ClassRank(b)
	if a == "" || b != "" && y < x {
		return b
	}
	return a
}

// checkClass checks the run's data class against the limit for a peer.
func (d *decision) checkClass(o *option) {
	limit := d.classLimit(o)
	most, _ := tenancy.ClassRank(limit)
	class, known := tenancy.ClassRank(d.class)
	allowed := known && class <= most
	if limit == "" || allowed {
		return
	}

	limiter := "the route's target allows"
	if d.route == nil {
		limiter = "without a route that sets --max-class, a peer gets"
	}
	o.cause = fmt.Sprintf("The run's data class is %s, but %s at most %s", d.class, limiter, limit)
	o.fail(run.VerdictDataClass, "classification", "classification:"+d.class, "%s.", o.cause)
}

// classLimit returns the strictest limit of the route's targets that lead to o, or "" for none.
func (d *decision) classLimit(o *option) (limit string) {
	if d.unrouted(o) {
		return DefaultMaxClass
	}
	if d.route == nil || o.local {
		return ""
	}

	for i := range d.route.Targets {
		if t := &d.route.Targets[i]; t.leads(o) {
			limit = lowerClass(limit, t.MaxDataClassification)
		}
	}
	return limit
}

// ValidMaxClass returns an error unless class is a limit on the data class, or "" for none.
func ValidMaxClass(field, class string) error {
	if _, known := tenancy.ClassRank(class); !known {
		return fault.Invalid(field, "max_data_classification must be public, internal, confidential or restricted.")
	}
	return nil
}

// keepClasses gives each target without a limit that of the stored route for the same peer, so that a
// client that doesn't know the field can't drop it. The highest class lifts a limit. If the put names no
// limit at all, a new target inherits one, or it would receive all runs that the others may not.
func keepClasses(route, old *Route) {
	inherited := ""
	if !route.LimitsClass() {
		inherited = old.inheritedClass()
	}

	for i := range route.Targets {
		t := &route.Targets[i]
		if t.Local || t.MaxDataClassification != "" {
			continue
		}

		t.MaxDataClassification = old.classFor(t)
		if indexOf(old.Targets, t) < 0 {
			t.MaxDataClassification = cmp.Or(t.MaxDataClassification, inherited)
		}
	}
}

// LimitsClass reports whether any of the route's targets has a limit on the data class.
func (r *Route) LimitsClass() bool {
	return slices.ContainsFunc(r.Targets, func(t Target) bool { return t.MaxDataClassification != "" })
}

// classFor returns the route's limit for the peer to which t leads, or "".
func (r *Route) classFor(t *Target) (limit string) {
	for i := range r.Targets {
		was := &r.Targets[i]
		if was.name() == t.name() {
			return was.MaxDataClassification
		}

		sameOrganization := t.Organization != "" && t.Organization == was.Organization
		sameNode := t.StackID != "" && t.StackID == was.StackID
		if sameOrganization || sameNode {
			limit = lowerClass(limit, was.MaxDataClassification)
		}
	}
	return limit
}

// inheritedClass returns the strictest limit of the route's targets, or "" if one of them has none.
func (r *Route) inheritedClass() (strictest string) {
	for i := range r.Targets {
		switch t := &r.Targets[i]; {
		case t.Local:
		case t.MaxDataClassification == "":
			return ""
		default:
			strictest = lowerClass(strictest, t.MaxDataClassification)
		}
	}
	return strictest
}

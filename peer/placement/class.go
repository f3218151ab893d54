package placement

import (
	"context"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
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

// checkClass checks the run's data class against the strictest of the route's targets that lead to a peer.
func (d *decision) checkClass(o *option) {
	if d.route == nil || o.local {
		return
	}
	limit := ""
	for i := range d.route.Targets {
		if t := &d.route.Targets[i]; t.leads(o) {
			limit = lowerClass(limit, t.MaxDataClassification)
		}
	}
	most, _ := tenancy.ClassRank(limit)
	if class, known := tenancy.ClassRank(d.class); limit != "" && (!known || class > most) {
		o.cause = fmt.Sprintf("The run's data class is %s, but the route's target allows at most %s", d.class, limit)
		o.check("classification", false, "classification:"+d.class, "%s.", o.cause)
	}
}

// ValidMaxClass returns an error unless class is a limit on the data class, or "" for none.
func ValidMaxClass(field, class string) error {
	if _, known := tenancy.ClassRank(class); !known {
		return fault.Invalid(field, "max_data_classification must be public, internal, confidential or restricted.")
	}
	return nil
}

// keepClasses gives each target without a limit that of the stored route for the same peer, so that a
// client that doesn't know the field can't drop it. The highest class lifts a limit.
func (c *Commands) keepClasses(r storage.Reader, route *Route) error {
	old, err := c.table.Get(r, route.TenantID, route.ID)
	if err != nil { // there is none, or a put has to be able to replace it
		old = &Route{}
	}
	for i := range route.Targets {
		t := &route.Targets[i]
		if t.Local || t.MaxDataClassification != "" {
			continue
		}
		for _, was := range old.Targets {
			if was.name() == t.name() {
				t.MaxDataClassification = was.MaxDataClassification
				break
			}
			if t.Organization != "" && t.Organization == was.Organization || t.StackID != "" && t.StackID == was.StackID {
				t.MaxDataClassification = lowerClass(t.MaxDataClassification, was.MaxDataClassification)
			}
		}
	}
	if slices.ContainsFunc(route.Targets, func(t Target) bool { return t.MaxDataClassification != "" }) {
		return feature.TargetClasses.Require(r)
	}
	return nil
}

// checkClasses is keepClasses before the command: an older leader would drop the limits, and a plan shows them.
func (r *Routes) checkClasses(ctx context.Context, route *Route) error {
	return r.store.View(ctx, storage.Read{}, func(s storage.Snapshot) error { return r.commands.keepClasses(s, route) })
}

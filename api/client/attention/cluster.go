package attention

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

func (report *Report) readCluster(ctx context.Context, r Reader) (_ []Warning, err error) {
	if report.Cluster, err = r.API.BriefCluster(ctx); err != nil {
		return nil, err
	}
	return OfCluster(report.Ready, report.Cluster), nil
}

// OfCluster returns the warnings about a cluster, and about the node that has described the
// cluster. ready may be nil.
func OfCluster(ready *client.Readiness, c *client.Cluster) (warnings []Warning) {
	if ready != nil {
		for _, name := range slices.Sorted(maps.Keys(ready.Dependencies)) {
			if state := ready.Dependencies[name]; state != "ok" {
				warnings = append(warnings, fail("cluster", "This node accepts no new runs. %s: %s", name, state))
			}
		}
	}

	for _, m := range c.Members {
		if m.Status != "alive" && m.Problem == "" { // otherwise the cluster's warnings name the member
			warnings = append(warnings, fail("cluster", "%s is %s.", m.StackID, m.Status))
		}
	}

	for _, text := range c.Warnings {
		warnings = append(warnings, warn("cluster", "%s", text))
	}
	return slices.Concat(warnings, ofUpgrade(c), ofPostgresCopy(c))
}

func ofUpgrade(c *client.Cluster) []Warning {
	const finalise = "To finalise the upgrade, run 'agentos cluster finalize'."

	switch u := c.Upgrade; {
	case u == nil || u.Final:
		return nil
	case len(u.Behind) > 0:
		behind := cmp.Or(strings.Join(slices.Sorted(slices.Values(u.Behind)), ", "), "some members")
		return []Warning{warn("cluster", "An upgrade is in progress: %s can’t use store version %d yet. %s",
			behind, u.StoreVersion, finalise)}
	default:
		return []Warning{warn("cluster",
			"All members support store version %d. Rollback is possible until the upgrade is finalised. %s",
			u.StoreVersion, finalise)}
	}
}

func ofPostgresCopy(c *client.Cluster) (warnings []Warning) {
	p := c.PostgresCopy
	if p == nil {
		return nil
	}

	if p.RunsMissing {
		warnings = append(warnings, warn("cluster", "PostgreSQL lacks runs that retention has deleted."))
	}
	if p.LastError != nil && !p.LastError.Resolved {
		warnings = append(warnings, fail("cluster", "The copy to PostgreSQL fails: %s", p.LastError.Message))
	}
	return warnings
}

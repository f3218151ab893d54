package placement

import "slices"

// Cluster tells the targets in the own cluster and organisation from the others.
type Cluster struct {
	Organization string
	// IsMember reports whether a target names a member of the cluster; nil knows no members.
	IsMember func(*Target) bool
}

// leavesTenant reports whether a target is neither this cluster nor one of its members.
func (c Cluster) leavesTenant(t Target) bool {
	isMember := c.IsMember != nil && c.IsMember(&t)
	return !t.Local && !isMember
}

// IsForeign reports whether a target may lead to another organisation.
func (c Cluster) IsForeign(t Target) bool {
	namesOwn := t.Organization != "" && t.Organization == c.Organization
	return c.leavesTenant(t) && !namesOwn && t.SellerTenantID == ""
}

// isNewPeer reports whether t may lead to another organisation for which old has no target.
func (c Cluster) isNewPeer(t *Target, old *Route) bool {
	known := slices.ContainsFunc(old.Targets, func(was Target) bool { return c.IsForeign(was) && was.samePeer(t) })
	return c.IsForeign(*t) && !known
}

// distance returns how far a route may send a run: 0 within the tenant, 1 within the organisation,
// and 2 beyond.
func (c Cluster) distance(r *Route) int {
	switch {
	case slices.ContainsFunc(r.Targets, c.IsForeign):
		return 2
	case slices.ContainsFunc(r.Targets, c.leavesTenant):
		return 1
	}
	return 0
}

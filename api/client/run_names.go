package client

import "strings"

// NameOf returns the name of a principal that one of the run's events names in "by", or "" if the run
// has none. In a forwarded run, the executor has added "@" and a trust domain to the id.
func (r *Run) NameOf(by string) string {
	principalID := by
	if r.Placement.Phase != "" {
		principalID, _, _ = strings.Cut(by, "@")
	}

	if name := r.ApproverNames[principalID]; name != "" {
		return name
	}
	if principalID == r.PrincipalID {
		return r.PrincipalName
	}
	return ""
}

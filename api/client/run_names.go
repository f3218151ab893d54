package client

import (
	"cmp"
	"strings"
)

// NameOf returns the name of a principal that one of the run's events names in "by", or "" if the run
// has none.
func (r *Run) NameOf(by string) string {
	if r.Placement.Phase == "" {
		if by == r.PrincipalID {
			return cmp.Or(r.ApproverNames[by], r.PrincipalName)
		}
		return r.ApproverNames[by]
	}

	// The executor of a forwarded run adds "@" and a trust domain to our ids. Ids without are its own.
	principalID, _, isOurs := strings.Cut(by, "@")
	if !isOurs {
		return ""
	}
	return r.ApproverNames[principalID]
}

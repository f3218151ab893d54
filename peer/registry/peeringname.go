package registry

import (
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// IsPeeringID reports whether name can only be a peering's id, and never stands for an organisation.
func IsPeeringID(name string) bool { return strings.HasPrefix(name, string(id.Peering)) }

// FindPeering reads the peering that name refers to: by its id, or by the other organisation's name.
// An organisation stands for its live peering, or else for the one that was revoked last.
//
// The inviter chooses a peering's id, and could choose the name of a third organisation to receive
// what is meant for that one. Such a name is refused with fault.Conflict.
func FindPeering(r storage.Reader, name string) (Peering, error) {
	byID, err := GetPeering(r, name)
	if IsPeeringID(name) || err != nil && !fault.Is(err, fault.NotFound) {
		return byID, err
	}
	found, searchErr := searchPeerings(r, name)
	if searchErr != nil {
		return Peering{}, searchErr
	}
	var byName *Peering
	for i := range found {
		p := &found[i]
		if p.Organization == name && (byName == nil || p.Live() || !byName.Live() && p.UpdatedAt.After(byName.UpdatedAt)) {
			byName = p
		}
	}
	switch {
	case byName == nil:
		return byID, err
	case err != nil:
		return *byName, nil
	case byName.Live() && byID.Organization != "" && byID.Organization != name:
		return Peering{}, fault.New(fault.Conflict,
			"The name %s is ambiguous: use %s for the peering with %s, or %s for the peering that has this id.",
			name, byName.ID, name, byID.Organization,
		).With("candidates", []string{byName.ID, byID.Organization})
	}
	return byID, nil
}

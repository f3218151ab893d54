package directory

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// Find returns the node that a name refers to. The name is ORG/NODE, NODE, or ORG for that
// organisation's most available node. A peering's id may take the place of ORG in ORG/NODE.
//
// Every organisation names its own nodes, so a name can have several meanings. If one of them is a
// member of this cluster, Find returns the member, with the full names of the others as namesakes.
// Otherwise the error is fault.Conflict, with the full names in details.candidates.
func (d *Directory) Find(name string) (found registry.Peer, namesakes []string, err error) {
	members := d.o.Members()
	matches := d.matches(name, members)
	names := make([]string, len(matches))
	for i := range matches {
		owner := matches[i].Organization
		if matches[i].PeeringID != "" && len(members) > 0 && owner == members[0].Organization {
			owner = matches[i].PeeringID // another cell of this organisation
		}
		names[i] = owner + "/" + matches[i].StackID
	}
	switch {
	case len(matches) == 0:
		return found, nil, d.notFound(name)
	case len(matches) == 1 || matches[0].Source == registry.FromMember:
		return matches[0], names[1:], nil
	}
	return found, nil, fault.New(fault.Conflict, "The name %s is ambiguous; use one of %s.", name, fault.Enumerate(names)).
		With("candidates", names[:min(len(names), MaxUnreachable)])
}

// matches lists the meanings of a name, this cluster's member first. Nodes of revoked peerings
// count only if there are no others.
func (d *Directory) matches(name string, members []registry.Peer) []registry.Peer {
	owner, node, qualified := strings.Cut(name, "/")
	if !qualified {
		node = name
	}
	known := slices.Concat(members, d.ByName([]string{owner}, []string{node}))
	var matches, owned []registry.Peer
	for _, p := range known {
		switch {
		case p.StackID == node && (!qualified || owner == p.Organization || owner == p.PeeringID):
			matches = append(matches, p)
		case !qualified && p.Organization == name:
			owned = append(owned, p)
		}
	}
	if len(owned) > 0 && !slices.ContainsFunc(matches, func(p registry.Peer) bool { return p.Organization == name }) {
		matches = append(matches, slices.MinFunc(owned, func(a, b registry.Peer) int {
			return cmp.Compare(unavailability(&a), unavailability(&b))
		}))
	}
	revoked := func(p registry.Peer) bool { return p.State == registry.PeerRevoked }
	current := slices.DeleteFunc(slices.Clone(matches), revoked)
	if _, pairedAgain := d.Unmet(name); len(current) > 0 || pairedAgain {
		return current
	}
	return matches
}

// unavailability ranks the nodes of an organisation; the lowest rank represents it.
func unavailability(p *registry.Peer) int {
	switch {
	case p.Ready:
		return 0
	case p.Reachable:
		return 1
	case p.State != registry.PeerRevoked:
		return 2
	}
	return 3
}

func (d *Directory) notFound(name string) error {
	organization, _, _ := strings.Cut(name, "/")
	if p, ok := d.Unmet(organization); ok {
		return fault.New(fault.NotFound, "Peer %s has not responded yet. %s Run 'agentos peers check %s' to find the cause.",
			organization, p.Reason, organization)
	}
	return fault.New(fault.NotFound, "Peer %q was not found; 'agentos peers list' lists the known peers.", name)
}

// Unmet describes a paired organisation none of whose nodes has ever answered. The result has no
// StackID; its Address and Reason are those of a failed attempt, if there was one.
func (d *Directory) Unmet(organization string) (registry.Peer, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.find().unmet[organization]
	if r == nil {
		return registry.Peer{}, false
	}
	p := registry.Peer{
		Info:   registry.Info{Organization: organization, TrustDomain: r.peering.TrustDomain, ClusterID: r.peering.ClusterID},
		Source: registry.FromPeering, State: registry.PeerAdmitted, PeeringID: r.id, Reason: "The peer has not been contacted yet.",
	}
	if r.peering.State == registry.PeeringSuspended {
		p.State, p.Reason = registry.PeerSuspended, "The peering is suspended."
	}
	if len(r.peering.Addresses) > 0 {
		p.Address = r.peering.Addresses[0]
	}
	for _, address := range slices.Sorted(maps.Keys(r.pollers)) {
		if last := r.pollers[address].last; last != nil && !last.reachable {
			p.Address, p.Reason = address, last.reason
			break
		}
	}
	p.Reason = cmp.Or(r.detached().String(), p.Reason)
	return p, true
}

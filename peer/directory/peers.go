package directory

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// MaxUnreachable is the maximum length of Directory.Unreachable.
const MaxUnreachable = 100

// Unreachable is a listener that doesn't answer, or a known node that can't be reached.
type Unreachable struct {
	StackID      string     `json:"stack_id,omitempty"`
	Organization string     `json:"organization"`
	PeeringID    string     `json:"peering_id"`
	Address      string     `json:"address"`
	Reason       string     `json:"reason"`
	NextTryAt    *time.Time `json:"next_try_at"`
}

// index finds nodes without looking at every peering. It is made anew after a change, and never modified.
type index struct {
	known []*relation // those that have known nodes, by organisation and peering id
	keys  []string    // "STACK_ID/PEERING_ID" of all nodes, sorted
	// unmet are the live peerings without a known node, by organisation.
	unmet map[string]*relation
}

// find returns the index. The caller must hold d.mu.
func (d *Directory) find() *index {
	if d.index != nil {
		return d.index
	}
	x := &index{unmet: make(map[string]*relation)}
	for _, r := range d.relations {
		if len(r.peers) > 0 {
			x.known = append(x.known, r)
		} else if r.peering != nil && r.peering.Live() {
			x.unmet[r.peering.Organization] = r
		}
		for i := range r.peers {
			x.keys = append(x.keys, r.peers[i].StackID+"/"+r.peers[i].PeeringID)
		}
	}
	slices.Sort(x.keys)
	slices.SortFunc(x.known, func(a, b *relation) int {
		return cmp.Or(strings.Compare(a.peering.Organization, b.peering.Organization), strings.Compare(a.peering.ID, b.peering.ID))
	})
	d.index = x
	return x
}

// peerings returns the ids of the peerings through which a node with the stack id is known.
func (x *index) peerings(stackID string) (ids []string) {
	i, _ := slices.BinarySearch(x.keys, stackID+"/")
	for ; i < len(x.keys); i++ {
		peeringID, ok := strings.CutPrefix(x.keys[i], stackID+"/")
		if !ok {
			break
		}
		ids = append(ids, peeringID)
	}
	return ids
}

// Peers lists the known nodes of other organisations, for peerings in any state, ordered by organisation and node. What the
// elements point to is never modified.
func (d *Directory) Peers() []registry.Peer { return d.First(math.MaxInt) }

// First is like Peers, but stops after the first organisations that have at least n nodes together.
func (d *Directory) First(n int) []registry.Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	var list []registry.Peer
	known := d.find().known
	for i, r := range known {
		if i > 0 && len(list) >= n && r.peering.Organization != known[i-1].peering.Organization {
			break
		}
		list = append(list, r.peers...)
	}
	return d.current(list)
}

// ByName is like Peers, but restricted to the nodes of some organisations, and those with some stack ids.
func (d *Directory) ByName(organizations, stackIDs []string) []registry.Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	x := d.find()
	var some []*relation
	for _, name := range organizations {
		i, _ := slices.BinarySearchFunc(x.known, name, func(r *relation, name string) int { return strings.Compare(r.peering.Organization, name) })
		for ; i < len(x.known) && x.known[i].peering.Organization == name; i++ {
			some = append(some, x.known[i])
		}
	}
	for _, stackID := range stackIDs {
		for _, peeringID := range x.peerings(stackID) {
			some = append(some, d.relations[peeringID])
		}
	}
	var list []registry.Peer
	for i, r := range some {
		if !slices.Contains(some[:i], r) {
			list = append(list, r.peers...)
		}
	}
	return d.current(list)
}

// ListAfter lists this cluster's own nodes, and the next n nodes of other organisations in the order of "STACK_ID/PEERING_ID", beginning
// behind after.
func (d *Directory) ListAfter(after string, n int) []registry.Peer {
	list := slices.Clone(d.o.Members())
	d.mu.Lock()
	defer d.mu.Unlock()
	keys := d.find().keys
	i, found := slices.BinarySearch(keys, after)
	if found {
		i++
	}
	for left := n; i < len(keys) && left > 0; i++ {
		stackID, peeringID, _ := strings.Cut(keys[i], "/")
		peers := d.relations[peeringID].peers
		at := slices.IndexFunc(peers, func(p registry.Peer) bool { return p.StackID == stackID })
		if !d.replaced(&peers[at]) {
			list = append(list, peers[at])
			left--
		}
	}
	return list
}

// replaced reports whether a node is known through a newer peering, too. The caller must hold d.mu.
func (d *Directory) replaced(p *registry.Peer) bool {
	return p.State != registry.PeerAdmitted && slices.ContainsFunc(d.find().peerings(p.StackID), func(peeringID string) bool {
		other := d.relations[peeringID].peering
		return other.State == registry.PeeringActive && other.TrustDomain == p.TrustDomain
	})
}

// ByPeering lists the nodes of one peering, for a caller that has a call to make there. Its listeners are then polled at the normal
// interval for a while.
func (d *Directory) ByPeering(peeringID string) []registry.Peer {
	if d.o.Local != nil && id.IsLocalPeering(peeringID) {
		return d.o.Local(peeringID)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.relations[peeringID]
	if r == nil {
		return nil
	}
	used := d.used(r)
	r.activate()
	if r.usedAt = time.Now(); !used {
		r.hurry()
	}
	return r.peers
}

// Nodes is like ByPeering, but doesn't count as a use of the peering. The list must not be modified.
func (d *Directory) Nodes(peeringID string) []registry.Peer {
	if d.o.Local != nil && id.IsLocalPeering(peeringID) {
		return d.o.Local(peeringID)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.relations[peeringID]; r != nil {
		return r.peers
	}
	return nil
}

// current removes the nodes that were replaced by a newer peering from list, and sorts it. The caller must hold d.mu.
func (d *Directory) current(list []registry.Peer) []registry.Peer {
	list = slices.DeleteFunc(list, func(p registry.Peer) bool { return d.replaced(&p) })
	slices.SortFunc(list, func(x, y registry.Peer) int {
		return cmp.Or(strings.Compare(x.Organization, y.Organization), strings.Compare(x.StackID, y.StackID), strings.Compare(x.PeeringID, y.PeeringID))
	})
	return list
}

// Unreachable lists the listeners and nodes of active peerings that don't answer, ordered by peering and address. If there are more
// than MaxUnreachable, it lists only so many; Count tells how many there are.
func (d *Directory) Unreachable() []Unreachable {
	d.mu.Lock()
	defer d.mu.Unlock()
	list := []Unreachable{}
	for _, r := range d.silent {
		if list = append(list, r.unreachable...); len(list) >= MaxUnreachable {
			list = list[:MaxUnreachable]
			break
		}
	}
	slices.SortFunc(list, func(x, y Unreachable) int {
		return cmp.Or(strings.Compare(x.PeeringID, y.PeeringID), strings.Compare(x.Address, y.Address))
	})
	return list
}

// Count returns how many nodes answer, and how many listeners and nodes don't.
func (d *Directory) Count() (reachable, unreachable int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reachable, d.unreachable
}

// UnreachableByOrganization splits the second result of Count by organisation. Organisations all of whose
// listeners and nodes answer are left out.
func (d *Directory) UnreachableByOrganization() map[string]int {
	d.mu.Lock()
	defer d.mu.Unlock()

	counts := make(map[string]int, len(d.silent))
	for _, r := range d.silent {
		for i := range r.unreachable {
			counts[r.unreachable[i].Organization]++
		}
	}
	return counts
}

// RecordCall reports that a node of the peering has called this cluster, or has answered an extra request. Those of the peering's
// listeners that did not answer last time are then tried again immediately instead of at their next scheduled attempt.
//
// The node may have named the addresses (HOST:PORT) of its cluster's federation listeners. They are then polled like those in a
// node's report, so that a cluster that has moved is found again. Other addresses than before are accepted only every renameEvery, so
// that no peer can use this node to search a network. The caller must have authenticated the node.
func (d *Directory) RecordCall(peeringID string, addresses ...string) {
	addresses = slices.Compact(slices.Sorted(slices.Values(addresses)))
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.relations[peeringID]
	if r == nil {
		return
	}
	if !slices.Equal(addresses, r.named) && time.Since(r.namedAt) >= renameEvery && len(addresses) <= maxNamed && trust.ValidAddresses(addresses) == nil {
		r.named, r.namedAt = addresses, time.Now()
		d.poll(r)
	}
	for _, p := range r.pollers {
		if p.last == nil || !p.last.reachable {
			p.hurry()
		}
	}
}

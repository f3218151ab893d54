package directory

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// relation is one peering, with the listeners and the nodes of the other side. Its fields are guarded by Directory.mu.
type relation struct {
	id      string // of the peering
	peering *registry.Peering
	reports []registry.Report  // of its nodes, as stored, ordered by stack id
	pollers map[string]*poller // by address
	named   []string           // addresses that its nodes have given in their own calls
	namedAt time.Time          // when named has changed last
	usedAt  time.Time          // when somebody last looked for a node to send a run to
	routed  bool               // whether the peering was used when the routes changed last
	reached map[string]string  // the addresses at which this node reaches its nodes, by stack id
	holders instance.Arbiter   // by stack id; has its own lock
	// activeAt is when this node last used the peering or saw it change, and wantedAt when a node of
	// the peer last said that it isn't idle there.
	activeAt, wantedAt time.Time
	// detachment and candidate are what has been seen of a restore of either side.
	detachment detachment
	candidate  candidate
	sightings  []sighting
	// peers and unreachable are published: they are replaced, but never modified.
	peers       []registry.Peer
	unreachable []Unreachable
}

// maxAddresses limits the number of addresses that are polled per peering.
const maxAddresses = 128

// addresses lists where the other side may be reached: the addresses of the peering itself, those that its nodes report, and those
// that its nodes have named in their calls. A list with an invalid address is skipped.
func (r *relation) addresses() []string {
	all := slices.Clone(r.peering.Addresses)
	if r.peering.BehindIngress() {
		return all
	}
	add := func(list []string) {
		if trust.ValidAddresses(list) != nil {
			return
		}
		for _, address := range list {
			if !slices.Contains(all, address) {
				all = append(all, address)
			}
		}
	}
	for i := range r.reports {
		add(r.reports[i].Capabilities.Members)
	}
	add(r.named)
	return all[:min(len(all), maxAddresses)]
}

// poll ensures that there is exactly one poller for each listener of an active peering, and none for others. The caller must hold
// d.mu.
func (d *Directory) poll(r *relation) {
	var want []string
	if r.peering != nil && r.peering.State == registry.PeeringActive {
		want = r.addresses()
	}
	for address, p := range r.pollers {
		if !slices.Contains(want, address) {
			p.cancel()
			delete(r.pollers, address)
			d.polled.Add(-1)
		}
	}
	for _, address := range want {
		if p := r.pollers[address]; p != nil {
			p.peering.Store(r.peering)
			continue
		}
		if d.ctx.Err() != nil {
			return
		}
		p := &poller{d: d, r: r, address: address, soon: make(chan struct{}, 1), now: make(chan struct{}, 1)}
		p.replaced = make(chan struct{})
		p.peering.Store(r.peering)
		ctx, cancel := context.WithCancel(d.ctx)
		p.cancel = cancel
		r.pollers[address] = p
		d.polled.Add(1)
		first := firstWait
		if others := d.unpolled.Add(1); others > atOnce && !d.used(r) {
			first += time.Duration(others-atOnce) * share
		}
		d.work.Go(func() { p.run(ctx, first) })
	}
}

// refresh publishes the current state of a peering. The caller must hold d.mu.
func (d *Directory) refresh(r *relation) {
	peers, unreachable := r.view()
	r.explain(peers, unreachable)
	if !reflect.DeepEqual(timeless(r.peers), timeless(peers)) {
		d.changed[r.id] = true
		retry.Signal(d.wake)
	}
	if !slices.EqualFunc(r.peers, peers, func(a, b registry.Peer) bool { return a.StackID == b.StackID }) {
		d.index = nil
	}
	if i, was := slices.BinarySearchFunc(d.silent, r.id, func(r *relation, id string) int { return strings.Compare(r.id, id) }); was && len(unreachable) == 0 {
		d.silent = slices.Delete(d.silent, i, i+1)
	} else if !was && len(unreachable) > 0 {
		d.silent = slices.Insert(d.silent, i, r)
	}
	d.reachable += answering(peers) - answering(r.peers)
	d.unreachable += len(unreachable) - len(r.unreachable)
	r.peers, r.unreachable = peers, unreachable
}

// answering returns how many of the nodes answer.
func answering(nodes []registry.Peer) (count int) {
	for i := range nodes {
		if nodes[i].Reachable {
			count++
		}
	}
	return count
}

// timeless returns a list of peers without the fields that change at every exchange.
func timeless(list []registry.Peer) []registry.Peer {
	out := slices.Clone(list)
	for i := range out {
		out[i].LastExchangeAt, out[i].NextTryAt, out[i].FreeSlots, out[i].Idle = nil, nil, 0, false
	}
	return out
}

// view returns the nodes of a peering, and what doesn't answer.
func (r *relation) view() (peers []registry.Peer, unreachable []Unreachable) {
	if r.peering == nil {
		return nil, nil
	}
	for i := range r.reports {
		peers = append(peers, r.peer(&r.reports[i]))
	}
	for address, p := range r.pollers {
		known := slices.ContainsFunc(peers, func(q registry.Peer) bool { return q.Address == address })
		if p.last != nil && !p.last.reachable && !known && !r.spare(p) {
			unreachable = append(unreachable, Unreachable{
				Organization: r.peering.Organization, PeeringID: r.peering.ID, Address: address, Reason: p.last.reason, NextTryAt: p.last.nextTry,
			})
		}
	}
	for i := range peers {
		if q := &peers[i]; q.State == registry.PeerAdmitted && !q.Reachable && q.NextTryAt != nil { // it has been polled
			unreachable = append(unreachable, Unreachable{q.StackID, q.Organization, q.PeeringID, q.Address, q.Reason, q.NextTryAt})
		}
	}
	return peers, unreachable
}

// spare reports whether a listener is not missed: its address is only one of those that the other side has given for itself, nobody has
// ever answered there, and the other side is reached elsewhere. Behind a load balancer, that is usual for the nodes' own addresses.
func (r *relation) spare(p *poller) bool {
	if p.last != nil && p.last.lastExchange != nil || r.peering == nil || slices.Contains(r.peering.Addresses, p.address) {
		return false
	}
	for _, other := range r.pollers {
		if other.last != nil && other.last.reachable {
			return true
		}
	}
	return false
}

// peer combines a node's stored report with its current state.
func (r *relation) peer(stored *registry.Report) registry.Peer {
	q := registry.Peer{
		Info: stored.Info, Source: registry.FromPeering, State: registry.PeerAdmitted, LastExchangeAt: &stored.ReceivedAt,
		Capabilities: &stored.Capabilities, Agreement: &stored.Agreement, PeeringID: stored.PeeringID, Address: stored.Address,
	}
	switch r.peering.State {
	case registry.PeeringActive:
	case registry.PeeringSuspended:
		q.State, q.Reason = registry.PeerSuspended, "The peering is suspended."
		return q
	default:
		q.State, q.Reason = registry.PeerRevoked, "The peering is revoked."
		return q
	}
	address, last := r.reach(stored)
	if last == nil {
		q.Reason = "The peer has not been contacted yet."
		q.Unpolled = len(r.firstPolls(address)) > 0
		return q
	}
	q.Address, q.NextTryAt, q.Reason = address, last.nextTry, last.reason
	q.Rejects = last.rejects
	if last.stackID == stored.StackID && last.lastExchange != nil && last.lastExchange.After(*q.LastExchangeAt) {
		q.LastExchangeAt = last.lastExchange
	}
	if last.reachable {
		q.Reachable, q.Ready, q.FreeSlots, q.Idle = true, last.ready, last.free, last.idle
		if r.reached == nil {
			r.reached = make(map[string]string)
		}
		r.reached[stored.StackID] = address
	}
	return q
}

// reach returns the listener at which a node can be reached, with the result of the last poll, or nil if there was none. A node
// keeps its listener while it answers there. If another node of its cluster answers there now, and it answers nowhere else, the
// address is that of a load balancer, through which any node can take its calls.
func (r *relation) reach(stored *registry.Report) (address string, last *result) {
	at := func(address string) *result {
		if p := r.pollers[address]; p != nil {
			return p.last
		}
		return nil
	}
	answers := func(l *result) bool { return l != nil && l.reachable && l.stackID == stored.StackID }
	address = cmp.Or(r.reached[stored.StackID], stored.Address)
	if last = at(address); answers(last) {
		return address, last
	}
	for _, other := range slices.Sorted(maps.Keys(r.pollers)) {
		if answers(at(other)) {
			return other, at(other)
		}
	}
	return address, last
}

// report returns the stored report of one node.
func (d *Directory) report(r *relation, stackID string) (registry.Report, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.IndexFunc(r.reports, func(stored registry.Report) bool { return stored.StackID == stackID })
	if i < 0 {
		return registry.Report{}, false
	}
	return r.reports[i], true
}

// hasNews reports whether latest should be stored. stale says that its node may be out of date.
func (d *Directory) hasNews(r *relation, latest registry.Report, stale bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	if r.peering != nil && len(r.reports) > 0 && latest.ChangesImports(r.peering) {
		return !stale // a current node corrects the grants, and an outdated one can't change them
	}

	changed := true
	for i := range r.reports {
		stored := &r.reports[i]
		switch {
		case stale && stored.Omits(latest.StackID): // the node was probably removed
			return false
		case !stale && latest.Omits(stored.StackID): // storing it deletes the former node
			return true
		case stored.StackID == latest.StackID:
			latest.Address = stored.Address // our nodes may reach a node at different addresses: that is no change
			changed = !stored.Same(&latest)
		}
	}
	return changed
}

// used reports whether runs may soon be sent to the peering. The caller must hold d.mu.
func (d *Directory) used(r *relation) bool {
	if !r.usedAt.IsZero() && time.Since(r.usedAt) < usedFor {
		return true
	}
	return d.routed(r)
}

// routed reports whether a route leads to a peering. The caller must hold d.mu.
func (d *Directory) routed(r *relation) bool {
	return r.peering != nil && (d.o.Routed(r.peering.Organization, "") ||
		slices.ContainsFunc(r.reports, func(stored registry.Report) bool { return d.o.Routed("", stored.StackID) }))
}

// RoutesChanged must be called when the answers of Options.Routed may have changed.
func (d *Directory) RoutesChanged() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.relations {
		used := d.used(r)
		if used && !r.routed {
			r.activate()
			r.hurry()
		}
		r.routed = used
	}
}

// hurry makes all pollers of a peering poll again as soon as the normal interval allows it. The caller must hold Directory.mu.
func (r *relation) hurry() {
	for _, p := range r.pollers {
		p.hurry()
	}
}

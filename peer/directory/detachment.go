package directory

import (
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// detachedFor is how long a detachment is shown after its last sign, so that a drill is forgotten.
const detachedFor = 10 * time.Minute

// detachment is the last sign that the two sides of a peering don't accept each other's cluster.
type detachment struct {
	registry.Detachment
	at time.Time
}

// maxSightings limits the cluster ids that are remembered of one peer.
const maxSightings = 4

// sighting is when a peer last showed another cluster id than the peering's.
type sighting struct {
	clusterID string
	at        time.Time
}

// candidate is another cluster of the peer's organisation that has called. Its addresses are
// polled only if an operator confirms it.
type candidate struct {
	clusterID string
	addresses []string
}

// otherCluster is the error of a poll at which the cluster ids don't match.
type otherCluster struct{ view registry.PeerView }

func (otherCluster) Error() string { return "directory: the cluster ids don't match" }

// RecordMismatch reports that an authenticated node was refused because of the cluster ids in its
// call. addresses are those that it has named for its cluster.
func (d *Directory) RecordMismatch(peeringID string, v registry.PeerView, addresses []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.relations[peeringID]
	if r == nil || r.peering == nil {
		return
	}
	if r.see(v.ClusterID); r.peering.Replaced(v.ClusterID) {
		return
	}
	if len(addresses) > 0 && len(addresses) <= maxNamed && trust.ValidAddresses(addresses) == nil {
		r.candidate = candidate{v.ClusterID, slices.Compact(slices.Sorted(slices.Values(addresses)))}
	}
	r.detachment = detachment{r.peering.Diagnose(&d.o.Self, v, r.peers), time.Now()}
	d.refresh(r)
}

// see remembers a cluster id that an authenticated node of the peer has shown.
func (r *relation) see(clusterID string) {
	if r.peering == nil || clusterID == r.peering.ClusterID || !id.Valid(clusterID) {
		return
	}
	others := slices.DeleteFunc(r.sightings, func(s sighting) bool { return s.clusterID == clusterID })
	r.sightings = slices.Insert(others[:min(len(others), maxSightings-1)], 0, sighting{clusterID, time.Now()})
}

// SeenClusters returns the ids, other than the peering's, that the peer has recently shown to this
// node, the latest first.
func (d *Directory) SeenClusters(peeringID string) (ids []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.relations[peeringID]; r != nil {
		for _, s := range r.sightings {
			if time.Since(s.at) <= detachedFor {
				ids = append(ids, s.clusterID)
			}
		}
	}
	return ids
}

// Detachment says why this cluster and the peer's don't accept each other, as far as this node knows.
func (d *Directory) Detachment(peeringID string) registry.Detachment {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.relations[peeringID]; r != nil {
		return r.detached()
	}
	return registry.Detachment{}
}

// detached returns the detachment, unless the peering's own cluster answers: the other is a drill then.
func (r *relation) detached() registry.Detachment {
	if r.peering == nil || r.peering.State != registry.PeeringActive || time.Since(r.detachment.at) > detachedFor {
		return registry.Detachment{}
	}
	for _, p := range r.pollers {
		if p.last != nil && p.last.reachable {
			return registry.Detachment{}
		}
	}
	return r.detachment.Detachment
}

// explain makes the detachment, if there is one, the reason why the nodes don't answer.
func (r *relation) explain(peers []registry.Peer, unreachable []Unreachable) {
	reason := r.detached().String()
	if reason == "" {
		return
	}
	for i := range peers {
		peers[i].Reason = reason
	}
	for i := range unreachable {
		unreachable[i].Reason = reason
	}
}

// reattach forgets what is known of the peering's former cluster. The caller must hold d.mu, and
// call poll afterwards.
func (d *Directory) reattach(r *relation, clusterID string) {
	r.peering, r.sightings = nil, nil
	d.poll(r)
	r.named, r.namedAt, r.reached, r.detachment = nil, time.Time{}, nil, detachment{}
	if r.candidate.clusterID == clusterID {
		r.named = r.candidate.addresses
	}
}

// diagnose takes the result of a poll, records what it says about the two clusters, and returns
// the poll's error.
func (p *poller) diagnose(err error) error {
	peering := p.peering.Load()
	restored := p.d.o.RestoredAt != nil && peering.CreatedAt.Before(p.d.o.RestoredAt())
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	if p.r.pollers[p.address] != p { // it has been replaced meanwhile
		return err
	}
	var found registry.Detachment
	other, mismatch := errors.AsType[otherCluster](err)
	path, unconnected := errors.AsType[*carrier.Error](err)
	switch {
	case mismatch:
		p.r.see(other.view.ClusterID)
		found = peering.Diagnose(&p.d.o.Self, other.view, p.r.peers)
	case err == nil && restored && !p.caps.Supports[registry.ReattachFeature]:
		found = peering.Stranded() // such a peer answers polls of any cluster
	case err == nil:
		p.r.detachment = detachment{}
	case unconnected && restored && !p.answered && path.Failed().Remedy == carrier.RefusedRemedy:
		return fault.New(fault.Unavailable,
			"%s This cluster was restored from a backup, so the peer may no longer trust its CA. If the CA was rotated after "+
				"the backup, ask the peer's operator to run this command, at %s: agentos peerings trust %s --ca FILE",
			fault.Of(err).Message, peering.Organization, p.d.o.Self.Organization)
	}
	if found.Reason == "" {
		return err
	}
	p.r.detachment = detachment{found, time.Now()}
	return fault.New(fault.Unavailable, "%s", found)
}

package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/registry"
)

// memberCapabilities is what the members of this cluster support. Gossip carries only a digest,
// which proves nothing: a member is asked over the cluster listener when its digest changes.
type memberCapabilities struct {
	wake   chan struct{}                     // capacity 1: a digest may have changed
	own    atomic.Pointer[negotiation.Offer] // nil while the node starts
	others atomic.Pointer[map[string]memberOffer]
}

// memberOffer is the answer that a member gave when it gossiped digest.
type memberOffer struct {
	digest string
	offer  negotiation.Offer
}

// changed makes exchangeCapabilities compare the digests.
func (c *memberCapabilities) changed() { retry.Signal(c.wake) }

// of returns the last answer of another member, if there is one.
func (c *memberCapabilities) of(stackID string) (known memberOffer, ok bool) {
	if all := c.others.Load(); all != nil {
		known, ok = (*all)[stackID]
	}
	return known, ok
}

// exchangeCapabilities gossips the digest of this node's capabilities and follows those of the other
// members, until ctx ends.
func (n *Node) exchangeCapabilities(ctx context.Context) {
	// The pause limits the requests that false gossip can cause.
	const pause, again, seldom = 250 * time.Millisecond, 2 * time.Second, time.Hour
	c := &n.cluster.capabilities
	n.cluster.members.Load().Subscribe(c.changed) // only listed members are asked
	published := ""
	for next := time.Duration(0); retry.Wait(ctx, c.wake, next); retry.Wait(ctx, nil, pause) {
		own := n.offer()
		c.own.Store(&own)
		if digest := offerDigest(own); digest != published {
			published = digest
			if err := n.cluster.gossip.SetMeta(n.gossipMeta(digest)); err != nil { // it still spreads
				n.log.Debug("timed out gossiping capabilities digest", zap.Error(err))
			}
		}
		if next = seldom; !n.askMembers(ctx) {
			next = again
		}
	}
}

// offerDigest returns a hash of an offer that is short enough for gossip.
func offerDigest(o negotiation.Offer) string {
	raw, _ := json.Marshal(o) // it has only strings, numbers and booleans
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:8])
}

// askMembers asks the members whose digest has changed, and reports whether all have answered.
func (n *Node) askMembers(ctx context.Context) (complete bool) {
	c := &n.cluster
	all, asked := make(map[string]memberOffer), make(map[*registry.Member]string)
	for _, g := range c.gossip.Members() {
		var meta gossipMeta
		m, ok := c.members.Load().Member(g.Name)
		if !ok || m.StackID == n.dir.id.StackID || json.Unmarshal(g.Meta, &meta) != nil || meta.Capabilities == "" {
			continue
		}
		known, ok := c.capabilities.of(g.Name)
		if ok {
			all[g.Name] = known
		}
		if known.digest != meta.Capabilities && g.State == gossip.Alive {
			asked[&m] = meta.Capabilities
		}
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	answered := 0
	for m, digest := range asked {
		wg.Go(func() {
			status, err := c.membership.Probe(ctx, *m)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if answered++; status.Offer != nil {
				all[m.StackID] = memberOffer{digest, *status.Offer}
			}
		})
	}
	wg.Wait()
	c.capabilities.others.Store(&all)
	return answered == len(asked)
}

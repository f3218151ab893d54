package forward

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/peer/registry"
)

// A silent connection is not a silent peer. After silence, a relay tries a new connection, to another
// node if there is one, before it judges the peer.

const (
	// silence is how long a stream may be without any data before it is reopened. Executors send a
	// heartbeat every 3 s. Early releases send one every 15 s, so their quiet streams are reopened
	// needlessly, which loses no event.
	silence = 10 * time.Second
	// minProbeTime and maxProbeTime bound the time that a node has to respond to a call without a body.
	minProbeTime = time.Second
	maxProbeTime = 5 * time.Second
	// preferenceCycle says that one in so many attempts may go to a node that was silent or isn't ready.
	preferenceCycle = 7
)

// errSilent ends a call or a stream on which nothing has arrived in time.
var errSilent = fmt.Errorf("forward: no data received from the peer: %w", context.DeadlineExceeded)

// responded reports whether a call with this result has got a response.
func responded(err error) bool {
	_, refused := errors.AsType[*refusal](err)
	return err == nil || refused
}

// node returns the node of the run's target to call next.
func (r *relay) node() (registry.Peer, bool) {
	nodes := r.f.nodes(r.run.Target())
	if len(nodes) == 0 {
		return registry.Peer{}, false
	}

	// Every few attempts, all nodes get their turn, in case the preferred ones keep refusing.
	if r.tries%preferenceCycle == preferenceCycle-1 {
		return nodes[r.tries/preferenceCycle%len(nodes)], true
	}

	nodes = prefer(nodes, func(p registry.Peer) bool { return !r.passedOver(p) })
	nodes = prefer(nodes, func(p registry.Peer) bool { return p.StackID != r.liveness.silentNode })
	nodes = prefer(nodes, func(p registry.Peer) bool { return p.Ready })
	return nodes[r.tries%len(nodes)], true
}

// prefer returns the nodes that are good, or all of them if none is. It modifies the slice.
func prefer(nodes []registry.Peer, good func(registry.Peer) bool) []registry.Peer {
	if !slices.ContainsFunc(nodes, good) {
		return nodes
	}
	return slices.DeleteFunc(nodes, func(p registry.Peer) bool { return !good(p) })
}

// probeTime returns how long a node may take to respond to a call without a body. It leaves time to
// ask another node within the silence that the route allows.
func (r *relay) probeTime() time.Duration {
	if after := r.tolerance(); after > 0 {
		return min(max(after/4, minProbeTime), maxProbeTime)
	}
	return maxProbeTime
}

// connection says which connection a probe may use.
type connection int

const (
	anyConnection connection = iota
	newConnection
)

// probe asks a node for the run, as a sign of life.
func (f *Forwarder) probe(
	ctx context.Context, fwd *outbound.Forward, peer *registry.Peer, timeout time.Duration, over connection,
) error {
	c := f.to(fwd, peer, http.MethodGet, runPath+fwd.RunID, nil)
	c.NewConnection = over == newConnection

	_, err := f.exchangeWithin(ctx, c, timeout)
	return err
}

// confirmLost reports whether the peer has been silent for longer than the route allows, and none of
// its reachable nodes responds on a new connection either.
func (r *relay) confirmLost() bool {
	if !r.lost() {
		return false
	}

	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()

	var alive atomic.Bool
	var probes sync.WaitGroup
	for _, peer := range r.f.nodes(r.run.Target()) {
		probes.Go(func() {
			err := r.f.probe(ctx, r.run, &peer, r.probeTime(), newConnection)

			// A refusal shows a path too, unless even the longest forward has timed out on it.
			worthRetrying := responded(err) && r.liveness.timeouts <= maxDoublings
			if err == nil || worthRetrying {
				alive.Store(true)
				cancel()
			}
		})
	}
	probes.Wait()

	if alive.Load() {
		r.liveness.seen(r.f.o.Now())
	}
	return !alive.Load() && r.ctx.Err() == nil
}

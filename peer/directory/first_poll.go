package directory

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	// loadTimeout limits AwaitLoaded, so that unreadable peerings don't stop runs that could stay here.
	loadTimeout = 2 * time.Second
	// tunnelInterval is how often a first poll looks for the peer's tunnel.
	tunnelInterval = 100 * time.Millisecond
)

// AwaitLoaded returns once the directory has the peerings and reports that this node's store had at
// its start. Until then, a peer that isn't listed may merely not have been read yet.
func (d *Directory) AwaitLoaded(ctx context.Context) {
	select {
	case <-d.loaded:
		return
	default:
	}

	timer := time.NewTimer(loadTimeout)
	defer timer.Stop()

	select {
	case <-d.loaded:
	case <-ctx.Done():
	case <-timer.C:
		d.markLoaded()
	}
}

// firstPolls returns the pollers whose first result says whether a known node is reachable. If
// the node's address is no longer polled, it may answer at any other. The caller must hold
// Directory.mu.
func (r *relation) firstPolls(address string) (pending []*poller) {
	_, isPolled := r.pollers[address]
	for _, p := range r.pollers {
		mayReach := p.address == address || !isPolled
		if mayReach && p.last == nil {
			pending = append(pending, p)
		}
	}
	return pending
}

// expectsTunnel reports whether this is the first poll of a known peer that only dials out. Such a peer
// can't answer before it has noticed this node's start, and has opened its tunnel again.
func (p *poller) expectsTunnel(ctx context.Context) bool {
	if p.address != trust.TunnelAddress {
		return false
	}

	p.d.AwaitLoaded(ctx) // a poll may begin before the stored reports have been read

	p.d.mu.Lock()
	defer p.d.mu.Unlock()

	return p.last == nil && len(p.r.reports) > 0
}

// awaitTunnel repeats an exchange that has failed with err, until one succeeds or the deadline has passed.
func (p *poller) awaitTunnel(ctx context.Context, deadline time.Time, err error) (*answer, error) {
	for time.Until(deadline) > tunnelInterval && retry.Wait(ctx, nil, tunnelInterval) {
		var a *answer
		if a, err = p.exchange(ctx, exchangeTimeout); err == nil {
			return a, nil
		}
	}
	return nil, err
}

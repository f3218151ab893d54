package directory

import (
	"context"
	"time"
)

// loadTimeout limits AwaitLoaded, so that unreadable peerings don't stop runs that could stay here.
const loadTimeout = 2 * time.Second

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

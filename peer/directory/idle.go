package directory

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/internal/retry"
)

const (
	// IdleHeader is the header in which a poll says whether the peering is idle at the caller:
	// "true" asks to be polled once a minute, "false" at the normal interval.
	IdleHeader = "X-AgentOS-Idle"
	// idleEvery is the longest interval for a listener of an idle peering. It is shorter than the
	// life of an idle connection, so the next run finds one open.
	idleEvery = time.Minute
)

// idleHere reports whether this node has neither used the peering nor seen it change for usedFor.
// The caller must hold Directory.mu.
func (r *relation) idleHere() bool { return time.Since(r.activeAt) >= usedFor }

// idle reports whether the peering is idle here, and no node of the peer has said lately that it
// is active there. The caller must hold Directory.mu.
func (r *relation) idle() bool { return r.idleHere() && time.Since(r.wantedAt) >= idleEvery }

// activate ends the idle time of a peering. The caller must hold Directory.mu.
func (r *relation) activate() {
	if r.idleHere() {
		r.hurry() // also tells the peer
	}
	r.activeAt = time.Now()
}

// RecordActivity reports that a node of the peering has said that the peering isn't idle there.
// The caller must have authenticated the node.
func (d *Directory) RecordActivity(peeringID string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.relations[peeringID]
	if r == nil {
		return
	}
	if r.idle() {
		r.hurry()
	}
	r.wantedAt = time.Now()
}

// Confirm polls those listeners of the peerings whose last result is old because the peering was
// idle, or at which a known node has no result yet, and waits for the results. It reports whether
// there were any. It doesn't end the idle time.
func (d *Directory) Confirm(ctx context.Context, peeringIDs ...string) bool {
	polls := d.startPolls(peeringIDs)
	if len(polls) == 0 {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout+recheckTimeout+time.Second)
	defer cancel()

	for _, ended := range polls {
		select {
		case <-ended:
		case <-ctx.Done():
		}
	}
	return true
}

// startPolls starts the polls for Confirm, and returns channels that are closed when they have ended.
func (d *Directory) startPolls(peeringIDs []string) (polls []<-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, peeringID := range peeringIDs {
		r := d.relations[peeringID]
		if r == nil {
			continue
		}

		for _, p := range d.unconfirmed(r) {
			polls = append(polls, p.replaced)
			p.hurry()
		}
	}
	return polls
}

// unconfirmed returns the pollers for which Confirm waits. The caller must hold d.mu.
func (d *Directory) unconfirmed(r *relation) (pollers []*poller) {
	for _, p := range r.pollers {
		if l := p.last; l != nil && l.idle && time.Since(l.at) > d.o.Every {
			pollers = append(pollers, p)
		}
	}

	for i := range r.peers {
		if node := &r.peers[i]; node.Unpolled {
			pollers = append(pollers, r.firstPolls(cmp.Or(r.reached[node.StackID], node.Address))...)
		}
	}
	return pollers
}

// awaitReport waits briefly until the directory has a report that has just been stored. Whoever
// waits in Confirm or Poll then finds it.
func (p *poller) awaitReport(ctx context.Context, stored func() bool) {
	wasIdle := p.last != nil && p.last.idle // only this goroutine writes p.last
	if !wasIdle && !p.awaited {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = retry.Poll(ctx, 5*time.Millisecond, stored)
}

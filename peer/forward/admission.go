package forward

import (
	"math"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/peer/registry"
)

// maxRequeues is how often a refused run returns to the queue without a backoff.
const maxRequeues = 12

// patience is how many requests a run makes before it leaves an unavailable target for one of a higher
// tier. Their pauses outlast an election at the target.
const patience = 6

const busyMessage = "The peer has reached its limit for this tenant's runs; retry later."

// grantAt identifies the grant under which a target takes the run.
func (r *relay) grantAt(t *run.Target) limiter.Key {
	return limiter.Key{Server: t.PeeringID, Resource: r.lease.TenantID}
}

// admit reports whether the limiter lets the run be sent to a target now.
func (r *relay) admit(t *run.Target) bool {
	if r.ticket == nil {
		r.ticket = r.f.o.Limiter.Try(r.grantAt(t))
	}
	return r.ticket.Admits(r.grantAt(t))
}

// returnTicket tells the limiter that the run doesn't occupy its peer any more.
func (r *relay) returnTicket() {
	var result limiter.Result
	if r.ticket != nil && r.run.Phase == run.Accepted {
		result.Outcome = limiter.Served
	}
	r.ticket.Done(result)
	r.ticket = nil
}

// choose returns the next target that has room and a node that can be asked, starting with the
// current target. If there is none, it returns -1 and the grants that only lack room.
func (r *relay) choose() (target int, peer registry.Peer, busy []limiter.Key) {
	for _, target = range r.candidates() {
		t := &r.run.Targets[target]
		if t.Local { // offering it to this cluster queues it here
			return target, registry.Peer{}, nil
		}
		if peer, ok := r.f.node(t, r.tries); ok && r.admit(t) {
			return target, peer, nil
		} else if ok {
			busy = append(busy, r.grantAt(t))
		}
	}
	r.returnTicket()
	return -1, registry.Peer{}, busy
}

// candidates returns the targets that may be asked now, starting with the current one. They are those of
// the lowest tier that has a target worth waiting for, or all if there is none.
func (r *relay) candidates() (targets []int) {
	lowest := math.MaxInt
	tiered := false

	for i := range r.run.Targets {
		target := (r.run.Next + i) % len(r.run.Targets)
		if r.run.Refusals[target].Permanent || r.run.Targets[target].Barred() {
			continue
		}

		tier := r.run.Targets[target].Tier
		tiered = tiered || tier > 0
		targets = append(targets, target)
		if r.worthWaiting(target) {
			lowest = min(lowest, tier)
		}
	}

	switch {
	case !tiered:
		return targets
	case lowest == math.MaxInt: // a refusal doesn't move the run on to another tier, so they take turns here
		slices.Sort(targets)
		first := r.tries % len(targets)
		return slices.Concat(targets[first:], targets[:first])
	}
	return slices.DeleteFunc(targets, func(target int) bool { return r.run.Targets[target].Tier != lowest })
}

// worthWaiting reports whether a target is at most busy, or hasn't been unavailable for long.
func (r *relay) worthWaiting(target int) bool {
	t := &r.run.Targets[target]
	refusal, refused := r.run.Refusals[target]
	unavailable := refused && refusal.Code != fault.RateLimited && !t.Local
	if unavailable && r.tries >= patience {
		return false
	}
	return r.f.takesRuns(t)
}

// queue waits until one of the grants has room, or until the run or the peers change.
func (r *relay) queue(changed <-chan struct{}, grants []limiter.Key) error {
	defer r.countCapacityWait(r.f.o.Now())
	for _, grant := range grants {
		r.joinBacklog(grant.Server, true)
	}

	r.ticket = r.f.o.Limiter.Enqueue(r.run.LimiterCaller(r.tries, r.liveness.lastSeen), grants...)
	keepsPlace := len(grants) == len(r.run.Targets) && r.maxHold() == 0 // no target can appear
	responds := func(t run.Target) bool { return len(r.f.nodes(&t)) > 0 }

	for {
		select {
		case <-r.ticket.Ready():
			if r.ticket.Admits(grants...) {
				return nil
			}
			r.returnTicket() // the queue is full
			return r.idle(nil, refusedPause)

		case <-r.reviewTimer():
			reviewed, err := r.review()
			if err == nil && !reviewed {
				continue // the run keeps its place
			}
			r.returnTicket()
			return err

		case <-changed:
			changed = r.f.peersChanged()
			if keepsPlace && slices.ContainsFunc(r.run.Targets, responds) {
				continue // only an outage ends the wait for capacity
			}

		case <-r.wake:
		case <-time.After(time.Until(r.run.Deadline)):
		case <-r.ctx.Done():
		}

		r.returnTicket()
		return r.load()
	}
}

package forward

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
)

// A peer's backlog consists of this node's runs that wait for the peer to start them, here or in the
// peer's own queue. The peering's id takes the place of the region in their queue.Item.

// Outlook returns what awaits a new run at the best of the targets that it would wait for. It is zero
// unless each of those responds, and has refused a run for lack of room: a peer that is down or slow
// is not overloaded.
func (f *Forwarder) Outlook(it queue.Item, targets []run.Target) queue.Outlook {
	var outlooks []queue.Outlook
	lowest := math.MaxInt

	for i := range targets {
		t := &targets[i]
		if t.Tier > lowest || t.Barred() || !f.takesRuns(t) {
			continue
		}
		if t.Tier < lowest {
			lowest = t.Tier
			outlooks = nil
		}

		it.Region = t.PeeringID
		outlook := f.backlogs.Outlook(it)
		if !outlook.Full {
			outlook = queue.Outlook{}
		}
		outlooks = append(outlooks, outlook)
	}

	if len(outlooks) == 0 {
		return queue.Outlook{}
	}
	return slices.MinFunc(outlooks, func(a, b queue.Outlook) int { return cmp.Compare(a.Expected, b.Expected) })
}

// takesRuns reports whether a target is this cluster, or has a node that accepts new runs.
func (f *Forwarder) takesRuns(t *run.Target) bool {
	return t.Local || slices.ContainsFunc(f.nodes(t), func(p registry.Peer) bool { return p.Ready })
}

// joinBacklog counts the run in a peer's backlog. refused says that the peer has no room for it.
func (r *relay) joinBacklog(peeringID string, refused bool) {
	if r.run.StartedRemotely {
		return
	}

	priority, _ := queue.ParsePriority(r.run.Request.Options.Priority)
	it := queue.Item{
		TenantID: r.lease.TenantID, RunID: r.lease.RunID, Priority: priority, Region: peeringID, Party: r.run.Party().Key(),
	}
	r.f.backlogs.Add(it, refused)

	if !slices.ContainsFunc(r.backlogs, func(joined queue.Item) bool { return joined.Region == peeringID }) {
		r.backlogs = append(r.backlogs, it)
	}
}

// leaveBacklogs takes the run out of all backlogs. started says that a peer has started it.
func (r *relay) leaveBacklogs(started bool) {
	for _, it := range r.backlogs {
		r.f.backlogs.Remove(it, started)
	}
	r.backlogs = nil
}

// countCapacityWait adds the time since began, by Options.Now, to the run's wait for capacity.
func (r *relay) countCapacityWait(began time.Time) { r.capacityWait += r.f.o.Now().Sub(began) }

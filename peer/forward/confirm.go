package forward

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
)

// confirm waits for a poll of the run's target if its peering was idle. A request to a node that has
// gone silent meanwhile would bind the run to that target, or use up the time for which the route
// tolerates silence. A run that would wait for its only target anyway is sent at once.
func (r *relay) confirm() {
	if r.f.o.Confirm == nil {
		return
	}
	if r.run.Phase == run.Held {
		r.awaitFirstPolls()
		return
	}

	waitsAnyway := len(r.run.Targets) == 1 && r.tolerance() == 0
	if waitsAnyway {
		return
	}

	began := r.f.o.Now()
	if r.f.o.Confirm(r.ctx, r.run.Target().PeeringID) {
		r.liveness.excuse(began)
	}
}

// awaitFirstPolls waits until this node has polled each target of a held run. Just after the node's
// start, the run would otherwise go to whichever target has answered first, or stay in this cluster.
func (r *relay) awaitFirstPolls() {
	isUnpolled := func(node registry.Peer) bool { return node.Unpolled }

	var peeringIDs []string
	for i := range r.run.Targets {
		t := &r.run.Targets[i]
		if !t.Local && slices.ContainsFunc(r.f.o.Peers.ByPeering(t.PeeringID), isUnpolled) {
			peeringIDs = append(peeringIDs, t.PeeringID)
		}
	}

	if len(peeringIDs) > 0 {
		r.f.o.Confirm(r.ctx, peeringIDs...)
	}
}

package forward

import "github.com/nexixai/agentos/agent/run"

// confirm waits for a poll of the run's target if its peering was idle. A request to a node that has
// gone silent meanwhile would bind the run to that target, or use up the time for which the route
// tolerates silence. A run that would wait for its only target anyway is sent at once.
func (r *relay) confirm() {
	if r.f.o.Confirm == nil || r.it.Phase == run.Held || len(r.it.Targets) == 1 && r.tolerance() == 0 {
		return
	}
	if began := r.f.o.Now(); r.f.o.Confirm(r.ctx, r.it.Target().PeeringID) {
		r.lastSeen = r.lastSeen.Add(r.f.o.Now().Sub(began))
	}
}

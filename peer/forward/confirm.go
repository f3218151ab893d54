package forward

import "github.com/nexixai/agentos/agent/run"

// confirm waits for a poll of the run's target if its peering was idle. A request to a node that has
// gone silent meanwhile would bind the run to that target, or use up the time for which the route
// tolerates silence. A run that would wait for its only target anyway is sent at once.
func (r *relay) confirm() {
	if r.f.o.Confirm == nil || r.run.Phase == run.Held {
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

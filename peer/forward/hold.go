package forward

import (
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
)

// maxHold returns how long the route holds a run while no target can be reached; 0 means until the
// run's deadline.
func (r *relay) maxHold() time.Duration {
	return time.Duration(r.run.Target().MaxHoldMS) * time.Millisecond
}

// hold waits briefly for one of the run's targets to become reachable. It fails the run if none ever
// will, or if the route doesn't let it wait any longer.
func (r *relay) hold(changed <-chan struct{}) error {
	// A new peering looks revoked until this node's cache has it, so the first look doesn't count.
	if organization, all := r.revokedTargets(); all && r.tries > 1 {
		why := fault.New(fault.Unavailable,
			"The peering with %s was revoked before the run was accepted, and the run has no other target.", organization)
		return r.failHeld(organization, why.With("reason", "peering_revoked"))
	}

	limit := r.maxHold()
	if limit == 0 || r.awaitsRoom() {
		r.unreachableSince = time.Time{}
		return r.idle(changed, longPause)
	}

	now := r.f.o.Now()
	if r.unreachableSince.IsZero() {
		r.unreachableSince = now
	}
	if left := limit - now.Sub(r.unreachableSince); left > 0 {
		return r.idle(changed, min(max(left, firstPause), longPause))
	}

	organization := r.run.Target().Organization
	why := fault.New(fault.Unavailable,
		"No target was reachable for %v, the route's max_hold_ms, so the run was not executed. "+
			"Run 'agentos peers check %s' to find the cause.", limit, organization)
	return r.failHeld(organization, why.With("reason", "max_hold_exceeded"))
}

// revokedTargets reports whether the peerings of all targets that could still take the run have been
// revoked, and names one of those targets. A new peering with the same name doesn't count: it may
// be another party, and the run was placed under the grant of the old one.
func (r *relay) revokedTargets() (organization string, all bool) {
	if r.f.o.Peerings == nil {
		return "", false
	}

	for i := range r.run.Targets {
		if r.run.RuledOut(i) {
			continue
		}

		target := &r.run.Targets[i]
		if target.Local || !r.f.o.Peerings.Revoked(target.PeeringID) {
			return "", false
		}
		organization = target.Organization
	}

	return organization, organization != ""
}

// failHeld ends a run that no peer has. The error has no peer_lost, since nothing was executed.
func (r *relay) failHeld(organization string, why *fault.Error) error {
	r.log().Info("held run failed: no target can take it", zap.String("organization", organization), zap.Error(why))
	return r.endHere("ended", why.With("service", "peer").With("peer", organization))
}

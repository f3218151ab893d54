package placement

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/breaker"
)

// This file has the effects of a route's on_failure and sticky on the order of the eligible places.

// rankByHistory marks the places that the route avoids, and that of the conversation's last turn.
func (d *decision) rankByHistory() {
	if d.route == nil {
		return
	}

	for _, o := range d.options {
		o.home = d.hasHome() && *d.in.Asked.Home == o.target.PeeringID

		circuit := d.circuit(o.target.PeeringID)
		keepsTurn := o.home && !circuit.Failing && !d.in.Asked.HomeFailed // another user's input may have caused a mark
		if circuit.Avoided && !keepsTurn {
			o.avoided = true
			o.failedAt = circuit.FailedAt
		}

		if o.local && o.idle == 0 && d.route.obeysCircuits() && d.in.Here.Full {
			o.idle = 1
			o.pass("live", "This cluster has no free worker.")
		}
		if o.avoided {
			o.pass("live", "The target is avoided, because %s; it gets only trials, "+
				"and runs that no other target can take.", whyAvoided(circuit))
		}

		unhealthy := o.idle > 1 || o.refuses || !d.mayTakeOver(circuit)
		if d.in.Asked.OnlyHealthy && unhealthy {
			o.fail(run.PassedAvoided, "live", "live:"+o.StackID, "The run needs a target that is healthy.")
		}
	}
}

// circuit returns the state of a target's circuit, if the route obeys it.
func (d *decision) circuit(peeringID string) breaker.State {
	if !d.route.obeysCircuits() {
		return breaker.State{}
	}
	return d.in.Circuits[peeringID]
}

func whyAvoided(circuit breaker.State) string {
	if circuit.Failing {
		return "it has failed recent runs"
	}
	return "its offer is marked"
}

// mayTakeOver reports whether a run may be given up for a target with this circuit. One passing error
// must not send a run to a target that may be dead.
func (d *decision) mayTakeOver(circuit breaker.State) bool {
	if !circuit.Unproven {
		return true
	}

	a := &d.in.Asked
	executorAvoided := a.Lost != nil && d.circuit(a.Lost.PeeringID).Avoided
	executorFails := executorAvoided || a.FailedAgain
	return executorFails && !circuit.Marked && !circuit.Paused
}

// hasHome reports whether the run prefers the executor of an earlier turn.
func (d *decision) hasHome() bool {
	return d.route != nil && d.route.splits() && d.in.Asked.Home != nil
}

// refusingTier is above the tiers of all targets that may take a run.
const refusingTier = 2 * (MaxTargets + 1)

// tierOf returns the run.Target.Tier of an option.
func (d *decision) tierOf(o *option) (tier int) {
	if o.refuses {
		return refusingTier
	}
	if d.hasHome() && !o.home {
		tier++
	}
	if !o.avoided {
		return tier
	}

	var older []time.Time
	for _, other := range d.options {
		isOlder := other.avoided && other.failedAt.Before(o.failedAt)
		if isOlder && !slices.ContainsFunc(older, other.failedAt.Equal) {
			older = append(older, other.failedAt)
		}
	}
	return tier + 2*(1+len(older))
}

// passedOver returns the peerings of the avoided places that would get the run if their own circuit were
// closed. It returns none for a run that must not be a trial. The options must be sorted.
func (d *decision) passedOver() (peeringIDs []string) {
	if d.hasHome() {
		return nil
	}

	for _, o := range d.options {
		chosen, peeringID := d.options[0], o.target.PeeringID
		if !o.avoided || peeringID == chosen.target.PeeringID || slices.Contains(peeringIDs, peeringID) {
			continue
		}

		closed := *o
		closed.avoided = false
		closed.failedAt = time.Time{}
		if o.ok && closed.compare(chosen) < 0 {
			peeringIDs = append(peeringIDs, peeringID)
		}
	}
	return peeringIDs
}

// missed returns the peerings of the route's targets that don't respond, if the run goes to an avoided
// target or replaces one that has failed. The options must be sorted.
func (d *decision) missed() (peeringIDs []string) {
	toAvoided := len(d.options) > 0 && d.options[0].avoided
	if !toAvoided && d.in.Asked.Lost == nil {
		return nil
	}

	for _, o := range d.options {
		silent := o.led && !o.local && o.idle == 3
		if silent && !slices.Contains(peeringIDs, o.target.PeeringID) {
			peeringIDs = append(peeringIDs, o.target.PeeringID)
		}
	}
	return peeringIDs
}

// shares returns how runs like this one are split, if each is drawn by its own id. The options must be sorted.
func (d *decision) shares() (shares []run.Share) {
	if !d.drawn || !d.in.Asked.Explain {
		return nil
	}

	var targets []*Target
	total := 0
	for _, o := range d.options {
		eligible := o.ok && !o.spare && o.rank(d.options[0]) == 0
		if eligible && !slices.Contains(targets, o.via) {
			targets = append(targets, o.via)
			total += o.via.weight()
		}
	}
	if len(targets) < 2 {
		return nil
	}

	for _, t := range targets {
		shares = append(shares, run.Share{Target: cmp.Or(t.place(), "local"), Share: float64(t.weight()) / float64(total)})
	}
	slices.SortFunc(shares, func(a, b run.Share) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), strings.Compare(a.Target, b.Target))
	})
	return shares
}

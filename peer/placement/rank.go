package placement

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
)

// This file has the effects of a route's on_failure and sticky on the order of the eligible places.

// rankByHistory marks the places that the route avoids, and that of the conversation's last turn.
func (d *decision) rankByHistory() {
	if d.route == nil {
		return
	}

	for _, o := range d.options {
		o.home = d.hasHome() && *d.in.Asked.Home == o.target.PeeringID
		o.avoided = d.route.Avoids() && d.in.Avoided[o.target.PeeringID]

		if o.local && o.idle == 0 && d.route.Avoids() && d.in.Here.Full {
			o.idle = 1
			o.check("live", true, "", "This cluster has no free worker.")
		}
		if o.avoided {
			o.check("live", true, "", "The target is avoided, because it has failed recent runs; it gets only trials, "+
				"and runs that no other target can take.")
		}

		unhealthy := o.avoided || o.idle > 1
		if d.in.Asked.OnlyHealthy && unhealthy {
			o.check("live", false, "live:"+o.StackID, "The run needs a target that is healthy.")
		}
	}
}

// hasHome reports whether the run prefers the executor of an earlier turn.
func (d *decision) hasHome() bool {
	return d.route != nil && d.route.splits() && d.in.Asked.Home != nil
}

// tierOf returns the run.Target.Tier of an option.
func (d *decision) tierOf(o *option) (tier int) {
	if d.hasHome() && !o.home {
		tier++
	}
	if o.avoided {
		tier += 2
	}
	return tier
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
		if o.ok && closed.compare(chosen) < 0 {
			peeringIDs = append(peeringIDs, peeringID)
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

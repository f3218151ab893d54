package console

import (
	"slices"

	"github.com/nexixai/agentos/api/client"
)

// The journal has an event when a run is offered to a target, but none when the target doesn't take it. This
// file corrects the items of such offers.

// offeredHop is the item of a run.forwarded event, with what identifies its place on the run's path.
type offeredHop struct {
	item                  *item
	organization, routeID string
	hop                   int
}

// passedPeers returns the other organisations that the run has passed over or left.
func (h *runHead) passedPeers() []client.PassedTarget {
	return slices.DeleteFunc(slices.Clone(h.Placement.Passed()), func(target client.PassedTarget) bool {
		return target.Organization == h.organization
	})
}

// withdrawOffers returns the items of the offers that an event shows to have failed.
func (t *timeline) withdrawOffers(e *client.Event, p *journalPayload) (changed []*item) {
	changed = t.withdrawPassed()
	if plainType(e.Type) != "run forwarded" {
		t.offers = nil
		return changed
	}

	replaced := slices.IndexFunc(t.offers, func(o offeredHop) bool {
		deeper := p.Hop > 0 && o.hop > p.Hop
		numbered := p.Hop > 0 || p.RouteID != "" // an old event doesn't say which hop it is
		sameHop := numbered && o.hop == p.Hop && o.routeID == p.RouteID
		return deeper || sameHop
	})
	if replaced < 0 {
		return changed
	}

	for _, o := range t.offers[replaced:] {
		if o.organization != p.Organization {
			o.item.Title = "Not taken by " + o.organization
			changed = append(changed, o.item)
		}
	}
	t.at = t.offers[replaced].item.At
	t.offers = t.offers[:replaced]
	return changed
}

// withdrawPassed corrects the item of the latest offer, and returns it, if the run has left that target.
func (t *timeline) withdrawPassed() []*item {
	if len(t.offers) == 0 || t.passed == nil {
		return nil
	}

	last := t.offers[len(t.offers)-1]
	passed := t.passed()
	at := slices.IndexFunc(passed, func(target client.PassedTarget) bool { return target.Organization == last.organization })
	if at < 0 {
		return nil
	}

	last.item.Title = "Not sent to " + last.organization
	if passed[at].Sent {
		last.item.Title = "Refused by " + last.organization
	}
	t.at = last.item.At
	t.offers = t.offers[:len(t.offers)-1]
	return []*item{last.item}
}

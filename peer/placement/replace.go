package placement

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// onlyRepeatable applies the sellers' latest reports to the placement of a replacement.
func (p *Placer) onlyRepeatable(a *run.Placing, placed *run.Placed) (*run.Placed, error) {
	unrepeatable := func(t run.Target) bool {
		offers, _ := ReportedOffers(p.o.Peers.ByName([]string{t.Organization}, nil), t.PeeringID)
		return slices.ContainsFunc(offers, func(o registry.OfferSummary) bool {
			return o.TenantID == a.Auth.TenantID && o.AgentID == a.AgentID && !o.At(time.Now()).Terms.Repeatable
		})
	}
	if unrepeatable(*a.Lost) {
		return nil, outbound.ErrNotRepeatable
	}
	placed.Targets = slices.DeleteFunc(placed.Targets, unrepeatable)
	return placed, nil
}

// ReportedOffers returns the offers in the most recent report of a peering's nodes, and its time.
func ReportedOffers(nodes []registry.Peer, peeringID string) (offers []registry.OfferSummary, seen time.Time) {
	for i := range nodes {
		n := &nodes[i]
		if n.PeeringID == peeringID && n.Capabilities != nil && n.LastExchangeAt != nil && n.LastExchangeAt.After(seen) {
			offers, seen = n.Capabilities.Offers, *n.LastExchangeAt
		}
	}
	return offers, seen
}

// validateReplace checks a route whose runs are replaced when their peer is lost.
func (r *Route) validateReplace() error {
	if r.LostAfterMS == 0 {
		return fault.Invalid("route.on_lost",
			"lost_after_ms (--lost-after) must be set when on_lost is \"replace\".")
	}
	return r.requireRepeatable("on_lost", OnLostFail)
}

// requireRepeatable returns an error if an accepted offer forbids that field has the value "replace".
func (r *Route) requireRepeatable(field, instead string) error {
	for i := range r.Targets {
		t := &r.Targets[i]
		forbidsNow := t.Terms != nil && !t.Terms.Repeatable
		forbidsLater := t.Announced != nil && !t.Announced.Terms.Repeatable

		if forbidsNow || forbidsLater {
			return fault.Invalid("route."+field,
				"Route %s can't set %s to \"replace\": a run could execute twice, which the offer from %s does not allow. Set "+
					"%[2]s to %[4]q. Alternatively, ask the seller to mark the offer --repeatable, then rerun 'agentos offers use'.",
				r.ID, field, t.Organization, instead)
		}
	}
	return nil
}

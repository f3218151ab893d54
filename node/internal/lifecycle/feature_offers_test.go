//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
)

// The second organisation offers its agent to the first at a price, and the first changes the price
// that it accepts. A third one's agent is sold on both hops. No run is taken unless its price was accepted, whatever becomes of the grant.
var _ = register(feature{
	name:     "offers",
	needs:    []string{"forwarding"},
	counters: []string{"priced runs"},
	started: func(w *world) {
		if w.plan.has("forwarding") {
			w.log("%s offers its agent for %v", orgNames[1], offeredFee)
			addOffers(w)
		}
	},
	actions: []action{{2, func(d *draw) step {
		if !sells(d) {
			return instead(newStep(func(*world) {}, "there is no offer to accept"))
		}
		fee := oneOf(d, 0, offeredFee/2, offeredFee, offeredFee, 2*offeredFee)
		return newStep(func(w *world) { w.acceptTerms(w.orgs[0], w.orgs[1], fee) }, "%s accepts %v", orgNames[0], fee)
	}}},
	onStored: recordAcceptedFee,
	onEvent:  checkAcceptedFee,
})

const offeredFee = 0.001

// sales says whether the offer exists, and which fee the first organisation has accepted for each run.
type sales struct {
	offered  bool
	accepted map[string]float64
}

func recordAcceptedFee(w *world, c change) {
	part := strings.Split(c.key, "/") // tenant/{tenant}/runs/{run}/forward
	if c.org.index != 0 || len(part) != 5 || part[4] != "forward" {
		return
	}
	var stored struct {
		Targets []struct{ Terms client.Terms }
	}
	w.must(json.Unmarshal(c.value, &stored))
	put(&stateOf[sales](w).accepted, part[3], stored.Targets[0].Terms.PerRunUSD)
}

func checkAcceptedFee(w *world, r *modelRun, e *journalEvent) {
	s := stateOf[sales](w)
	fee, bought := s.accepted[r.id]
	if !s.offered || !bought || e.Type != event.RunStarted || r.org.index != 1 || e.AgentID != agentOf(1) {
		return
	}
	if w.tally["priced runs"]++; fee < offeredFee {
		w.violate("no run is taken above the accepted price", "%v has started for %v", r, fee)
	}
}

// sells reports whether the case has an offer.
func sells(d *draw) bool { return d.has("forwarding") && d.has("offers") }

func offeredTerms(fee float64) *client.Terms {
	return &client.Terms{PerRunUSD: fee, PerMillionOutputUSD: 1, CapUSD: 10 * fee, Subcontracts: true, Repeatable: true}
}

func addOffers(w *world) {
	for _, seller := range w.orgs[1:] {
		buyer := w.orgs[seller.index-1]
		for _, host := range w.orgs[seller.index:] {
			_, err := seller.operator.AddOffer(w.ctx(), client.NewOffer{
				TenantID: busyTenantID, AgentID: agentOf(host.index), Organization: buyer.name,
				Journal: journalOf(w.plan), KeepGrant: true, ShareMemory: true, Terms: offeredTerms(offeredFee),
			})
			w.must(err)
			w.acceptTerms(buyer, host, offeredFee)
		}
		granted := stateOf[grants](w)[seller.index]
		w.grant(seller.index, granted[len(granted)-1].value) // without the scopes that the offer has added
	}
	stateOf[sales](w).offered = true
}

func (w *world) acceptTerms(buyer, host *org, fee float64) {
	route, err := buyer.admin.GetRoute(w.ctx(), "rte_"+host.name)
	if !w.accepted(err) {
		return
	}
	if route.Targets[0].Terms = nil; fee > 0 {
		route.Targets[0].Terms = offeredTerms(fee)
	}
	_, err = buyer.admin.PutRoute(w.ctx(), route.ID, *route)
	w.accepted(err)
}

// acceptedTerms reports whether a run of the request was sent under the offer's terms, which include the
// buyer's consent to subcontracting.
func acceptedTerms(w *world, asked *request) bool {
	for runID, fee := range stateOf[sales](w).accepted {
		if r := w.byID[runKey{w.orgs[0], runID}]; fee > 0 && r != nil && r.request == asked {
			return true
		}
	}
	return false
}

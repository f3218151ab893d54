//go:build simulation

package lifecycle_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

const routedAddress = "ann.lee@example.com"

// seededRouting has three sellers. The buyer sends globex at most internal data, and redacts for
// initech, which is alone in its region. hooli is a broker, and passes its runs on to umbrella.
type seededRouting struct {
	*routingMarket
	random                    *rand.Rand
	globex, initech, umbrella *party
	// neighbour is another tenant of the buyer's organisation. Its own sellers there never fail.
	neighbour *party

	orders          []routedOrder
	neighbourOrders []string
}

type routedOrder struct {
	runID, marker string
	policy        client.PolicyContext
}

// Three sellers fail, hang, raise their prices and recover, and no rule of routing is broken.
//
// Requirements: P5.
func TestRouting_Seeded(t *testing.T) {
	first := seed.Get(t)
	for i := range uint64(form.Pick(1, 10)) {
		for _, action := range []string{"avoid", "replace"} {
			t.Run(fmt.Sprintf("%s,seed=%d", action, first+i), func(t *testing.T) {
				form.RequireLongUnless(t, action == "replace")
				p := plan{seed: first + i, names: []string{"acme", "globex", "initech", "hooli", "umbrella"}}
				inRoutingMarket(t, p, func(m *routingMarket) {
					s := newSeededRouting(m, action)
					s.play()
					s.checkOrders(action)
					s.checkBills()
				})
			})
		}
	}
}

func newSeededRouting(m *routingMarket, action string) *seededRouting {
	s := &seededRouting{routingMarket: m, random: rand.New(rand.NewPCG(m.w.plan.seed, 0))}
	s.globex, s.initech, s.umbrella = m.parties["globex"], m.parties["initech"], m.parties["umbrella"]
	broker := m.parties["hooli"]

	for _, seller := range []*party{s.globex, s.initech, broker, s.umbrella} {
		m.define(seller)
	}

	m.pair(broker, s.umbrella)
	editRoute(m.w, broker, m.buy(broker, s.umbrella, client.OfferUse{NoRedact: true}), func(r *client.Route) {
		r.Targets = r.Targets[1:]
	})

	for _, seller := range []*party{s.globex, s.initech, broker} {
		m.pair(m.buyer, seller)
	}
	m.routeID = m.buy(m.buyer, s.globex, client.OfferUse{NoRedact: true, MaxDataClassification: "internal"})
	m.buy(m.buyer, s.initech, client.OfferUse{MaxDataClassification: "restricted", PolicyID: "pol_default"})
	m.buy(m.buyer, broker, client.OfferUse{NoRedact: true, MaxDataClassification: "restricted"})
	m.edit(onFailure(action), 5, 1, 3)

	s.neighbour = m.addParty(m.buyer.org, "tnt_neighbour")
	var routeID string
	for _, seller := range []*party{s.globex, s.initech} {
		own := m.addParty(seller.org, "tnt_neighbour")
		m.define(own)
		routeID = m.buy(s.neighbour, own, client.OfferUse{})
	}
	editRoute(m.w, s.neighbour, routeID, onFailure(action), 1, 0)

	// The sellers' own rulesets must not hide what has reached them.
	for _, seller := range []*party{s.globex, s.initech, s.umbrella} {
		_, err := seller.PutRuleset(m.w.ctx(), "pol_open", client.Ruleset{Redact: []string{}})
		m.w.must(err)
		_, err = seller.org.operator.UpdateTenant(m.w.ctx(), seller.tenantID, client.TenantUpdate{DefaultPolicyID: client.Some("pol_open")})
		m.w.must(err)
	}
	return s
}

func (s *seededRouting) play() {
	sellers := []*party{s.globex, s.initech, s.umbrella}
	faults := []modelFault{healthy, healthy, healthy, returns500, closes, noCredit, failsHalf, hangs, takes4s, breaksOff, failsResults}
	policies := []client.PolicyContext{{}, {}, {}, {DataClassification: "confidential"}, {Region: "eu"}}

	for i := range 240 {
		if i%12 == 0 {
			sellers[s.random.IntN(len(sellers))].model.set(faults[s.random.IntN(len(faults))])
		}
		if i%80 == 60 || i%80 == 75 { // the price is doubled for a while
			s.offer(s.globex, s.buyer, map[int]float64{60: 2 * routedFeeUSD, 75: routedFeeUSD}[i%80])
		}

		o := routedOrder{marker: fmt.Sprintf("order-%d-end", i), policy: policies[s.random.IntN(len(policies))]}
		create := order([]string{"", "/call tool.echo {}\n"}[s.random.IntN(2)] + o.marker + " for " + routedAddress)
		create.PolicyContext = &o.policy
		create.Options.TimeoutMS = []int64{0, 8000}[s.random.IntN(2)]

		o.runID = s.create(s.buyer, create)
		s.orders = append(s.orders, o)

		if i%6 == 0 {
			s.neighbourOrders = append(s.neighbourOrders, s.create(s.neighbour, order("hello")))
		}
		<-time.After(time.Duration(s.random.IntN(3)) * time.Second / 3)
	}

	for _, seller := range sellers {
		seller.model.set(healthy)
	}
}

func (s *seededRouting) checkOrders(action string) {
	t := s.w.t
	replaced := 0

	for _, o := range s.orders {
		first, last := s.result(s.buyer, o.runID)
		if first != last {
			replaced++
		}

		executors := 0
		for _, seller := range []*party{s.globex, s.initech, s.umbrella} {
			if seller.model.received(o.marker) == 0 {
				continue
			}
			executors++

			forbiddenClass := seller == s.globex && o.policy.DataClassification != ""
			forbiddenRegion := seller != s.initech && o.policy.Region != ""
			if forbiddenClass || forbiddenRegion {
				t.Errorf("%s with %+v has reached %s", o.runID, o.policy, seller.org.name)
			}
		}

		if executors > 1 && first == last {
			t.Errorf("%s was executed by %d sellers without a replacement", o.runID, executors)
		}
	}

	if (replaced > 0) != (action == "replace") {
		t.Errorf("got %d replaced runs under %s", replaced, action)
	}
	if s.initech.model.received(routedAddress) > 0 || s.globex.model.received(routedAddress) == 0 {
		t.Error("the address must reach globex, and never initech")
	}

	for _, runID := range s.neighbourOrders {
		if first, _ := s.result(s.neighbour, runID); first.Status != "completed" || first.Placement.Organization != "globex" {
			t.Errorf("got %s for the neighbour, want that globex completes it", toJSON(first))
		}
	}
}

// checkBills compares the buyer's receipts with its sellers', its runs' costs and the accepted price.
func (s *seededRouting) checkBills() {
	t := s.w.t
	bought := s.receipts(s.buyer)
	s.receipts(s.umbrella)

	for _, seller := range []*party{s.globex, s.initech} {
		for runID, sold := range s.receipts(seller) {
			if got := bought[runID]; got.State != sold.State || got.CostUSD != sold.CostUSD {
				t.Errorf("got %+v at the buyer, and %+v at %s", got, sold, seller.org.name)
			}
		}
	}

	for runID, receipt := range bought {
		r, err := s.buyer.GetRun(s.w.ctx(), runID)
		s.w.must(err)

		free := r.Status == "completed" && receipt.CostUSD == 0
		if free || receipt.CostUSD > routedFeeUSD || receipt.CostUSD != r.Usage.CostUSD {
			t.Errorf("%s: got a receipt for $%v that is %s, for a run that is %s and cost $%v (%s); "+
				"want its cost, and the accepted price for an answer",
				runID, receipt.CostUSD, receipt.State, r.Status, r.Usage.CostUSD, toJSON(r.Error))
		}
	}
}

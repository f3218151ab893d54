//go:build simulation

package lifecycle_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// The tests in this file have a fallback that was once avoided.

// markAndRepair has the buyer see a mark of a seller's offer, and then its end.
func (m *routingMarket) markAndRepair(seller *party) {
	route := purchase{m.buyer, m.routeID}

	m.loseModel(seller)
	<-time.After(time.Minute + markArrives)
	m.places(m.buyer, 1, order("hello"))

	if got := m.states(route)[seller.org.name]; !slices.Contains(got, "avoided") {
		m.w.t.Fatalf("got the states %v with a mark, want avoided", got)
	}

	m.define(seller)
	<-time.After(time.Minute + markArrives)

	if got := m.states(route)[seller.org.name]; !slices.Contains(got, "healthy") {
		m.w.t.Errorf("got the states %v after the mark has ended, want healthy", got)
	}
}

// failUntilAvoided has both sellers fail runs until the route avoids them.
func (m *routingMarket) failUntilAvoided(globex, initech *party) {
	globex.model.set(returns500)
	initech.model.set(returns500)
	m.places(m.buyer, 6, order("hello"))

	for name, got := range m.states(purchase{m.buyer, m.routeID}) {
		if !slices.Contains(got, "avoided") {
			m.w.t.Fatalf("%s: got the states %v, want avoided", name, got)
		}
	}
}

// Requirements: P5.
func TestRouting_RepairedFallback(t *testing.T) {
	for name, c := range map[string]struct {
		before func(m *routingMarket, globex, initech *party)
		lost   int
	}{
		"its mark has ended": {func(m *routingMarket, _, initech *party) { m.markAndRepair(initech) }, 3},
		"both were repaired": {func(m *routingMarket, globex, initech *party) {
			m.failUntilAvoided(globex, initech)
			globex.model.set(healthy)
			initech.model.set(healthy)

			<-time.After(markArrives)
			if got := m.places(m.buyer, 25, order("hello")); got[24] != "globex" {
				m.w.t.Fatalf("got %v, want that the runs return to globex", got)
			}
		}, 3},
		"it alone was repaired": {func(m *routingMarket, globex, initech *party) {
			m.failUntilAvoided(globex, initech)
			initech.model.set(healthy)
			<-time.After(markArrives)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, initech := m.trade(onFailure("avoid"), 1, 0)
				c.before(m, globex, initech)

				globex.model.set(returns500)
				got := m.places(m.buyer, 12, order("hello"))
				m.wantPlaces("after the first runs", got[c.lost:], times(12-c.lost, "initech")...)
			})
		})
	}
}

// One passing error must not send a run to a fallback that may still be dead, but a second one does.
func TestRouting_GivenUpForUnprovenFallback(t *testing.T) {
	for name, spoil := range map[string]func(*routingMarket, *party){
		"its mark has ended": (*routingMarket).markAndRepair,
		"it is avoided": func(m *routingMarket, fallback *party) {
			m.edit(onFailure("avoid"), 0, 1)
			m.places(m.buyer, 1, order("hello"))

			fallback.model.set(takes4s) // which causes no mark
			m.steady(3)
			fallback.model.set(healthy)

			m.edit(onFailure("replace"), 1, 0)
			<-time.After(markArrives)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, initech := m.trade(onFailure("replace"), 1, 0)
				spoil(m, initech)

				globex.model.set(failsOnce)
				m.wantPlaces("after one error", m.places(m.buyer, 1, order("passing")), "globex")

				globex.model.set(returns500)
				first, last := m.result(m.buyer, m.create(m.buyer, client.RunCreate{Input: order("lasting").Input}))
				if first.Error.Details["reason"] != "model_failed" || last.Status != "completed" || first.Summary.ModelCalls != 2 {
					t.Errorf("got %s and then %s, want a replacement after the second call", toJSON(first), toJSON(last))
				}
			})
		})
	}
}

// The figures of a route include the runs that an outage has kept from starting.
func TestRouting_HeldRunsCount(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(func(r *client.Route) {
			r.Targets = r.Targets[:1]
			r.MaxHoldMS = 3000
		})

		want := func(when string, runs, failed int) {
			stats, err := m.buyer.RouteStats(m.w.ctx(), m.routeID)
			m.w.must(err)

			if got := stats[0].Targets[0]; got.Runs != runs || got.Failed != failed {
				t.Errorf("%s: got %s, want %d runs of which %d have failed", when, toJSON(got), runs, failed)
			}
		}

		globex.org.uplink.Load().cut()
		<-time.After(time.Minute)

		for range 3 {
			m.create(m.buyer, order("hello"))
		}
		want("while they are held", 3, 0)

		<-time.After(5 * time.Second)
		want("after max_hold_ms", 3, 3)

		globex.org.connect()
		<-time.After(2 * time.Minute)

		_, err := m.buyer.PutBudget(m.w.ctx(), "one", client.BudgetRule{Per: "principal", MaxCostUSD: 1.5 * routedFeeUSD, Window: "day"})
		m.w.must(err)

		m.create(m.buyer, order("/wait 5s"))
		<-time.After(time.Second) // a run's relay reserves its price

		waiting := m.create(m.buyer, withTimeout("hello", 2*time.Second))
		<-time.After(time.Second)
		want("while one waits for its budget", 4, 3)

		m.result(m.buyer, waiting)
		want("after it has failed", 4, 3)
	})
}

// A peer that doesn't respond is polled rarely, but not while the runs that it could take are failing.
func TestRouting_FallbackReconnects(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, initech := m.trade(onFailure("avoid"), 1, 0)

		once := func(int) client.RunCreate { return order("hello") }
		globex.model.set(noCredit)

		for _, outage := range []int{60, 70, 80} { // one of them ends soon after a poll
			initech.org.uplink.Load().cut()
			m.series(outage, time.Second, once)

			initech.org.connect()
			got := m.series(20, time.Second, once)
			if others := slices.DeleteFunc(got.places[5:], equals("initech")); len(others) > 1 {
				t.Errorf("after %d s: got %v, want initech to have all but a trial after 5 s", outage, got)
			}
		}
	})
}

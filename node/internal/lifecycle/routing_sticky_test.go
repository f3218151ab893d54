//go:build simulation

package lifecycle_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

func turnOf(conversation int, text string) client.RunCreate {
	create := client.RunCreate{Input: order(text).Input}
	create.Conversation = &client.Conversation{ID: fmt.Sprint("cnv_", conversation)}
	return create
}

// turns adds a turn to each of the first conversations, all at once.
func (m *routingMarket) turns(count int, text string) tally {
	return m.series(count, 0, func(i int) client.RunCreate { return turnOf(i, text) })
}

// forwardedEvents returns the payloads of a run's run.forwarded events at a party.
func (m *routingMarket) forwardedEvents(p *party, runID string) (payloads string) {
	for frame, err := range p.Follow(m.w.ctx(), runID, 0) {
		m.w.must(err)
		if e := frame.Event; e != nil && e.Type == "agentos.run.forwarded" {
			payloads += string(e.Payload)
		}
	}
	return payloads
}

func TestSticky_OneCallerFollowsTheWeights(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		m.trade(sticky("principal"), 50, 50)
		if got := m.steady(20); len(got.sentTo) != 1 {
			t.Errorf("by principal: got %v, want one target", got)
		}

		// The ids are random, so these bounds are six standard deviations wide.
		m.edit(sticky("session"), 70, 30)
		got := m.series(300, 100*time.Millisecond, func(int) client.RunCreate { return order("hello") })
		if n := got.sentTo["initech"]; n < 42 || n > 138 {
			t.Errorf("got %v, want about 90 at initech", got)
		}

		e, err := m.buyer.ExplainRoute(m.w.ctx(), client.RouteExplain{AgentID: routedAgentID})
		m.w.must(err)
		if want := []client.RouteShare{{Target: "globex", Share: 0.7}, {Target: "initech", Share: 0.3}}; !slices.Equal(e.Shares, want) {
			t.Errorf("got the shares %v, want %v", e.Shares, want)
		}
	})
}

func TestSticky_NewWeightsMoveNoConversation(t *testing.T) {
	inRoutingMarket(t, plan{nodes: 3}, func(m *routingMarket) {
		m.trade(sticky("session"), 90, 10)
		first := m.series(40, time.Second/3, func(i int) client.RunCreate { return turnOf(i, "lamp") })

		for _, weights := range [][]int{{50, 50}, {0, 100}} {
			m.edit(nil, weights...)
			if got := m.turns(40, "desk"); !slices.Equal(got.places, first.places) || got.completed != 40 {
				t.Errorf("at %v: got %v, want %v", weights, got.places, first.places)
			}
		}

		drained := m.series(10, time.Second/3, func(i int) client.RunCreate { return turnOf(100+i, "lamp") })
		if drained.sentTo["initech"] != 10 {
			t.Errorf("got %v, want all new conversations at initech", drained)
		}
	})
}

func (m *routingMarket) limitRuns(seller *party, most int64) {
	peering, err := seller.org.operator.GetPeering(m.w.ctx(), "prg_acme_"+seller.org.name)
	m.w.must(err)

	peering.Exports[0].Quotas = &client.GrantQuotas{MaxConcurrentRuns: &most}
	_, err = seller.org.operator.PutExports(m.w.ctx(), peering.ID, peering.Exports)
	m.w.must(err)
}

func TestSticky_ABurstWaits(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, initech := m.trade(onFailure("avoid"), 1, 0)
		m.series(20, time.Second/3, func(i int) client.RunCreate { return turnOf(i, "lamp") })

		m.limitRuns(globex, 5)
		if got := m.turns(20, "/wait 1s\n/say bulb"); got.sentTo["globex"] != 20 || got.completed != 20 {
			t.Errorf("got %v, want that all turns wait for globex", got)
		}

		// Nor does a burst spill over to a target that is avoided.
		<-time.After(5 * time.Second) // until all those completions are counted
		globex.model.set(returns500)
		m.steady(3)

		m.limitRuns(initech, 2)
		got := m.series(12, 0, func(int) client.RunCreate { return client.RunCreate{Input: order("hello").Input} })
		if got.sentTo["initech"] != 12 || got.completed != 12 {
			t.Errorf("got %v, want that all runs wait for initech", got)
		}
	})
}

func TestSticky_User(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		m.trade(sticky("user"), 50, 50)

		converse := func(first int) tally {
			return m.series(40, time.Second/3, func(i int) client.RunCreate {
				create := turnOf(first+i, "hello")
				create.Context = &client.RunContext{UserID: fmt.Sprint("usr_", i)}
				return create
			})
		}

		stored, read := converse(0), converse(100)
		if !slices.Equal(stored.places, read.places) || len(stored.sentTo) != 2 {
			t.Errorf("got %v and then %v, want each user at one seller, and both sellers in use", stored.places, read.places)
		}
	})
}

func TestSticky_Moves(t *testing.T) {
	for name, remove := range map[string]func(*routingMarket, *party){
		"avoided": func(m *routingMarket, seller *party) {
			seller.model.set(returns500)
			m.steady(3)
		},
		"unreachable": func(_ *routingMarket, seller *party) {
			seller.org.uplink.Load().cut()
			<-time.After(time.Second) // a request on a connection that is just breaking may have arrived
		},
		"removed": func(m *routingMarket, _ *party) {
			m.edit(func(r *client.Route) { r.Targets = r.Targets[1:] })
		},
		"refuses permanently": func(m *routingMarket, seller *party) { m.offer(seller, m.buyer, 2*routedFeeUSD) },
	} {
		t.Run(name, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, initech := m.trade(onFailure("avoid"), 1, 0)
				m.turns(1, "lamp")
				remove(m, globex)

				moved, _ := m.result(m.buyer, m.create(m.buyer, turnOf(0, "bulb")))
				if moved.Status != "completed" || initech.model.received("lamp") != 1 {
					t.Fatalf("got %s, want that initech continues the conversation", toJSON(moved))
				}
				if got := m.forwardedEvents(m.buyer, moved.ID); !strings.Contains(got, `"moved":true`) {
					t.Errorf("got %s, want that it says moved", got)
				}
				if got := m.forwardedEvents(initech, moved.ID); got == "" || strings.Contains(got, "moved") {
					t.Errorf("got %s at the seller, want nothing about a move", got)
				}

				// It has a new executor, and is never a trial of the former one.
				globex.model.set(healthy)
				got := m.series(25, time.Second, func(int) client.RunCreate { return turnOf(0, "desk") })
				if got.sentTo["initech"] != 25 {
					t.Errorf("got %v, want all turns at initech", got)
				}
			})
		})
	}
}

// One failed call doesn't move a conversation. If a turn is replaced, those that are queued behind it follow.
func TestSticky_ReplacedTurn(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(onFailure("replace"), 1, 0)
		m.turns(1, "lamp")

		globex.model.set(failsOnce)
		retried := m.create(m.buyer, turnOf(0, "bulb"))

		if first, _ := m.result(m.buyer, retried); first.Status != "completed" {
			t.Errorf("got %s, want that globex completes the turn with a retry", toJSON(first))
		}

		globex.model.set(returns500)
		replaced := m.create(m.buyer, turnOf(0, "desk"))
		create := turnOf(0, "chair")
		create.Conversation.IfBusy = "enqueue"
		queued := m.create(m.buyer, create)

		_, last := m.result(m.buyer, replaced)
		next, _ := m.result(m.buyer, queued)
		if last.Placement.Organization != "initech" || next.Status != "completed" || globex.model.received("chair") > 0 {
			t.Errorf("got %s and then %s, want both turns completed by initech", toJSON(last), toJSON(next))
		}
	})
}

// A broker has no conversation of its own, but knows which runs were the earlier turns.
func TestSticky_BehindABroker(t *testing.T) {
	inRoutingMarket(t, plan{names: []string{"acme", "hooli", "globex", "initech"}}, func(m *routingMarket) {
		customer, broker := m.buyer, m.parties["hooli"]
		m.define(broker)

		m.buyer = broker
		globex, initech := m.trade(sticky("session"), 0, 50, 50)

		m.buyer = customer
		m.pair(customer, broker)
		m.buy(customer, broker, client.OfferUse{})

		for turn := range 4 {
			m.series(20, time.Second/3, func(i int) client.RunCreate { return turnOf(i, fmt.Sprintf("turn %d of chat-%d-end", turn, i)) })
		}

		for i := range 20 {
			text := fmt.Sprintf("chat-%d-end", i)
			at := []int{globex.model.received(text), initech.model.received(text)}
			if slices.Min(at) != 0 || slices.Max(at) != 4 {
				t.Errorf("conversation %d: got %v turns at the two suppliers, want all four at one", i, at)
			}
		}
	})
}

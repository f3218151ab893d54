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

// The tests in this file have healthy targets, at which something goes wrong for one user.

// markArrives is the time within which a buyer that sends runs learns of a mark, or of its end.
const markArrives = 15 * time.Second

const (
	plainHeader = "X-Plain"
	callsTool   = "/call " + payTool + ` {"note":%q}` + "\n"
)

// defineWithTool gives a party the agent, with its own model and an HTTP tool.
func (m *routingMarket) defineWithTool(p *party) {
	_, err := p.PutTool(m.w.ctx(), payTool, *httpTool(3 * modelLatency))
	m.w.must(err)

	_, err = p.PutAgent(m.w.ctx(), routedAgentID, client.Agent{ModelRef: accountName(p.tenantID) + "/chat", ToolIDs: []string{payTool}})
	m.w.must(err)
}

func (m *routingMarket) defineOutside(p *party) { m.sellOutsideAgent(p, plainHeader) }

// purchase is a buying tenant with its route.
type purchase struct {
	*party
	routeID string
}

// buyFrom gives a tenant a route to some sellers, of which all but the first are fallbacks.
func (m *routingMarket) buyFrom(buyer *party, action string, sellers ...*party) purchase {
	bought := purchase{party: buyer}
	for _, seller := range sellers {
		bought.routeID = m.buy(buyer, seller, client.OfferUse{})
	}

	weights := make([]int, len(sellers))
	weights[0] = 1
	editRoute(m.w, buyer, bought.routeID, func(r *client.Route) { r.OnFailure = action }, weights...)
	return bought
}

// states returns the states of a route's targets, by their names.
func (m *routingMarket) states(p purchase) map[string][]string {
	stats, err := p.RouteStats(m.w.ctx(), p.routeID)
	m.w.must(err)

	states := make(map[string][]string)
	for _, target := range stats[0].Targets {
		states[target.Name] = target.States
	}
	return states
}

// places sends runs one after another, and returns who has completed each; "-" stands for nobody.
func (m *routingMarket) places(p *party, count int, create client.RunCreate) (places []string) {
	for range count {
		_, last := m.result(p, m.create(p, create))
		if last.Status == "completed" {
			places = append(places, last.Placement.Organization)
		} else {
			places = append(places, "-")
		}
	}
	return places
}

func (m *routingMarket) wantPlaces(what string, got []string, want ...string) {
	m.w.t.Helper()
	if !slices.Equal(got, want) {
		m.w.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func times(count int, name string) []string { return slices.Repeat([]string{name}, count) }

func withTimeout(text string, timeout time.Duration) client.RunCreate {
	create := order(text)
	create.Options.TimeoutMS = timeout.Milliseconds()
	return create
}

func ofUser(userID string, create client.RunCreate) client.RunCreate {
	create.Context = &client.RunContext{UserID: userID}
	return create
}

// A mark that one user has caused moves no conversation and no other tenant's run, and diverts the runs of
// that user's tenant only until the first trial.
//
// Requirements: P5.
func TestRouting_OneUsersMark(t *testing.T) {
	for name, c := range map[string]struct {
		define func(*routingMarket, *party)
		runs   int
		create client.RunCreate
	}{
		"a tool returns 500":           {(*routingMarket).defineWithTool, 1, order(fmt.Sprintf(callsTool, crashesTool))},
		"an A2A agent returns 500":     {(*routingMarket).defineOutside, 1, order("say " + crashesAgent)},
		"an A2A agent reports a crash": {(*routingMarket).defineOutside, 1, order("say " + failsAgent)},
		"short timeouts":               {(*routingMarket).define, 3, withTimeout("/wait 20s", 5*time.Second)},
	} {
		t.Run(name, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, initech := m.parties["globex"], m.parties["initech"]
				for _, seller := range []*party{globex, initech} {
					c.define(m, seller)
					m.pair(m.buyer, seller)
				}
				own := m.buyFrom(m.buyer, "avoid", globex, initech)
				neighbour := m.buyFrom(m.addParty(m.buyer.org, "tnt_neighbour"), "avoid", globex, initech)

				turn, hello := turnOf(0, "say ticket"), order("say hello")
				m.wantPlaces("the first turn", m.places(own.party, 1, turn), "globex")
				<-time.After(time.Second) // the latest result counts, and the outside agent takes no time

				var runIDs []string
				for range c.runs {
					runIDs = append(runIDs, m.create(own.party, c.create))
				}
				for _, runID := range runIDs {
					m.result(own.party, runID)
				}
				<-time.After(markArrives)

				if got := m.states(own)["globex"]; !slices.Contains(got, "unavailable") {
					t.Fatalf("got the states %v for the user's tenant, want the mark", got)
				}
				if got := m.states(neighbour)["globex"]; !slices.Contains(got, "healthy") {
					t.Errorf("got the states %v for another tenant, want no mark", got)
				}

				m.wantPlaces("a run during the pause", m.places(own.party, 1, hello), "initech")
				m.wantPlaces("another tenant's runs", m.places(neighbour.party, 3, hello), times(3, "globex")...)
				m.wantPlaces("the next turn", m.places(own.party, 1, turn), "globex")
			})
		})
	}
}

func TestRouting_MarksFirstTrial(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(onFailure("avoid"), 1, 0)
		m.defineWithTool(globex)

		m.places(m.buyer, 1, order(fmt.Sprintf(callsTool, crashesTool)))
		<-time.After(markArrives)

		got := m.series(8, 1100*time.Millisecond, func(int) client.RunCreate { return order("hello") })
		m.wantPlaces("after a mark", got.places, slices.Concat(times(2, "initech"), times(6, "globex"))...)
	})
}

// A mark can also mean that the model is missing, so one failed turn is enough beside it.
func TestSticky_MarkAndFailedTurn(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(onFailure("avoid"), 1, 0)
		m.turns(2, "lamp")

		m.loseModel(globex)
		<-time.After(markArrives)

		m.wantPlaces("a rejected turn", m.places(m.buyer, 3, turnOf(0, "desk")), "-", "initech", "initech")
		m.wantPlaces("another conversation", m.places(m.buyer, 2, turnOf(1, "desk")), "-", "initech")
	})
}

// A seller that has no room for any run would refuse a turn until its deadline, so the conversation moves at once.
func TestSticky_MarkAndRefusedTurn(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(onFailure("avoid"), 1, 0)
		m.turns(1, "lamp")

		peering, err := globex.org.operator.GetPeering(m.w.ctx(), "prg_"+m.buyer.org.name+"_globex")
		m.w.must(err)

		peering.Exports[0].Quotas = &client.GrantQuotas{MaxConcurrentRuns: new(int64(0))}
		_, err = globex.org.operator.PutExports(m.w.ctx(), peering.ID, peering.Exports)
		m.w.must(err)
		<-time.After(markArrives)

		m.wantPlaces("a refused turn", m.places(m.buyer, 3, turnOf(0, "desk")), "initech", "initech", "initech")
	})
}

func (m *routingMarket) loseModel(p *party) {
	_, err := p.PutAgent(m.w.ctx(), routedAgentID, client.Agent{ModelRef: "gone/chat"})
	m.w.must(err)
}

// A filtered prompt is the user's matter, in whatever form the provider says so.
func TestRouting_FilteredPrompt(t *testing.T) {
	for _, words := range []string{filteredWords, flaggedWords} {
		t.Run(words, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, initech := m.trade(onFailure("replace"), 1, 0)

				for range 3 {
					first, last := m.result(m.buyer, m.create(m.buyer, order(words)))
					if first != last || first.Error.Code != "invalid_request" || first.Error.Retryable {
						t.Fatalf("got %s, want invalid_request and no replacement", toJSON(first))
					}
				}
				<-time.After(markArrives)

				if got := []int{globex.model.received(words), initech.model.received(words)}; !slices.Equal(got, []int{3, 0}) {
					t.Errorf("got %v calls at the two sellers, want 3 and 0", got)
				}
				m.wantPlaces("other runs", m.places(m.buyer, 1, order("hello")), "globex")
			})
		})
	}
}

// twoBuyers lets acme and initech buy from globex.
func (m *routingMarket) twoBuyers() (acme, initech purchase) {
	globex := m.parties["globex"]
	m.pair(m.buyer, globex)
	m.pair(m.parties["initech"], globex)

	return m.buyFrom(m.buyer, "avoid", globex), m.buyFrom(m.parties["initech"], "avoid", globex)
}

// The seller's gateway refuses only the calls of those whose calls have failed, also right after its start.
func TestRouting_OneBuyersInputs(t *testing.T) {
	for _, words := range []string{crashesModel, dropsModel} {
		t.Run(words, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				m.define(m.parties["globex"])
				acme, initech := m.twoBuyers()

				for range 2 {
					m.create(acme.party, ofUser("usr_ann", withTimeout(words, time.Minute)))
				}
				<-time.After(markArrives)

				if got := m.states(initech)["globex"]; !slices.Contains(got, "healthy") {
					t.Errorf("got the states %v for another buyer, want no mark", got)
				}

				for _, buyer := range []purchase{initech, acme} {
					<-time.After(markArrives) // until the circuit has opened again

					r, _ := m.result(buyer.party, m.create(buyer.party, ofUser("usr_bob", order("hello"))))
					if r.Status != "completed" || r.Summary.ModelCalls != 1 {
						t.Errorf("%s: got %s, want that the first call is answered", buyer.org.name, toJSON(r))
					}
				}
			})
		})
	}
}

// A call that the seller's budget for one buyer has kept back says nothing about the tool.
func TestRouting_OneBuyersBudget(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex := m.parties["globex"]
		m.defineOutside(globex)

		config := fmt.Appendf(nil, `{"url":"https://%s","max_data_classification":"internal","per_call_usd":0.02}`, outsideHost)
		_, err := globex.PutTool(m.w.ctx(), "tool.sold", client.Tool{Kind: "a2a", Config: config})
		m.w.must(err)

		acme, initech := m.twoBuyers()
		_, err = globex.PutBudget(m.w.ctx(), "acme", client.BudgetRule{
			Per: "buyer", ID: "acme/" + routedTenantID, MaxCostUSD: 0.03, Window: "day",
		})
		m.w.must(err)

		m.create(acme.party, withTimeout("say "+slowAnswer, time.Minute))
		<-time.After(time.Second)

		refused, _ := m.result(acme.party, m.create(acme.party, withTimeout("say hello", 2*time.Second)))
		if refused.Error == nil || refused.Error.Code != "rate_limited" {
			t.Fatalf("got %s, want rate_limited", toJSON(refused))
		}
		<-time.After(markArrives)

		if got := m.states(initech)["globex"]; !slices.Contains(got, "healthy") {
			t.Errorf("got the states %v for another buyer, want no mark", got)
		}
	})
}

// Runs that wait for their own budget have neither failed nor been slow.
func TestRouting_OwnBudgetAtLocal(t *testing.T) {
	const reservedTokens = 4096 // for the answer of each call

	for name, limit := range map[string]func(*routingMarket){
		"of a user": func(m *routingMarket) {
			price := client.Price{Input: 0.01, Output: 0.04 / reservedTokens * 1e6}
			_, err := m.buyer.org.operator.PutPrices(m.w.ctx(), client.Prices{
				Models: map[string]client.Price{accountName(routedTenantID) + "/chat": price}, Default: &price,
			})
			m.w.must(err)

			_, err = m.buyer.PutBudget(m.w.ctx(), "ann", client.BudgetRule{Per: "user", ID: "usr_ann", MaxCostUSD: 0.06, Window: "day"})
			m.w.must(err)
		},
		"of the tenant": func(m *routingMarket) {
			var quotas client.Quotas
			quotas.Models.TokenBudget = &client.TokenBudget{Window: "day", MaxTokens: new(int64(reservedTokens * 3 / 2))}
			_, err := m.buyer.org.operator.PutQuotas(m.w.ctx(), routedTenantID, quotas)
			m.w.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				m.localAndGlobex()
				limit(m)

				m.create(m.buyer, ofUser("usr_ann", withTimeout("/wait 12s", time.Minute)))
				<-time.After(time.Second)

				var waiting []string
				for range 3 {
					waiting = append(waiting, m.create(m.buyer, ofUser("usr_ann", withTimeout("hello", time.Minute))))
				}
				<-time.After(10 * time.Second)

				if got := m.states(purchase{m.buyer, m.routeID})["local"]; !slices.Contains(got, "healthy") {
					t.Errorf("got the states %v while the runs wait, want healthy", got)
				}

				for _, runID := range waiting {
					if r, _ := m.result(m.buyer, runID); r.Status != "completed" || r.Summary.ModelCalls < 2 {
						t.Fatalf("got %s, want a run that has completed after a refused call", toJSON(r))
					}
				}
				m.wantPlaces("another user's runs", m.places(m.buyer, 4, ofUser("usr_bob", order("hello"))), times(4, "acme")...)
			})
		})
	}
}

// A provider's limit is not the tenant's own, so the time in its queue counts towards slow_after_ms.
func TestRouting_ProvidersQueueAtLocal(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		m.localAndGlobex()

		m.buyer.model.set(pauses)
		m.create(m.buyer, withTimeout("hello", time.Minute))
		<-time.After(time.Second)

		for range 2 {
			m.create(m.buyer, withTimeout("hello", time.Minute))
		}
		<-time.After(time.Second)
		m.wantPlaces("at first", m.states(purchase{m.buyer, m.routeID})["local"], "healthy")

		<-time.After(2500 * time.Millisecond)
		m.wantPlaces("after slow_after_ms", m.states(purchase{m.buyer, m.routeID})["local"], "avoided")

		if got := m.buyer.model.received("hello"); got != 1 {
			t.Errorf("got %d calls, want that the later runs only queue", got)
		}
	})
}

// localAndGlobex gives the buyer a route to its own agent, with globex as the fallback.
func (m *routingMarket) localAndGlobex() {
	globex := m.parties["globex"]
	m.define(m.buyer)
	m.define(globex)
	m.pair(m.buyer, globex)

	m.routeID = m.buy(m.buyer, globex, client.OfferUse{})
	m.edit(onFailure("avoid"), 1, 0)
}

// A crash of the seller's node is no failure of its model or its tool.
func TestRouting_SellerRestarts(t *testing.T) {
	for name, text := range map[string]string{
		"in a model call": "/wait 20s",
		"in a tool call":  fmt.Sprintf(callsTool, "hello"),
	} {
		t.Run(name, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, _ := m.trade(func(r *client.Route) {
					r.OnFailure = "avoid"
					r.OnLost = "replace"
					r.LostAfterMS = 2000
				}, 1, 0)
				m.defineWithTool(globex)

				runID := m.create(m.buyer, withTimeout(text, time.Minute))
				<-time.After(2 * modelLatency)
				globex.org.nodes[0].Load().kill()

				if _, last := m.result(m.buyer, runID); last.Placement.Organization != "initech" {
					t.Fatalf("got %s, want a replacement at initech", toJSON(last))
				}

				restarted := globex.org.assemble(0)
				globex.org.store.appoint(restarted.store)
				globex.org.serve(0, restarted)
				<-time.After(2 * time.Minute)

				if got := strings.Join(m.states(purchase{m.buyer, m.routeID})["globex"], " "); got != "healthy" {
					t.Errorf("got the states %q, want healthy", got)
				}
				m.wantPlaces("after the restart", m.places(m.buyer, 6, order("hello")), times(6, "globex")...)
			})
		})
	}
}

//go:build simulation

package lifecycle_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/form"
)

// A route completes runs although its primary accepts and fails them.
//
// Requirements: P5.
func TestRouting_FaultyPrimary(t *testing.T) {
	for _, c := range []struct {
		fault          modelFault
		avoid, replace int           // completed runs of 100
		mean           time.Duration // with replace
	}{
		{returns500, 92, 100, modelLatency * 5 / 4},
		{closes, 92, 100, modelLatency * 5 / 4},
		{noCredit, 92, 100, modelLatency * 5 / 4},
		{failsHalf, 80, 100, modelLatency * 5 / 4}, // chance decides which retries succeed; the benchmark has the figure
		{hangs, 85, 85, time.Second},
		{takes4s, 100, 100, time.Second},
	} {
		for action, want := range map[string]int{"avoid": c.avoid, "replace": c.replace} {
			t.Run(fmt.Sprint(c.fault, ", ", action), func(t *testing.T) {
				form.RequireLongUnless(t, action == "replace" || c.fault == returns500)
				inRoutingMarket(t, plan{seed: 1}, func(m *routingMarket) {
					globex, _ := m.trade(onFailure(action), 1, 0)
					globex.model.set(c.fault)

					got := m.steady(100)
					t.Log(got)

					tooSlow := action == "replace" && got.mean > c.mean
					if got.completed < want || tooSlow {
						t.Errorf("got %v, want %d completed, within %v if replaced", got, want, c.mean)
					}

					slow := c.fault == hangs || c.fault == takes4s
					if slow && got.sentTo["globex"] > 15 {
						t.Errorf("got %v, want at most 15 at globex", got)
					}

					replaces := action == "replace" && !slow
					if !replaces && got.replaced > 0 {
						t.Errorf("got %v, want no replacement", got)
					}
				})
			})
		}
	}
}

// The seller's agent is of no use, although its model server is healthy.
func TestRouting_BrokenAgent(t *testing.T) {
	for name, damage := range map[string]func(*routingMarket, *party){
		"its A2A agent closes connections": func(m *routingMarket, seller *party) {
			m.sellOutsideAgent(seller, closesHeader)
		},
		"its model is missing": func(m *routingMarket, seller *party) {
			_, err := seller.PutAgent(m.w.ctx(), routedAgentID, client.Agent{ModelRef: "gone/chat"})
			m.w.must(err)
		},
		"its token budget is spent": func(m *routingMarket, seller *party) {
			var quotas client.Quotas
			quotas.Models.TokenBudget = &client.TokenBudget{Window: "day", MaxTokens: new(int64(1))}
			_, err := seller.org.operator.PutQuotas(m.w.ctx(), seller.tenantID, quotas)
			m.w.must(err)
		},
	} {
		for action, want := range map[string]int{"avoid": 92, "replace": 100} {
			t.Run(name+", "+action, func(t *testing.T) {
				form.RequireLongUnless(t, action == "replace")
				inRoutingMarket(t, plan{}, func(m *routingMarket) {
					globex, _ := m.trade(onFailure(action), 1, 0)
					damage(m, globex)

					got := m.steady(100)
					if got.completed < want || got.completed != got.sentTo["initech"]+got.replaced {
						t.Errorf("got %v, want %d completed, all by initech", got, want)
					}
					m.receipts(m.buyer)
				})
			})
		}
	}
}

func TestRouting_WithoutOption(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(func(r *client.Route) { r.OnFailure = "none" }, 1, 0)
		globex.model.set(returns500)

		if got := m.steady(30); got.sentTo["globex"] != 30 || got.replaced > 0 {
			t.Errorf("got %v, want all runs to stay at globex", got)
		}
	})
}

func TestRouting_Repair(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, initech := m.trade(onFailure("replace"), 1, 0)

		for _, outage := range []int{10, 57, 140} { // the pause grows with each trial
			globex.model.set(returns500)
			m.steady(outage)

			globex.model.set(healthy)
			got := m.steady(60)
			if back := got.places[31:]; slices.Contains(back, "initech") || got.completed != 60 {
				t.Errorf("after %d runs: got %v, want globex to have every run after 10 s", outage, got.places)
			}
		}

		// If all circuits are open, the fallback gets trials too.
		globex.model.set(returns500)
		initech.model.set(returns500)
		m.steady(30)

		initech.model.set(healthy)
		m.edit(onFailure("avoid"))
		m.steady(100)
		if got := m.steady(40); got.completed < 38 {
			t.Errorf("got %v, want that the repaired fallback has taken over", got)
		}
	})
}

// Runs that a failing seller retries for minutes must not use up the tenant's quota.
func TestRouting_Quota(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(onFailure("avoid"), 1, 1)
		globex.model.set(returns500)

		var quotas client.Quotas
		quotas.Runs.MaxConcurrentRuns = new(int64(25))
		_, err := m.buyer.org.operator.PutQuotas(m.w.ctx(), routedTenantID, quotas)
		m.w.must(err)

		got := m.series(100, time.Second/3, func(i int) client.RunCreate { // it fails if a request is refused
			return client.RunCreate{Input: order("hello").Input, Context: &client.RunContext{UserID: fmt.Sprint("usr_", i)}}
		})
		if got.completed < 92 {
			t.Errorf("got %v, want 92 completed", got)
		}
	})
}

// What a buyer causes says nothing about its seller.
func TestRouting_BuyersFailures(t *testing.T) {
	for name, provoke := range map[string]func(*routingMarket, *party) string{
		"a rejected input": func(m *routingMarket, seller *party) string {
			seller.model.set(rejects)
			return m.create(m.buyer, order("hello"))
		},
		"its timeout": func(m *routingMarket, _ *party) string {
			create := order("/wait 1500ms\n/say done")
			create.Options.TimeoutMS = 1000
			return m.create(m.buyer, create)
		},
		"its step limit": func(m *routingMarket, _ *party) string {
			create := order(manySteps)
			create.Options.MaxSteps = 1
			return m.create(m.buyer, create)
		},
		"its limit on tokens": func(m *routingMarket, _ *party) string {
			create := order("hello")
			create.Options.MaxTokens = new(int64(1))
			return m.create(m.buyer, create)
		},
		"its cancel": func(m *routingMarket, _ *party) string {
			runID := m.create(m.buyer, order("/wait 1500ms"))
			<-time.After(time.Second)
			_, err := m.buyer.CancelRun(m.w.ctx(), runID)
			m.w.must(err)
			return runID
		},
		"an unanswered question": func(m *routingMarket, _ *party) string {
			create := order(`/call tool.ask {"question":"Which?"}`)
			create.Options.MaxWaitMS = 10_000
			return m.create(m.buyer, create)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, _ := m.trade(onFailure("replace"), 1, 0)

				for range 5 {
					first, last := m.result(m.buyer, provoke(m, globex))
					if first != last || first.Status == "completed" || first.Placement.Organization != "globex" {
						t.Fatalf("got %s, want a run that ends at globex without an answer or a replacement", toJSON(first))
					}
				}
			})
		})
	}
}

// A run that is given up is free, so none is given up once its buyer may have got anything from it.
func TestRouting_NoFreeAnswer(t *testing.T) {
	for _, c := range []struct {
		fault   modelFault
		text    string
		givenUp bool
	}{
		{returns500, "hello", true},
		{breaksOff, "hello", false},
		{failsResults, "/call tool.echo {}", false},
	} {
		t.Run(string(c.fault), func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, _ := m.trade(onFailure("replace"), 1, 0)
				globex.model.set(c.fault)

				first, last := m.result(m.buyer, m.create(m.buyer, client.RunCreate{Input: order(c.text).Input}))
				givenUp := first.Error.Details["reason"] == "model_failed"
				if givenUp != c.givenUp || last.Status != "completed" || first.Error.Details["replaced_by"] != last.ID {
					t.Errorf("got %s and then %s, want a replacement, given up: %t", toJSON(first), toJSON(last), c.givenUp)
				}

				receipts := m.receipts(m.buyer)
				wantState := map[bool]string{true: "void", false: "agreed"}[c.givenUp]
				if got := receipts[first.ID]; got.State != wantState || got.CostUSD != 0 {
					t.Errorf("got the receipt %+v, want one that is %s, without a fee", got, wantState)
				}
				if got := receipts[last.ID]; got.CostUSD != routedFeeUSD {
					t.Errorf("got the receipt %+v for the replacement, want the fee", got)
				}
			})
		})
	}
}

// Without a healthy target for the replacement, the seller may retry.
func TestRouting_SellerRetries(t *testing.T) {
	for name, spoil := range map[string]func(*routingMarket, *party){
		"the fallback is avoided and marked": func(m *routingMarket, fallback *party) {
			fallback.model.set(returns500)
			m.edit(onFailure("avoid"), 0, 1)
			m.steady(3)
			m.edit(onFailure("replace"), 1, 0)
			<-time.After(markArrives)
		},
		"the fallback is unreachable": func(_ *routingMarket, fallback *party) {
			fallback.org.uplink.Load().cut()
			<-time.After(time.Minute)
		},
		"the fallback may not have the class": func(m *routingMarket, _ *party) {
			m.edit(func(r *client.Route) { r.Targets[1].MaxDataClassification = "public" })
		},
	} {
		t.Run(name, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				globex, initech := m.trade(onFailure("replace"), 1, 0)
				spoil(m, initech)

				globex.model.set(returns500)
				create := order("hello")
				create.PolicyContext = &client.PolicyContext{DataClassification: "internal"}
				runID := m.create(m.buyer, create)

				<-time.After(300 * time.Millisecond)
				globex.model.set(healthy)

				if first, _ := m.result(m.buyer, runID); first.Status != "completed" || globex.model.received("hello") < 2 {
					t.Errorf("got %s, want that globex completes it with a retry", toJSON(first))
				}
			})
		})
	}
}

// A relay that catches up reads the failed call first, but the seller has earned its fee by then.
func TestRouting_CompletedMeanwhile(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(onFailure("replace"), 1, 0)
		globex.model.set(failsOnce)
		runID := m.create(m.buyer, client.RunCreate{Input: order("hello").Input})

		<-time.After(modelLatency / 2)
		globex.org.uplink.Load().cut()

		<-time.After(10 * time.Second)
		globex.org.connect()

		if first, _ := m.result(m.buyer, runID); first.Status != "completed" || globex.model.received("hello") != 2 {
			t.Errorf("got %s, want the result of globex's retry", toJSON(first))
		}
	})
}

func TestRouting_LocalTarget(t *testing.T) {
	setUp := func(m *routingMarket, action string) {
		globex := m.parties["globex"]
		m.define(m.buyer)
		m.define(globex)
		m.pair(m.buyer, globex)
		m.routeID = m.buy(m.buyer, globex, client.OfferUse{OnFailure: action})
		m.edit(nil, 1, 0)
	}

	burst := func(m *routingMarket) tally {
		m.buyer.model.set(takes4s)
		m.parties["globex"].model.set(takes4s)

		return m.series(40, 100*time.Millisecond, func(int) client.RunCreate {
			create := order("hello")
			create.Options.TimeoutMS = 20_000
			return create
		})
	}

	t.Run("a full cluster overflows", func(t *testing.T) {
		inRoutingMarket(t, plan{buyerWorkers: 4}, func(m *routingMarket) {
			setUp(m, "avoid")
			if got := burst(m); got.completed != 40 || got.sentTo["acme"] < 4 {
				t.Errorf("got %v, want all completed, and the first ones at acme", got)
			}
		})
	})

	t.Run("a canary with the weight 0 stays off", func(t *testing.T) {
		inRoutingMarket(t, plan{buyerWorkers: 4}, func(m *routingMarket) {
			setUp(m, "none")
			if got := burst(m); got.sentTo["acme"] != 40 {
				t.Errorf("got %v, want all runs at acme", got)
			}
		})
	})

	t.Run("a failing model is avoided by each member", func(t *testing.T) {
		inRoutingMarket(t, plan{nodes: 3}, func(m *routingMarket) {
			setUp(m, "avoid")
			m.buyer.model.set(returns500)

			if got := m.steady(100); got.completed < 85 {
				t.Errorf("got %v, want three failures and a trial for each member", got)
			}
		})
	})
}

func TestRouting_Explain(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		globex, _ := m.trade(onFailure("avoid"), 1, 0)
		globex.model.set(noCredit)
		m.steady(5)
		<-time.After(time.Minute)

		for range 3 * 20 { // none of them is a trial
			e, err := m.buyer.ExplainRoute(m.w.ctx(), client.RouteExplain{AgentID: routedAgentID})
			m.w.must(err)

			said := toJSON(e.Candidates[1])
			named := strings.Contains(said, "marked its offer as unavailable") && strings.Contains(said, "is avoided")
			if e.Candidates[0].Organization != "initech" || !named || strings.Contains(said, "is healthy") {
				t.Fatalf("got %s, want initech, and then globex with its mark and its circuit", toJSON(e.Candidates))
			}
		}

		if got := m.steady(10); got.sentTo["globex"] > 0 {
			t.Errorf("got %v, want that explanations bring no trial forward", got)
		}
	})
}

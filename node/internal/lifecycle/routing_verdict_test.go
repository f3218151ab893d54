//go:build simulation

package lifecycle_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
)

// verdictWithin is how soon all views must show an obstacle, and its end.
const verdictWithin = 10 * time.Second

// obstacle is one reason why the route's first target can't take a run.
type obstacle struct {
	cause, repair func(*verdictScene)
	// meets is a part of the error of a run that has no other target.
	meets string
	// remedy is the command that the verdict names.
	remedy string

	scope obstacleScope
	// unlisted says that the catalog has no verdict, because it lacks the offer or its route.
	unlisted bool
	// stopsFallback says that the other target can't take the run either.
	stopsFallback bool
	// lasts delays the repair until the peering is idle, and polls of a silent peer have backed off.
	lasts bool
	// bindsRun says that the obstacle is a part of the run's request, so that the repair helps only new runs.
	bindsRun bool
}

// obstacleScope says whose runs an obstacle stops.
type obstacleScope int

const (
	ofPeer   obstacleScope = iota // those of all tenants
	ofTenant                      // all of one tenant's
	ofRoute                       // those of one route
	ofRun                         // one run
)

const (
	acceptPrice = "agentos offers use globex/" + routedAgentID
	findSeller  = "agentos offers list --agent " + routedAgentID
	checkPeer   = "agentos peers check globex"
	removeFirst = "agentos routes set rte_globex_" + routedAgentID + " --to initech=0"
)

// codeOf returns the verdict of a row. Further rows of a verdict have a slash and a name after it.
func codeOf(row string) string {
	code, _, _ := strings.Cut(row, "/")
	return code
}

func obstacles() map[string]obstacle {
	return map[string]obstacle{
		"not_paired": {
			cause:  func(s *verdictScene) { s.w.must(s.buyer.org.operator.RevokePeering(s.w.ctx(), s.peeringID)) },
			repair: (*verdictScene).pairAgain,
			meets:  "peering:globex", remedy: removeFirst, unlisted: true,
		},
		"unknown_node": {
			cause:  func(s *verdictScene) { s.edit(func(r *client.Route) { r.Targets[0].StackID = "stk_none" }) },
			repair: func(s *verdictScene) { s.edit(func(r *client.Route) { r.Targets[0].StackID = "" }) },
			meets:  "peering:globex/stk_none", remedy: removeFirst, scope: ofRoute,
		},
		"suspended": {
			cause:  func(s *verdictScene) { s.succeed(s.buyer.org.operator.SuspendPeering(s.w.ctx(), s.peeringID)) },
			repair: func(s *verdictScene) { s.succeed(s.buyer.org.operator.ResumePeering(s.w.ctx(), s.peeringID)) },
			meets:  "The peering is suspended", remedy: "agentos peerings resume globex", unlisted: true,
		},
		"incompatible": {
			cause:  func(s *verdictScene) { s.require("tool_hosting") },
			repair: func(s *verdictScene) { s.require() },
			meets:  "missing: tool_hosting", remedy: checkPeer, scope: ofRoute, unlisted: true, stopsFallback: true,
		},
		"no_grant": {
			cause:  (*verdictScene).withdrawOffer,
			repair: func(s *verdictScene) { s.offer(s.globex, s.buyer, routedFeeUSD) },
			meets:  "grant:" + routedTenantID, remedy: findSeller, scope: ofTenant, unlisted: true,
		},
		"agent_missing": {
			cause:  (*verdictScene).preferOwnAgent,
			repair: func(s *verdictScene) { s.define(s.buyer) },
			meets:  "agent:" + routedAgentID, remedy: "agentos agents put " + routedAgentID + " --file FILE", scope: ofRoute, unlisted: true,
		},
		"agent_missing/at the peer": {
			cause:  (*verdictScene).grantMissingAgent,
			repair: func(s *verdictScene) { s.define(s.other) },
			meets:  "agent:" + routedAgentID, remedy: findSeller, scope: ofRoute, unlisted: true, lasts: true,
		},
		"agent_missing/a broker without subcontracts": {
			cause:  (*verdictScene).buyFromEmptyBroker,
			repair: func(s *verdictScene) { s.define(s.other) }, // it executes its own agent, although the route stays
			meets:  "--subcontracts", remedy: findSeller, scope: ofRoute,
		},
		"ledger_stopped": {
			cause:  func(s *verdictScene) { s.holdLedger(true) },
			repair: func(s *verdictScene) { s.holdLedger(false) },
			meets:  "ledger with the seller has stopped", remedy: "agentos peerings statement globex",
		},
		"data_class": {
			cause:  func(s *verdictScene) { s.limitClass("public") },
			repair: func(s *verdictScene) { s.limitClass("internal") },
			meets:  "classification:internal", scope: ofRoute, unlisted: true,
		},
		"region": {
			cause:  func(s *verdictScene) { s.bindTo("eu") },
			repair: func(s *verdictScene) { s.bindTo("") },
			meets:  "region:eu", scope: ofRoute, unlisted: true, bindsRun: true,
		},
		"run_options": {
			cause:  func(s *verdictScene) { s.maxCostUSD = new(routedFeeUSD / 2) },
			repair: func(s *verdictScene) { s.maxCostUSD = nil },
			meets:  "run_limit", scope: ofRun, stopsFallback: true, bindsRun: true,
		},
		"unreachable": {
			cause:  func(s *verdictScene) { s.globex.org.uplink.Load().cut() },
			repair: func(s *verdictScene) { s.globex.org.connect() },
			meets:  "No peer accepted the run", remedy: checkPeer, lasts: true,
		},
		"rejected": {
			cause:  func(s *verdictScene) { s.succeed(s.globex.org.operator.SuspendPeering(s.w.ctx(), s.peeringID)) },
			repair: func(s *verdictScene) { s.succeed(s.globex.org.operator.ResumePeering(s.w.ctx(), s.peeringID)) },
			meets:  "may have suspended", remedy: checkPeer, lasts: true,
		},
		"not_ready": {
			cause:  func(s *verdictScene) { s.globex.org.running()[0].node.SetDrained(true) },
			repair: func(s *verdictScene) { s.globex.org.running()[0].node.SetDrained(false) },
			meets:  "did not end within its time limit", remedy: checkPeer,
		},
		"terms_not_accepted": {
			cause:  (*verdictScene).dropTerms,
			repair: (*verdictScene).accept,
			meets:  "terms_not_accepted", remedy: acceptPrice, scope: ofTenant,
		},
		"price_changed": {
			cause:  func(s *verdictScene) { s.offer(s.globex, s.buyer, 0.03) },
			repair: func(s *verdictScene) { s.offer(s.globex, s.buyer, routedFeeUSD) },
			meets:  "price_changed", remedy: acceptPrice, scope: ofTenant, lasts: true,
		},
		"schema_changed": {
			cause:  func(s *verdictScene) { s.setOutputSchema([]byte(`{"type":"object","required":["total"]}`)) },
			repair: func(s *verdictScene) { s.setOutputSchema(nil) },
			meets:  "schema_changed", remedy: acceptPrice, lasts: true,
		},
		"offer_withdrawn": {
			cause:  func(s *verdictScene) { s.setAgentStatus("inactive") },
			repair: func(s *verdictScene) { s.setAgentStatus("active") },
			meets:  "offer_withdrawn", remedy: findSeller, unlisted: true, lasts: true,
		},
		"budget_exhausted": {
			cause: func(s *verdictScene) {
				s.limitGrant(client.GrantQuotas{Budget: &client.GrantBudget{MaxCostUSD: 1.5 * routedFeeUSD, Window: "day"}})
				s.run(nil)
			},
			repair: func(s *verdictScene) {
				s.limitGrant(client.GrantQuotas{Budget: &client.GrantBudget{MaxCostUSD: 1, Window: "day"}})
			},
			meets: "quota_exceeded", remedy: findSeller, scope: ofTenant, lasts: true,
		},
		"grant_limit": {
			cause:  func(s *verdictScene) { s.limitGrant(client.GrantQuotas{MaxConcurrentRuns: new(int64(0))}) },
			repair: func(s *verdictScene) { s.limitGrant(client.GrantQuotas{MaxConcurrentRuns: new(int64(5))}) },
			meets:  "allows no concurrent runs", remedy: findSeller, scope: ofTenant,
		},
	}
}

// A new reason needs a row here, in the manual and in the API's description.
func TestVerdict_EveryReasonHasARow(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile("../../../" + path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}

	declared := regexp.MustCompile(`Verdict\w+ +VerdictCode = "(\w+)"`).FindAllStringSubmatch(read("agent/run/verdict.go"), -1)
	codes := make(map[string]bool)
	for row := range obstacles() {
		codes[codeOf(row)] = true
	}
	if got, want := len(codes), len(declared)-1; got != want {
		t.Errorf("got rows for %d codes, want %d: all but ok", got, want)
	}

	for _, found := range declared {
		code := found[1]
		if _, hasRow := obstacles()[code]; !hasRow && code != "ok" {
			t.Errorf("the verdict %s has no row", code)
		}

		for _, page := range []string{"docs/reference/routing.md", "docs/api/common.yaml"} {
			if !strings.Contains(read(page), "`"+code+"`") {
				t.Errorf("%s lacks the verdict %s", page, code)
			}
		}
	}
}

// Without it, a view could call a target healthy that refuses every run, or stay red after a repair.
//
// Requirements: P5.
func TestVerdict_AllViewsAgree(t *testing.T) {
	for row, o := range obstacles() {
		t.Run(row, func(t *testing.T) {
			inVerdictScene(t, func(s *verdictScene) {
				s.wantViews("at first", "ok", o)

				o.cause(s)
				<-time.After(verdictWithin)
				s.wantViews("with the obstacle", codeOf(row), o)

				if !o.stopsFallback {
					s.wantFallback()
				}
				if o.scope != ofPeer {
					s.wantNeighbourUnaffected()
				}
				for range 3 { // enough to be called failing
					if got := toJSON(s.runAlone().Error); !strings.Contains(got, o.meets) {
						t.Errorf("without a fallback: got the error %s, want one with %q", got, o.meets)
					}
				}

				if o.lasts {
					<-time.After(11 * time.Minute)
				}
				o.repair(s)
				s.blockedTargets() // a scrape
				<-time.After(verdictWithin)

				s.wantViews("after the repair", "ok", o)
				if got := s.run(nil); got.Status != "completed" || got.Placement.Organization != s.first {
					t.Errorf("after the repair: got %s, want a run that %s has completed", toJSON(got), s.first)
				}
			})
		})
	}
}

// A fallback gets no runs, so only its verdict can tell that it would be of no use in an outage.
//
// Requirements: P5.
func TestVerdict_IdleFallback(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		s.edit(nil, 0, 1)
		s.dropTerms()

		s.wantViews("before any run", "terms_not_accepted", obstacles()["terms_not_accepted"])
	})
}

// The verdict also knows the obstacles that lie outside of the route's own agent and offer.
//
// Requirements: P5.
func TestVerdict_IndirectObstacles(t *testing.T) {
	for code, cause := range map[string]func(*verdictScene){
		"run_options": func(s *verdictScene) { // the tenant's own agent allows less than the price
			limited := client.Agent{ModelRef: "builtin/echo-1", RunDefaults: []byte(toJSON(map[string]float64{"max_cost_usd": routedFeeUSD / 2}))}
			s.succeed(s.buyer.PutAgent(s.w.ctx(), routedAgentID, limited))
		},
		"budget_exhausted": func(s *verdictScene) { // the budget has room only for a cheaper agent
			s.succeed(s.globex.PutAgent(s.w.ctx(), "agt_cheap", client.Agent{ModelRef: "builtin/echo-1"}))
			s.succeed(s.globex.org.operator.AddOffer(s.w.ctx(), client.NewOffer{
				TenantID: s.globex.tenantID, AgentID: "agt_cheap", Organization: "acme", PartnerTenantID: s.buyer.tenantID,
				Terms: &client.Terms{PerRunUSD: routedFeeUSD / 10},
			}))
			obstacles()["budget_exhausted"].cause(s)
		},
		"terms_not_accepted": func(s *verdictScene) { // a route for every agent can accept no price
			s.edit(func(r *client.Route) {
				r.Match.AgentID = ""
				r.Targets = []client.RouteTarget{{Organization: "globex"}}
			})
		},
	} {
		t.Run(code, func(t *testing.T) {
			inVerdictScene(t, func(s *verdictScene) {
				cause(s)
				<-time.After(verdictWithin)

				if got := s.target(s.buyer, s.routeID).Verdict; got.Code != code {
					t.Errorf("got the verdict %s, want %s", toJSON(got), code)
				}
				if got := s.run(nil); got.Status == "completed" && got.Placement.Organization == "globex" {
					t.Errorf("got %s, want a run that globex doesn't complete", toJSON(got))
				}
			})
		})
	}
}

// The runs that an outage has failed stay in the figures, but don't keep the peer red.
func TestVerdict_OutageLeavesNoMark(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		s.edit(func(r *client.Route) { r.Targets = r.Targets[:1] })

		s.globex.org.uplink.Load().cut()
		for range 3 {
			s.run(nil)
		}

		<-time.After(5 * time.Minute)
		s.globex.org.connect()
		<-time.After(verdictWithin)

		s.wantViews("after the outage", "ok", obstacle{})
		if got := s.target(s.buyer, s.routeID); got.Failed != 3 || !got.Healthy() {
			t.Errorf("got %s, want a healthy target with three failed runs", toJSON(got))
		}
	})
}

// A plan shows what a route would bring back.
func TestVerdict_PlanLowersPrice(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		old := s.route()
		s.offer(s.globex, s.buyer, 0.03)
		s.accept()
		<-time.After(verdictWithin)

		s.wantViews("with the accepted price", "ok", obstacle{})
		if got := s.planNotices(old); !strings.Contains(got, "(price_changed)") {
			t.Errorf("got the notices %q for the former price, want price_changed", got)
		}
	})
}

// Another tenant of the cluster is judged like a peer, although it sends no report.
func TestVerdict_SellerInCluster(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		seller := s.addParty(s.buyer.org, "tnt_department")
		s.define(seller)
		s.buy(s.buyer, seller, client.OfferUse{})
		s.edit(func(r *client.Route) { r.Targets = []client.RouteTarget{r.Targets[2], r.Targets[1]} })

		for _, step := range []struct {
			feeUSD         float64
			code, executor string
		}{{routedFeeUSD, "ok", "acme"}, {0.03, "price_changed", "initech"}, {routedFeeUSD, "ok", "acme"}} {
			s.offer(seller, s.buyer, step.feeUSD)

			code, executor := s.target(s.buyer, s.routeID).Verdict.Code, s.run(nil).Placement.Organization
			if code != step.code || executor != step.executor {
				t.Errorf("at %v USD: got %s and a run at %s, want %s and %s", step.feeUSD, code, executor, step.code, step.executor)
			}
		}
	})
}

func (s *verdictScene) succeed(_ any, err error) { s.w.must(err) }

func (s *verdictScene) accept() {
	s.succeed(s.buyer.UseOffer(s.w.ctx(), "globex", routedAgentID, client.OfferUse{}))
}

func (s *verdictScene) pairAgain() {
	s.w.must(s.globex.org.operator.RevokePeering(s.w.ctx(), "acme"))

	invitation, err := s.globex.org.operator.InvitePeer(s.w.ctx(), "prg_again", time.Hour)
	s.w.must(err)
	s.succeed(s.buyer.org.operator.AcceptPeer(s.w.ctx(), invitation.Token, ""))

	s.offer(s.globex, s.buyer, routedFeeUSD)
}

func (s *verdictScene) require(capabilities ...string) {
	s.edit(func(r *client.Route) { r.Match.RequiredCapabilities = capabilities })
}

func (s *verdictScene) withdrawOffer() {
	for offer, err := range s.globex.org.operator.Offers().All(s.w.ctx()) {
		s.w.must(err)
		if offer.PartnerTenantID == s.buyer.tenantID {
			s.w.must(s.globex.org.operator.RemoveOffer(s.w.ctx(), offer.ID))
		}
	}
}

// replaceGrant withdraws globex's offer and its grant, and adds another tenant there. That tenant gets the
// grant if keep is set.
func (s *verdictScene) replaceGrant(keep bool) {
	s.other = s.addParty(s.globex.org, "tnt_other")
	peering, err := s.globex.org.operator.GetPeering(s.w.ctx(), "acme")
	s.w.must(err)
	s.withdrawOffer()

	i := slices.IndexFunc(peering.Exports, func(g client.Grant) bool { return g.TenantID == s.buyer.tenantID })
	peering.Exports[i].LocalTenantID = s.other.tenantID
	if !keep {
		peering.Exports = slices.Delete(peering.Exports, i, i+1)
	}
	s.succeed(s.globex.org.operator.PutExports(s.w.ctx(), peering.ID, peering.Exports))
}

// grantMissingAgent leaves the buyer with a grant that names an agent which doesn't exist.
func (s *verdictScene) grantMissingAgent() {
	s.replaceGrant(true)
	s.dropTerms()
}

// buyFromEmptyBroker lets the buyer accept an offer without subcontracts, whose agent only stands for a supplier's.
func (s *verdictScene) buyFromEmptyBroker() {
	s.replaceGrant(false)
	s.succeed(s.other.PutAgent(s.w.ctx(), routedAgentID, client.Agent{Description: "Resold."}))
	s.succeed(s.other.PutRoute(s.w.ctx(), "rte_supplier", client.Route{
		Match: client.RouteMatch{AgentID: routedAgentID}, Targets: []client.RouteTarget{{Organization: "initech"}},
	}))

	var answer client.Answer
	s.succeed(s.globex.org.operator.With(client.Call{Answer: &answer}).AddOffer(s.w.ctx(), client.NewOffer{
		TenantID: s.other.tenantID, AgentID: routedAgentID, Organization: "acme", PartnerTenantID: s.buyer.tenantID,
		Terms: &client.Terms{PerRunUSD: routedFeeUSD, Repeatable: true},
	}))
	if got := strings.Join(answer.Warnings(), "\n"); !strings.Contains(got, "put the offer with --subcontracts") {
		s.w.t.Errorf("the seller got the warnings %q, want one that names --subcontracts", got)
	}
	s.accept()
}

func (s *verdictScene) preferOwnAgent() {
	s.first = "acme"
	s.edit(func(r *client.Route) { r.Targets[0] = client.RouteTarget{Local: true} })
}

// holdLedger writes or deletes the record that a stopped ledger leaves.
func (s *verdictScene) holdLedger(hold bool) {
	name := map[bool]string{true: "test.hold", false: "test.release"}[hold]
	store := s.buyer.org.store

	command := storage.Define(store.commands, name, func(tx storage.Tx, key string) (bool, error) {
		tx.Delete(key)
		if hold {
			tx.Set(key, []byte(`{"ledger_id":"ldg_stopped","reason":"ledger_stopped"}`))
		}
		return true, nil
	})

	_, _, err := command.Do(s.w.ctx(), store.Store, "", "ledger/holds/"+s.peeringID+"/origin")
	s.w.must(err)
}

func (s *verdictScene) limitClass(limit string) {
	s.policy = &client.PolicyContext{DataClassification: "internal"}
	s.edit(func(r *client.Route) {
		r.Match.DataClassification = "internal"
		r.Targets[0].MaxDataClassification = limit
	})
}

func (s *verdictScene) bindTo(region string) {
	s.policy = &client.PolicyContext{Region: region}
	s.edit(func(r *client.Route) { r.Match.Region = region })
}

// dropTerms adds globex to the route anew, without accepting its offer.
func (s *verdictScene) dropTerms() {
	unaccepted := client.RouteTarget{Organization: "globex", Weight: s.route().Targets[0].Weight}

	s.edit(func(r *client.Route) { r.Targets = r.Targets[1:] })
	s.edit(func(r *client.Route) { r.Targets = slices.Insert(r.Targets, 0, unaccepted) })
}

func (s *verdictScene) setAgentStatus(status string) {
	sold, err := s.globex.GetAgent(s.w.ctx(), routedAgentID)
	s.w.must(err)

	sold.Status = status
	s.succeed(s.globex.PutAgent(s.w.ctx(), routedAgentID, *sold))
}

func (s *verdictScene) setOutputSchema(schema []byte) {
	sold, err := s.globex.GetAgent(s.w.ctx(), routedAgentID)
	s.w.must(err)

	sold.OutputSchema = schema
	s.succeed(s.globex.PutAgent(s.w.ctx(), routedAgentID, *sold))
}

func (s *verdictScene) limitGrant(quotas client.GrantQuotas) {
	peering, err := s.globex.org.operator.GetPeering(s.w.ctx(), "acme")
	s.w.must(err)

	i := slices.IndexFunc(peering.Exports, func(g client.Grant) bool { return g.TenantID == s.buyer.tenantID })
	peering.Exports[i].Quotas = &quotas
	s.succeed(s.globex.org.operator.PutExports(s.w.ctx(), peering.ID, peering.Exports))
}

//go:build simulation

package lifecycle_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// createPatient creates one of the buyer's runs that may wait for an hour.
func (s *verdictScene) createPatient() string {
	create := order("hello")
	create.Options.TimeoutMS = time.Hour.Milliseconds()
	create.PolicyContext = s.policy
	return s.create(s.buyer, create)
}

func (s *verdictScene) get(runID string) *client.Run {
	r, err := s.buyer.GetRun(s.w.ctx(), runID)
	s.w.must(err)
	return r
}

func (s *verdictScene) disconnect(names ...string) {
	for _, name := range names {
		s.parties[name].org.uplink.Load().cut()
	}
	<-time.After(2 * verdictWithin)
}

// wantCompleted checks that an organisation completes a run soon. The time is virtual.
func (s *verdictScene) wantCompleted(runID, organization string) {
	<-time.After(verdictWithin)
	if got := s.get(runID); got.Status != "completed" || got.Placement.Organization != organization {
		s.w.t.Errorf("got %s, want a run that %s has completed", toJSON(got), organization)
	}
}

// Without it, a run could wait for its other target although its page has asked for a repair, or its input
// could go to a target that is known to refuse it.
//
// Requirements: P5.
func TestVerdict_WaitingRunFollows(t *testing.T) {
	rows := obstacles()
	rows["price_changed/accepted"] = obstacle{cause: rows["price_changed"].cause, repair: (*verdictScene).accept}
	delete(rows, "run_options") // such a run fails at once

	for row, o := range rows {
		t.Run(row, func(t *testing.T) {
			inVerdictScene(t, func(s *verdictScene) {
				runID := s.waitBehind(o)
				received := s.received()

				<-time.After(2 * verdictWithin)
				if got := s.get(runID); got.StartedAt != nil || got.Final() {
					t.Fatalf("with the obstacle: got %s, want a run that waits", toJSON(got))
				}
				if got := s.received(); !slices.Equal(got, received) {
					t.Errorf("globex has received %q, want still %q", got, received)
				}

				o.repair(s)
				if o.bindsRun {
					<-time.After(verdictWithin)
					s.first = "initech"
					s.parties["initech"].org.connect()
				}
				s.wantCompleted(runID, s.first)
			})
		})
	}
}

// waitBehind returns a run whose first target has an obstacle, and whose fallback is down.
func (s *verdictScene) waitBehind(o obstacle) (runID string) {
	if o.stopsFallback { // a new run would be refused
		s.disconnect("globex", "initech")
		runID = s.createPatient()
		o.cause(s)

		<-time.After(verdictWithin)
		s.globex.org.connect()
		return runID
	}

	o.cause(s)
	s.disconnect("initech")
	runID = s.createPatient()

	<-time.After(time.Second)
	drained := s.target(s.buyer, s.routeID).Verdict.Code == "not_ready" // it keeps the run until it has a worker
	for _, target := range s.get(runID).Placement.Passed() {
		if target.Sent && !drained {
			s.w.t.Errorf("got %s, want no target that was sent the input", target)
		}
	}
	return runID
}

// A fallback that has refused a run before its verdict said so gets the run once its price is accepted.
//
// Requirements: P5.
func TestVerdict_RefusalIsForgotten(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		s.disconnect("initech")
		s.offer(s.globex, s.buyer, 0.03)
		runID := s.createPatient()

		<-time.After(time.Minute)
		wantList(t, "passed over", passedBy(s.get(runID)), "globex price_changed sent")

		s.accept()
		s.wantCompleted(runID, "globex")
		if got := s.get(runID).Usage.CostUSD; got != 0.03 {
			t.Errorf("got the cost %v, want the accepted price of 0.03", got)
		}
	})
}

// The page of a run that a target has refused says so, and shows no charge until a peer has the run.
func TestVerdict_RefusedRunsPage(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		s.disconnect("initech")
		s.offer(s.globex, s.buyer, 0.03)
		runID := s.createPatient()
		<-time.After(verdictWithin)

		if page := s.page("/runs/" + runID); !strings.Contains(page, "Refused by globex") || strings.Contains(page, "charged by") {
			t.Errorf("got the waiting run's page\n%s\nwant the refusal, and no charge", page)
		}

		s.parties["initech"].org.connect()
		s.wantCompleted(runID, "initech")

		page := s.page("/runs/" + runID)
		for text, want := range map[string]bool{
			"Refused by globex": true, "Forwarded to initech": true, "charged by initech": true,
			"Forwarded to globex": false, "at globex": false,
		} {
			if got := strings.Contains(page, text); got != want {
				t.Errorf("got %t for %q in\n%s\nwant %t", got, text, page, want)
			}
		}
	})
}

// A run whose only target refuses it fails as if it had been sent, but never because of an old report.
//
// Requirements: P5.
func TestVerdict_OnlyTargetRefuses(t *testing.T) {
	for row, code := range map[string]string{
		"price_changed": "conflict", "offer_withdrawn": "conflict", "budget_exhausted": "quota_exceeded",
		"agent_missing/at the peer": "unsupported_capability", "agent_missing/a broker without subcontracts": "conflict",
	} {
		t.Run(row, func(t *testing.T) {
			inVerdictScene(t, func(s *verdictScene) {
				o := obstacles()[row]
				o.cause(s)
				s.edit(func(r *client.Route) { r.Targets = r.Targets[:1] })
				<-time.After(verdictWithin)

				received := s.received()
				if got := s.run(nil); got.Error == nil || string(got.Error.Code) != code || got.Usage.CostUSD != 0 {
					t.Errorf("got %s, want a free run that fails with %s", toJSON(got), code)
				}
				if got := s.received(); !slices.Equal(got, received) {
					t.Errorf("globex has received %q, want still %q", got, received)
				}

				o.repair(s)
				if got := s.run(nil); got.Status != "completed" {
					t.Errorf("at once after the repair: got %s, want a completed run", toJSON(got))
				}
			})
		})
	}
}

// The seller gets no runs while its price isn't accepted, so the buyer's report has to tell it.
func TestVerdict_SellerSeesUnacceptedPrice(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		verdicts := func() (codes []string) {
			<-time.After(verdictWithin)
			for offer, err := range s.globex.org.operator.OffersWithHealth("acme").All(s.w.ctx()) {
				s.w.must(err)
				if offer.Verdict.Blocks() {
					codes = append(codes, offer.PartnerTenantID+" "+offer.Verdict.Code)
				}
			}
			return codes
		}

		s.offer(s.globex, s.buyer, 0.03)
		wantList(t, "after the rise", verdicts(), routedTenantID+" price_changed")
		s.accept()
		wantList(t, "after the acceptance", verdicts())

		s.setOutputSchema([]byte(`{"type":"object","required":["total"]}`))
		if got := verdicts(); !slices.Contains(got, routedTenantID+" schema_changed") {
			t.Errorf("after a new schema: got the verdicts %q, want schema_changed", got)
		}
	})
}

// A route to an agent that a peer lacks is blocked, and the peer isn't.
//
// Requirements: P5.
func TestVerdict_OneRouteIsBlocked(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		s.grantMissingAgent()
		<-time.After(verdictWithin)

		for path, want := range map[string]string{
			"/partners/globex": "These routes can’t send runs to globex: " + s.routeID + ".",
			"/peers":           "✕ " + s.routeID + " is blocked",
			"/":                "for " + s.routeID,
		} {
			if got := s.page(path); !strings.Contains(got, want) || strings.Contains(got, "No runs can be sent") {
				t.Errorf("%s: got\n%s\nwant %q, and no verdict on the whole peer", path, got, want)
			}
		}
	})
}

// Without it, deleting a route would send a held run to a target that had been removed from that route.
//
// Requirements: P5.
func TestVerdict_DeletedRouteLiftsNoBar(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		s.disconnect("globex", "initech")
		runID := s.createPatient()
		received := s.received()

		s.edit(func(r *client.Route) { r.Targets = r.Targets[1:] })
		<-time.After(time.Minute)
		s.w.must(s.buyer.DeleteRoute(s.w.ctx(), s.routeID))
		s.globex.org.connect()

		<-time.After(2 * time.Minute)
		if got := s.received(); !slices.Equal(got, received) {
			t.Errorf("globex has received %q, want still %q", got, received)
		}

		s.parties["initech"].org.connect()
		<-time.After(2 * time.Minute) // without a route, a silent peer is polled less often
		s.wantCompleted(runID, "initech")
	})
}

// A held call has its tool's former schema, so it can't follow a route that accepts another one.
//
// Requirements: P11.
func TestVerdict_HeldCallKeepsSchema(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		s.succeed(s.buyer.UseOffer(s.w.ctx(), "globex", routedAgentID, client.OfferUse{AsTool: "tool.sold"}))
		s.succeed(s.buyer.PutTool(s.w.ctx(), "tool.sold", client.Tool{ // as store version 22 has it
			Kind: "agent", Config: []byte(`{"agent_id":"` + routedAgentID + `","organization":"globex"}`),
		}))
		s.succeed(s.buyer.PutAgent(s.w.ctx(), "agt_claims", client.Agent{ModelRef: "builtin/echo-1", ToolIDs: []string{"tool.sold"}}))

		full := obstacles()["grant_limit"]
		full.cause(s)
		<-time.After(verdictWithin)
		received := s.received()

		create := order(`/call tool.sold {"text":"hello"}`)
		create.Options.TimeoutMS = time.Minute.Milliseconds()
		created, err := s.buyer.CreateRun(s.w.ctx(), "agt_claims", create)
		s.w.must(err)
		<-time.After(2500 * time.Millisecond)

		s.setOutputSchema([]byte(`{"type":"object","required":["total"]}`))
		s.accept()
		full.repair(s)

		if _, got := s.result(s.buyer, created.ID); !strings.Contains(toJSON(got.Output), "schema_changed") {
			t.Errorf("got %s, want an answer that names schema_changed", toJSON(got))
		}
		if got := s.received(); !slices.Equal(got, received) {
			t.Errorf("globex has received %q, want still %q", got, received)
		}
	})
}

// A broker's empty agent refuses every run until the buyer has accepted the subcontracts too.
//
// Requirements: P5.
func TestVerdict_SubcontractsNeedConsent(t *testing.T) {
	inVerdictScene(t, func(s *verdictScene) {
		wantVerdict := func(code string) {
			<-time.After(verdictWithin)
			if got := s.target(s.buyer, s.routeID).Verdict; got.Code != code {
				t.Errorf("got the verdict %s, want %s", toJSON(got), code)
			}
		}

		s.buyFromEmptyBroker()
		s.offer(s.other, s.buyer, routedFeeUSD)
		wantVerdict("terms_not_accepted")
		s.wantFallback()

		s.accept()
		wantVerdict("ok")
	})
}

package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

const (
	inEuros  = "amount_eur"
	inCents  = "total_cents"
	perVisit = `"terms":{"per_run_usd":0.25}`
	// bookVisit is the effect of a sold run, and askBuyer makes the run wait.
	bookVisit = "/call tool.echo {\"book\":\"visit\"}\n"
	askBuyer  = "/call tool.ask {\"question\":\"When?\"}\n"
)

// estimator returns the members of an agent whose answer has one required field.
func estimator(field string) string {
	return `"tool_ids":["tool.echo","tool.ask"],` + requiring(field, "")
}

func requiring(field, moreProperties string) string {
	return fmt.Sprintf(`"output_schema":{"type":"object","required":[%q],"properties":{%[1]q:{"type":"number"}%s}}`,
		field, moreProperties)
}

func answerIn(field string) string { return fmt.Sprintf(`/say {%q:1}`, field) }

// schemaTrade is a chain in which acme buys from globex, and globex from initech.
type schemaTrade struct {
	buyer, seller, supplier trader
	shop                    *shop // the seller
}

// Without it, a seller's new schema could let each bought run act, and then fail.
//
// Requirements: P11.
func TestSoldSchema(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	acme, globex, initech := network.NewOrg("acme", 1), network.NewOrg("globex", 1), network.NewOrg("initech", 1)
	pair(t, acme.Node(0), globex.Node(0))
	pair(t, globex.Node(0), initech.Node(0))

	s := &schemaTrade{
		buyer: traderAt(t, acme, "acme", tenant), seller: traderAt(t, globex, "globex", tenant),
		supplier: traderAt(t, initech, "initech", tenant),
	}
	s.shop = &shop{trader: s.seller, node: globex.Node(0), last: new(client.Answer)}
	s.shop.Client = s.shop.With(client.Call{TenantID: tenant, Answer: s.shop.last})

	t.Run("refused", s.refusesChangedSchema)
	t.Run("input", s.explainsChangedInput)
	t.Run("harmless", s.admitsHarmlessChanges)
	t.Run("fallback", s.usesFallback)
	t.Run("stored route", s.bindsOnlyToolOfStoredRoute)
	t.Run("open run", s.keepsDefinition)
	t.Run("customer", s.awaitsCustomer)
	t.Run("broker", s.protectsResale)
	t.Run("edits", s.survivesEdits)
}

// soldRuns returns how many runs of an agent have reached a seller.
func (tr trader) soldRuns(t *testing.T, agentID string) int {
	t.Helper()
	return len(result(tr.Runs(client.RunFilter{AgentID: agentID}).Page(t.Context(), "", 500))(t).Items)
}

func wantSchemaRefusal(t *testing.T, r *client.Run) {
	t.Helper()
	if r.Error == nil || r.Error.Code != "conflict" || !strings.Contains(r.Error.Message, "schema_changed") {
		t.Errorf("got a run that is %s with the error %+v, want a conflict that names schema_changed", r.Status, r.Error)
	}
}

func callWith(toolID, text string) string {
	arguments, _ := json.Marshal(map[string]string{"text": text})
	return "/call " + toolID + " " + string(arguments)
}

func (s *schemaTrade) refusesChangedSchema(t *testing.T) {
	const agentID = "agt_renamed"
	s.seller.put(t, agentID, estimator(inEuros))
	s.seller.sell(t, s.buyer, agentID, perVisit, client.OfferUse{AsTool: "tool.renamed"})
	s.buyer.put(t, "agt_claims", `"tool_ids":["tool.renamed"]`)

	result(0, s.shop.send(t, "POST", "/v1/agents/"+agentID+":plan", `{"agent":{%s}}`, estimator(inCents)))(t)
	s.shop.wantWarning(t, "to acme/"+tenant+": if the buyer has accepted the previous schema", true)
	s.seller.put(t, agentID, estimator(inCents))

	script := bookVisit + answerIn(inCents)
	wantSchemaRefusal(t, s.buyer.run(t, agentID, input(script)))
	s.buyer.wantAnswer(t, "agt_claims", callWith("tool.renamed", script), "schema_changed", true)
	if got := s.seller.soldRuns(t, agentID); got != 0 {
		t.Errorf("got %d runs at the seller, want none", got)
	}

	verdict := result(s.buyer.GetCatalogEntry(t.Context(), "globex", agentID))(t).Verdict
	if verdict.Code != "schema_changed" || verdict.Remedy != "agentos offers use globex/"+agentID {
		t.Errorf("got the verdict %+v, want schema_changed with its remedy", verdict)
	}

	result(s.buyer.UseOffer(t.Context(), "globex", agentID, client.OfferUse{}))(t)
	s.buyer.wantAnswer(t, agentID, script, inCents, true)
	s.buyer.wantAnswer(t, "agt_claims", callWith("tool.renamed", script), inCents, true)
}

func (s *schemaTrade) explainsChangedInput(t *testing.T) {
	const agentID = "agt_form"
	s.seller.put(t, agentID, `"input_schema":{"type":"object","required":["text"]}`)
	s.seller.sell(t, s.buyer, agentID, perVisit, client.OfferUse{})

	s.shop.put(t, agentID, `"input_schema":{"type":"object","required":["text","policy"]}`)
	s.shop.wantWarning(t, "ask the buyer to accept the offer again", true)

	refused := s.buyer.run(t, agentID, input("Hail has dented the roof."))
	const advice = "'policy'. If the seller has changed the schema since its offer was accepted, the offer must be accepted again."
	if refused.Error == nil || !strings.Contains(refused.Error.Message, advice) {
		t.Errorf("got the error %+v, want the advice to accept the offer again", refused.Error)
	}
}

func (s *schemaTrade) admitsHarmlessChanges(t *testing.T) {
	const agentID = "agt_extended"
	s.seller.put(t, agentID, requiring(inEuros, ""))
	s.seller.sell(t, s.buyer, agentID, perVisit, client.OfferUse{})

	s.shop.put(t, agentID, `"description":"New.",`+requiring(inEuros, `,"note":{"type":"string"}`))
	s.shop.wantWarning(t, "previous schema", false)
	if got := result(s.buyer.GetCatalogEntry(t.Context(), "globex", agentID))(t).Verdict; got.Blocks() {
		t.Errorf("got the verdict %+v, want ok", got)
	}
	s.buyer.wantAnswer(t, agentID, `/say {"amount_eur":1,"note":"soon"}`, "soon", true)

	result(0, s.seller.offer(t, s.buyer, agentID, `"fixed_schema":false`))(t)
	s.seller.put(t, agentID, estimator(inCents))
	if got := result(s.buyer.GetCatalogEntry(t.Context(), "globex", agentID))(t).Verdict; got.Blocks() {
		t.Errorf("without a fixed schema: got the verdict %+v, want ok", got)
	}
	s.buyer.wantAnswer(t, agentID, answerIn(inCents), inCents, true)
}

func (s *schemaTrade) usesFallback(t *testing.T) {
	const agentID = "agt_spare"
	s.seller.put(t, agentID, estimator(inEuros))
	s.buyer.put(t, agentID, estimator(inEuros))
	s.seller.sell(t, s.buyer, agentID, perVisit, client.OfferUse{Also: true})

	// A client that doesn't know the field must not remove it.
	route := result(s.buyer.GetRoute(t.Context(), "rte_globex_"+agentID))(t)
	route.Targets[0].Weight = new(0)
	route.Targets[1].BindsSchema = false
	result(s.buyer.PutRoute(t.Context(), route.ID, *route))(t)

	s.seller.put(t, agentID, estimator(inCents))
	s.buyer.wantAnswer(t, agentID, bookVisit+answerIn(inEuros), inEuros, true)
	if got := s.seller.soldRuns(t, agentID); got != 0 {
		t.Errorf("got %d runs at the seller, want none", got)
	}
}

func (s *schemaTrade) bindsOnlyToolOfStoredRoute(t *testing.T) {
	const agentID = "agt_stored"
	s.seller.put(t, agentID, estimator(inEuros))
	s.seller.sell(t, s.buyer, agentID, perVisit, client.OfferUse{AsTool: "tool.stored"})

	// The route and the tool as store version 22 has them.
	route := result(s.buyer.GetRoute(t.Context(), "rte_globex_"+agentID))(t)
	route.Targets[0].BindsSchema = false
	result(0, s.buyer.DeleteRoute(t.Context(), route.ID))(t)
	result(s.buyer.PutRoute(t.Context(), route.ID, *route))(t)
	s.buyer.put(t, "tool.stored",
		`"kind":"agent","config":{"agent_id":"agt_stored","organization":"globex",`+requiring(inEuros, "")+`}`)
	s.buyer.put(t, "agt_claims", `"tool_ids":["tool.stored"]`)

	s.seller.put(t, agentID, estimator(inCents))
	s.buyer.wantAnswer(t, "agt_claims", callWith("tool.stored", answerIn(inCents)), "schema_changed", true)
	s.buyer.wantAnswer(t, agentID, answerIn(inCents), inCents, true)
}

// awaitQuestion returns once a run, or one below it, has asked a question, or the run has ended.
func (tr trader) awaitQuestion(t *testing.T, runID string) {
	t.Helper()
	awaitRun(t, tr.Client, runID, func(r *client.Run) bool {
		calls := result(tr.Calls(client.CallFilter{RunID: runID, Needs: "answer"}).Page(t.Context(), "", 1))(t)
		return ended(r) || len(calls.Items) > 0
	})
}

// settle answers the questions of a run and of the runs below it until it ends.
func (tr trader) settle(t *testing.T, runID string) *client.Run {
	t.Helper()
	return awaitRun(t, tr.Client, runID, func(r *client.Run) bool {
		calls := result(tr.Calls(client.CallFilter{RunID: runID, Needs: "answer"}).Page(t.Context(), "", 10))(t)
		for _, c := range calls.Items {
			result(tr.ResolveCall(t.Context(), c.RunID, c.ID, client.Resolve{Output: json.RawMessage(`"Monday"`)}))(t)
		}
		return ended(r)
	})
}

func (s *schemaTrade) keepsDefinition(t *testing.T) {
	const agentID = "agt_open"
	const onlyAsks = `"tool_ids":["tool.ask"],`

	for name, c := range map[string]struct {
		edits []string
		// revisions is how many of the edits reach the run.
		revisions int64
		books     int
	}{
		"new schema":                {[]string{estimator(inCents)}, 0, 1},
		"correction":                {[]string{`"instructions":"No.",` + estimator(inEuros)}, 1, 1},
		"correction and new schema": {[]string{`"instructions":"No.",` + estimator(inEuros), estimator(inCents)}, 1, 1},
		"new schema, fewer tools":   {[]string{onlyAsks + requiring(inCents, "")}, 0, 0},
	} {
		s.seller.put(t, agentID, estimator(inEuros))
		s.seller.sell(t, s.buyer, agentID, perVisit+`,"journal":"full"`, client.OfferUse{})
		result(s.buyer.UseOffer(t.Context(), "globex", agentID, client.OfferUse{}))(t) // a use with settings accepts no change
		began := result(s.seller.GetAgent(t.Context(), agentID))(t).Revision

		runID := (&market{buyer: s.buyer.Client}).order(t, agentID, input(askBuyer+bookVisit+answerIn(inEuros)))
		s.buyer.awaitQuestion(t, runID)
		for _, edit := range c.edits {
			s.seller.put(t, agentID, edit)
		}

		if got := s.buyer.settle(t, runID); got.Status != "completed" {
			t.Errorf("%s: got the error %+v, want a completed run", name, got.Error)
		}
		if got := result(s.seller.GetRun(t.Context(), runID))(t).AgentRevision; got != began+c.revisions {
			t.Errorf("%s: got the revision %d, want %d", name, got, began+c.revisions)
		}
		if got := s.seller.bookings(t, runID); got != c.books {
			t.Errorf("%s: got %d bookings, want %d", name, got, c.books)
		}
	}
}

// bookings returns how many visits an ended run has booked.
func (tr trader) bookings(t *testing.T, runID string) (count int) {
	t.Helper()
	for frame, err := range tr.Follow(t.Context(), runID, 0) {
		result(0, err)(t)
		e := frame.Event
		if e != nil && e.Type == "agentos.tool.call.completed" && strings.Contains(string(e.Payload), `"book":"visit"`) {
			count++
		}
	}
	return count
}

func (s *schemaTrade) awaitsCustomer(t *testing.T) {
	const agentID = "agt_retail"
	s.seller.put(t, agentID, estimator(inEuros))
	customer := s.shop.addCustomer(t, "tnt_c1", agentID)

	s.seller.put(t, agentID, estimator(inCents))
	s.shop.offerAgain(t, customer, agentID, false)
	s.shop.wantWarning(t, "The customer's runs are refused until it accepts", true)
	wantSchemaRefusal(t, customer.run(t, agentID, input(answerIn(inCents))))

	result(customer.UseOffer(t.Context(), "globex", agentID, client.OfferUse{}))(t)
	customer.wantAnswer(t, agentID, answerIn(inCents), inCents, true)
}

func (s *schemaTrade) protectsResale(t *testing.T) {
	const agentID = "agt_resold"
	s.supplier.put(t, agentID, estimator(inEuros))
	s.seller.put(t, agentID, requiring(inEuros, ""))
	s.seller.passOn(t, s.supplier, agentID, perVisit)
	s.seller.sell(t, s.buyer, agentID, subcontracts, client.OfferUse{})

	s.supplier.put(t, agentID, estimator(inCents))
	script := bookVisit + answerIn(inCents)
	if got := s.buyer.run(t, agentID, input(script)); got.Error == nil || strings.Contains(got.Error.Message, "initech") {
		t.Errorf("got the error %+v, want one that doesn't name the supplier", got.Error)
	}
	if _, err := s.seller.UseOffer(t.Context(), "initech", agentID, client.OfferUse{}); err == nil {
		t.Error("the broker has accepted a schema that contradicts its own offer")
	}

	s.seller.put(t, agentID, requiring(inCents, ""))
	result(s.seller.UseOffer(t.Context(), "initech", agentID, client.OfferUse{}))(t)
	wantSchemaRefusal(t, s.buyer.run(t, agentID, input(script)))
	if got := s.supplier.soldRuns(t, agentID); got != 0 {
		t.Errorf("got %d runs at the supplier, want none", got)
	}

	result(s.buyer.UseOffer(t.Context(), "globex", agentID, client.OfferUse{}))(t)
	s.buyer.wantAnswer(t, agentID, script, inCents, true)

	// A tool's call has the accepted schema as its own.
	s.seller.put(t, agentID, requiring(inCents, `,"note":{"type":"string"}`))
	call := input(script)
	call.OutputSchema = []byte(strings.TrimPrefix(requiring(inCents, ""), `"output_schema":`))
	if got := s.buyer.run(t, agentID, call); got.Status != "completed" {
		t.Errorf("after a new optional field: got the error %+v, want a completed run", got.Error)
	}
}

// survivesEdits edits a sold agent while its runs start, wait and resume. Each run answers in the schema
// that its buyer has accepted, and the schemas exclude each other.
func (s *schemaTrade) survivesEdits(t *testing.T) {
	const agentID = "agt_edited"
	random := seed.Rand(t)
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }

	offered, accepted := inEuros, inEuros
	s.seller.put(t, agentID, estimator(offered))
	s.seller.sell(t, s.buyer, agentID, perVisit, client.OfferUse{AsTool: "tool.edited"})
	s.buyer.put(t, "agt_claims", `"tool_ids":["tool.edited"]`)

	var open []string
	start := func(script string, byTool bool) {
		called := agentID
		if byTool {
			called = "agt_claims"
			script = callWith("tool.edited", script)
		}
		open = append(open, (&market{buyer: s.buyer.Client}).order(t, called, input(script)))
	}

	for round := range form.Pick(24, 300) {
		if random.IntN(3) == 0 {
			offered = pick(inEuros, inCents)
		}
		edit := fmt.Sprintf(`{"agent":{"instructions":"Round %d.","tool_ids":["tool.ask"%s],%s%s}}`, round,
			pick(`,"tool.echo"`, `,"tool.echo"`, `,"tool.echo","tool.wait"`, ""), requiring(offered, ""),
			pick("", "", "", `,"input_schema":{"type":"object","required":["claim"]}`))
		price := pick(perVisit, perVisit, perVisit, `"terms":{"per_run_usd":0.5}`)

		var editing sync.WaitGroup
		editing.Go(func() {
			for _, err := range []error{
				s.seller.send(t, "PUT", "/v1/agents/"+agentID, "%s", edit), s.seller.offer(t, s.buyer, agentID, price),
			} {
				if err != nil {
					t.Error(err)
				}
			}
		})

		if len(open) > 2 {
			s.buyer.settle(t, open[0])
			open = open[1:]
		}
		start(pick(bookVisit+askBuyer, askBuyer+bookVisit, bookVisit)+answerIn(accepted), random.IntN(2) == 0)
		s.buyer.awaitQuestion(t, open[len(open)-1])
		editing.Wait()

		if !strings.Contains(edit, "input_schema") { // the scripts are no JSON
			result(s.buyer.UseOffer(t.Context(), "globex", agentID, client.OfferUse{}))(t)
			accepted = offered
		}
	}

	for _, runID := range open {
		s.buyer.settle(t, runID)
	}
	s.wantSettledSales(t, agentID)
}

// wantSettledSales checks that no run of an agent has failed after a step, and that both ledgers agree.
func (s *schemaTrade) wantSettledSales(t *testing.T, agentID string) {
	t.Helper()
	completed := 0

	for r, err := range s.seller.Runs(client.RunFilter{AgentID: agentID}).All(t.Context()) {
		result(0, err)(t)
		if r.Status == "completed" {
			completed++
		} else if r.Summary.Steps > 0 {
			t.Errorf("the run %s is %s after %d steps, with the error %+v", r.ID, r.Status, r.Summary.Steps, r.Error)
		}

		eventually(t, time.Minute, func(ctx context.Context) error {
			var lines [2]client.ReceiptSummary
			for i, side := range []trader{s.buyer, s.seller} {
				receipt, err := side.GetReceipt(ctx, r.ID, client.ReceiptQuery{})
				if err != nil {
					return err
				}
				lines[i] = receipt.Summary
			}

			charged := lines[0].CostUSD > 0
			if lines[0] != lines[1] || lines[0].State != "agreed" || charged != (r.Status == "completed") {
				return fmt.Errorf("got the lines %+v for a run that is %s, want two that agree", lines, r.Status)
			}
			return nil
		})
	}

	if completed == 0 {
		t.Error("no run has completed")
	}
}

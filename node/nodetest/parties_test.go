package nodetest_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
)

var flatPrice = client.Terms{PerRunUSD: 0.25}

// A buyer's budget limits what its runs and their children cost the seller, whatever they earn. It
// spares other customers, and the buyer learns no figures.
//
// Requirements: B6.
func TestParties_BuyersCost(t *testing.T) {
	t.Parallel()
	const unbounded = "nothing limits what it costs you"
	s, _ := newHeldShop(t)
	greedy := s.sellAsked(t, "tnt_c1", flatPrice, &client.GrantBudget{MaxCostUSD: 5, Window: "month"})
	s.wantWarning(t, unbounded, true)

	s.put(t, "agt_bounded", `"run_defaults":{"max_cost_usd":0.2}`)
	result(s.AddOffer(t.Context(), client.NewOffer{AgentID: "agt_bounded", CustomerID: "tnt_c1", Terms: &flatPrice}))(t)
	s.wantWarning(t, unbounded, false)

	s.putBudget(t, tenant, client.BudgetRule{Per: "agent", Window: "month"}) // sales stay exempt from it
	s.putBudget(t, tenant, client.BudgetRule{Per: "buyer", MaxCostUSD: 0.0471, Window: "month"})
	modest := s.sellAsked(t, "tnt_c2", flatPrice, nil)
	s.wantWarning(t, unbounded, false)

	document := strings.Repeat("word ", 10_000) // 0.025 USD
	greedy.ask(t, askedAgent, document)
	refused := greedy.run(t, askedAgent, input(document))
	wantRunError(t, refused, fault.QuotaExceeded, "globex")
	if e := refused.Error; strings.Contains(e.Message, "471") || e.Details["limit"] != nil || e.Details["used"] != nil {
		t.Errorf("got %+v, want none of the seller's figures", e)
	}
	modest.ask(t, askedAgent, document)

	s.putFront(t, `"model_ref":"openai/gpt-4o"`)
	s.addCustomer(t, "tnt_c3", "agt_front").ask(t, "agt_front", `/call tool.clerk {"text":"hi"}`)
	var counted, used int64
	for c, err := range s.BudgetCounters("buyer", "").All(t.Context()) {
		counted += nanoDollars(result(c, err)(t).Spent)
	}
	agents := map[string]bool{}
	for _, row := range result(s.Usage(t.Context(), client.UsageQuery{GroupBy: []string{"agent"}}))(t).Rows {
		used += nanoDollars(row.CostUSD)
		agents[row.Group["agent"]] = true
	}
	if counted != used || !agents["agt_clerk"] {
		t.Errorf("got %d in the buyers' counters, want the usage of %d, with agt_clerk among %v", counted, used, agents)
	}

	s.putBudget(t, tenant, client.BudgetRule{Per: "buyer", ID: "tnt_typo", MaxCostUSD: 1, Window: "month"})
	s.wantWarning(t, "There is no buyer", true)
	s.putBudget(t, tenant, client.BudgetRule{Per: "buyer", ID: "tnt_c1", MaxCostUSD: 1, Window: "month"})
	s.wantWarning(t, "There is no buyer", false)
	greedy.ask(t, askedAgent, document)
}

// Another organisation's tenant is a buyer too.
func TestParties_Partner(t *testing.T) {
	t.Parallel()
	m := newMarket(t)
	m.sell(t, client.NewOffer{AgentID: "agt_sold", ModelRef: "builtin/echo-1", Terms: &flatPrice})
	result(m.seller.PutBudget(t.Context(), "acme", client.BudgetRule{Per: "buyer", ID: "acme/" + tenant, Window: "month"}))(t)

	wantRunError(t, awaitRun(t, m.buyer, m.order(t, "agt_sold", input("hi")), ended), fault.QuotaExceeded, "globex")
}

// One member or customer can't take all of the tenant's slots, and its children still get one.
func TestParties_ConcurrentRuns(t *testing.T) {
	t.Parallel()
	s, backend := newHeldShop(t)
	ann := s.addMember(t, tenant, askedAgent)
	customer := s.sellAsked(t, "tnt_c1", flatPrice, nil)
	s.setSlots(t, 4)
	for _, per := range []string{"principal", "buyer"} {
		s.putBudget(t, tenant, client.BudgetRule{Per: per, MaxConcurrentRuns: new(int64(1))})
	}

	anns := ann.start(t, 1, "HOLD")
	err := ann.send(t, "POST", "/v1/agents/"+askedAgent+"/runs", `{"input":{"type":"text","text":"hi"}}`)
	if !fault.Is(err, fault.RateLimited) || fault.Of(err).Details["budget_id"] != "principal" {
		t.Errorf("got %v for a member's second run, want rate_limited by its budget", err)
	}

	first := customer.start(t, 1, "HOLD")[0]
	backend.awaitCalls(t, 2)
	second := customer.start(t, 1, "hi")[0]
	if r := awaitRun(t, customer.Client, second, refusedOnce); ended(r) {
		t.Errorf("got a customer's second run that is %s, want one that is held", r.Status)
	}

	s.putFront(t, "")
	s.wantAnswer(t, "agt_front", `/call tool.clerk {"text":"hi"}`, "echo: hi", true)

	close(backend.release)
	customer.wantCompleted(t, first, second)
	ann.wantCompleted(t, anns...)
	ann.wantCompleted(t, ann.start(t, 1, "hi")...)

	s.putBudget(t, tenant, client.BudgetRule{Per: "principal", MaxConcurrentRuns: new(int64(0))})
	err = ann.send(t, "POST", "/v1/agents/"+askedAgent+"/runs", `{"input":{"type":"text","text":"hi"}}`)
	if err == nil || !strings.Contains(err.Error(), "no run can start until") {
		t.Errorf("got %v at a limit of 0, want a refusal that doesn't advise to wait", err)
	}
}

// With one worker, a member's run doesn't wait for a colleague's batch.
func TestParties_TurnsForWorkers(t *testing.T) {
	t.Parallel()
	s, backend := newHeldShop(t, func(o *node.Options) { o.Workers = 1 })
	ann := s.addMember(t, tenant, askedAgent)
	batch := s.start(t, 1, "HOLD")
	backend.awaitCalls(t, 1)
	batch = append(batch, s.start(t, 7, "batch")...)
	ann.start(t, 1, "HOLD ann")

	backend.release <- struct{}{}
	if got, want := backend.awaitCalls(t, 4), []string{"HOLD", "batch", "batch", "HOLD ann"}; !slices.Equal(got, want) {
		t.Fatalf("got the calls %q, want %q", got, want)
	}

	result(s.CancelRun(t.Context(), batch[3]))(t) // it has given its place to Ann's run
	close(backend.release)
	s.wantCompleted(t, batch[4:]...)
	s.ask(t, askedAgent, "the worker is free")
}

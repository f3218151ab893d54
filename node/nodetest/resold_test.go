package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/form"
)

// supplied is a market whose seller buys from a supplier.
type supplied struct {
	*market
	supplier *client.Client
}

func newSupplied(t *testing.T) *supplied {
	network, inTenant := nodetest.NewNetwork(t), client.Call{TenantID: tenant}
	acme, globex := network.NewOrg("acme", 1).Node(0), network.NewOrg("globex", 1).Node(0)
	initech := network.NewOrg("initech", 1, loopbackTools).Node(0)
	m := &market{buyer: acme.Client().With(inTenant), seller: globex.Client().With(inTenant), peeringID: pair(t, acme, globex)}
	pair(t, globex, initech)
	return &supplied{m, initech.Client().With(inTenant)}
}

// resell has the supplier sell a tool as agt_NAME, which is the only tool of the broker's agt_resold_NAME.
func (m *supplied) resell(t *testing.T, name, kind, config string) {
	t.Helper()
	result(m.supplier.PutTool(t.Context(), "tool."+name, client.Tool{Kind: kind, Config: []byte(config)}))(t)
	result(m.supplier.AddOffer(t.Context(), client.NewOffer{
		AgentID: "agt_" + name, ToolID: "tool." + name, Organization: "globex", Terms: &client.Terms{PerRunUSD: 0.1},
	}))(t)
	eventually(t, time.Minute, func(ctx context.Context) error {
		_, err := m.seller.UseOffer(ctx, "initech", "agt_"+name, client.OfferUse{})
		return err
	})
	child := client.Tool{Kind: "agent", Config: fmt.Appendf(nil, `{"agent_id":"agt_%s"}`, name)}
	result(m.seller.PutTool(t.Context(), "tool."+name, child))(t)
	m.sell(t, client.NewOffer{
		AgentID: "agt_resold_" + name, ToolID: "tool." + name, Terms: &client.Terms{PerRunUSD: soldFee, Subcontracts: true},
		Budget: &client.GrantBudget{MaxCostUSD: 100, Window: "month"},
	})
}

// fetch has a worker of the supplier take a call, and returns the id of its run once the broker knows
// that it waits.
func (m *supplied) fetch(t *testing.T) (childID string) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) error {
		fetched, err := m.supplier.FetchCalls(ctx, client.Fetch{WorkerID: "w", Queue: "q", Max: 1})
		if err != nil || len(fetched.Calls) == 0 {
			return fmt.Errorf("no call was fetched: %w", err)
		}
		childID = fetched.Calls[0].RunID
		return nil
	})
	awaitRun(t, m.seller, childID, func(r *client.Run) bool { return r.Waiting != nil || ended(r) })
	return childID
}

func (m *supplied) wantFree(t *testing.T, runID string) {
	t.Helper()
	if line := m.signedLine(t, runID); line.State != "agreed" || line.CostUSD != 0 {
		t.Errorf("got a line that is %s for %v, want agreed for 0", line.State, line.CostUSD)
	}
}

func within(ms int64, req client.RunCreate) client.RunCreate {
	req.Options = &client.RunOptions{TimeoutMS: ms, MaxWaitMS: 1}
	return req
}

// A buyer can't have a broker pay its supplier without a fee and beyond the grant's budget.
//
// Requirements: P10, P11.
func TestResold_Cancel(t *testing.T) {
	t.Parallel()
	m := newSupplied(t)
	m.resell(t, "worker", "worker", `{"queue":"q"}`)
	runID := m.order(t, "agt_resold_worker", textInput("{}"))
	childID := m.fetch(t)
	result(m.buyer.CancelRun(t.Context(), runID))(t)
	if line := m.signedLine(t, runID); line.State != "agreed" || line.CostUSD != soldFee {
		t.Errorf("got a line that is %s for %v, want agreed for %v", line.State, line.CostUSD, soldFee)
	}
	if line := (&market{buyer: m.seller}).signedLine(t, childID); line.CostUSD != 0.1 {
		t.Errorf("got %v from the supplier, want 0.1", line.CostUSD)
	}
	m.wantSpent(t, soldFee)
}

// These cases need a node that gets its work done before a real deadline, so they have only a long form.
//
// Requirements: P10, P11.
func TestFailures_Deadlines(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	t.Run("timeout at a supplier", timeoutAtSupplier)
	t.Run("limit of a supplier", limitOfSupplier)
	t.Run("provoked call", provokedCall)
}

// Time that runs out at a supplier counts in the grant's budget. The broker's run and its child have the
// same deadline, so the supplier's verdict may come in time or not.
func timeoutAtSupplier(t *testing.T) {
	t.Parallel()
	m := newSupplied(t)
	m.resell(t, "worker", "worker", `{"queue":"q"}`)
	m.resell(t, "unserved", "worker", `{"queue":"nobody"}`)
	served := m.order(t, "agt_resold_worker", within(3000, textInput("{}")))
	m.fetch(t)
	if line := m.signedLine(t, served); line.State != "agreed" {
		t.Errorf("got a line that is %s, want agreed", line.State)
	}
	m.wantSpent(t, soldFee)
	m.wantFree(t, m.order(t, "agt_resold_unserved", within(1000, textInput("{}"))))
}

// The supplier's verdict comes first if its own limit ends the child.
func limitOfSupplier(t *testing.T) {
	t.Parallel()
	m := newSupplied(t)
	m.resell(t, "slow", "http", fmt.Sprintf(`{"url":%q}`, serveStatuses(t)))
	trader{Client: m.supplier}.put(t, "agt_slow", `"only_tool":"tool.slow","run_defaults":{"timeout_ms":1000}`)
	m.wantFree(t, m.order(t, "agt_resold_slow", within(30_000, textInput("{}"))))
	m.wantSpent(t, soldFee)
}

// A limit that ends a child run is a limit of the seller, and not its failure.
//
// Requirements: P10, P11.
func TestFailures_LimitOfChild(t *testing.T) {
	t.Parallel()
	m := newMarket(t)
	seller := trader{Client: m.seller}
	seller.put(t, "agt_brief", kvTools+`,"run_defaults":{"max_steps":1}`)
	m.sellTool(t, "parent", "agent", `{"agent_id":"agt_brief"}`)
	m.wantFailure(t, "the child's steps", m.order(t, "agt_parent", textInput(getNote)), "dependency_unavailable", 0)
	m.wantSpent(t, soldFee)
}

// A call that the buyer has had the model make in vain doesn't make the buyer's time the seller's.
func provokedCall(t *testing.T) {
	t.Parallel()
	m := newMarket(t, loopbackTools)
	seller := trader{Client: m.seller}
	seller.put(t, "tool.slow", fmt.Sprintf(`"kind":"http","config":{"url":%q}`, serveStatuses(t)))
	seller.put(t, "tool.unserved", `"kind":"worker","config":{"queue":"nobody"}`)
	seller.put(t, "agt_sold", `"tool_ids":["tool.ask","tool.slow","tool.unserved"],"run_defaults":{"max_parallel_calls":2}`)
	m.sell(t, client.NewOffer{AgentID: "agt_sold", Terms: &client.Terms{PerRunUSD: soldFee}})
	runs := map[string]string{}
	for name, calls := range map[string]string{
		"an unknown tool": "/call tool.unknown {}\n/and tool.slow {}",
		"no answer":       "/call tool.unserved {}\n" + `/and tool.ask {"question":"Go on?"}`,
	} {
		runs[name] = m.order(t, "agt_sold", within(3000, input(calls)))
	}
	for name, runID := range runs {
		m.wantFailure(t, name, runID, "timeout", soldFee)
	}
}

// The failures of a child run's model are the seller's too.
//
// Requirements: P10, P11.
func TestFailures_ModelOfChild(t *testing.T) {
	t.Parallel()
	m := &supplied{market: newMarket(t)}
	trader{Client: m.seller}.put(t, "agt_failing", "")
	m.sellTool(t, "parent", "agent", `{"agent_id":"agt_failing"}`)
	runID := m.order(t, "agt_parent", textInput("/error dependency_unavailable"))
	eventually(t, time.Minute, func(ctx context.Context) error {
		page, err := m.seller.Runs(client.RunFilter{AgentID: "agt_failing"}).Page(ctx, "", 1)
		if err == nil && (len(page.Items) == 0 || page.Items[0].Summary.ModelCalls < 2) {
			err = fmt.Errorf("got the child runs %+v, want one that has tried its model again", page.Items)
		}
		return err
	})
	result(m.buyer.CancelRun(t.Context(), runID))(t)
	m.wantFree(t, runID)
}

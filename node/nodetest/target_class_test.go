package nodetest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node/nodetest"
)

// decoded returns the value that a JSON text describes.
func decoded[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func classed(class, text string) client.RunCreate {
	req := input(text)
	req.PolicyContext = &client.PolicyContext{DataClassification: class}
	return req
}

// A route's target gets no run above its class, and only a higher class lifts the limit.
func TestRoute_MaxClass(t *testing.T) {
	t.Parallel()
	m, ctx := newMarket(t), t.Context()
	result(m.seller.PutAgent(ctx, "agt_sold", client.Agent{Name: "Sold"}))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_sold"})
	use := func(text string) client.Route {
		return result(m.buyer.UseOffer(ctx, "globex", "agt_sold", decoded[client.OfferUse](t, text)))(t).Route
	}
	refused := func(when string) {
		t.Helper()
		_, err := m.buyer.CreateRun(ctx, "agt_sold", classed("confidential", "secret"))
		if want := "is confidential, but the route's target allows at most internal"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a refusal with %q", when, err, want)
		}
	}
	use(`{"max_data_classification":"internal"}`)
	refused("with a limit")
	route := use(`{}`)
	refused("after another use")
	route.Targets = []client.RouteTarget{{Organization: "globex"}}
	result(m.buyer.PutRoute(ctx, route.ID, route))(t)
	refused("after a put without the limit")
	if _, err := m.buyer.ForwardRun(ctx, "globex", "agt_sold", classed("confidential", "secret")); err == nil {
		t.Error("a selector: got a run, want a refusal")
	}
	result(m.buyer.PutTool(ctx, "tool.sold", client.Tool{Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_sold"}`)}))(t)
	result(m.buyer.PutAgent(ctx, "agt_parent", client.Agent{Name: "Parent", ToolIDs: []string{"tool.sold"}}))(t)
	awaitRun(t, m.buyer, m.order(t, "agt_parent", classed("confidential", `/call tool.sold {"text":"secret"}`)), ended)
	if got := result(m.seller.Runs(client.RunFilter{}).Page(ctx, "", 0))(t).Items; len(got) > 0 {
		t.Errorf("the seller got %d runs, want none", len(got))
	}
	awaitRun(t, m.buyer, m.order(t, "agt_parent", classed("internal", `/call tool.sold {"text":"hello"}`)), ended)
	use(`{"max_data_classification":"restricted"}`)
	awaitRun(t, m.buyer, m.order(t, "agt_sold", classed("confidential", "hello")), ended)
	if got := result(m.seller.Runs(client.RunFilter{}).Page(ctx, "", 0))(t).Items; len(got) != 2 {
		t.Errorf("the seller got %d runs, want 2", len(got))
	}
}

// The limit also binds the runs that get their target or their class indirectly.
func TestRoute_MaxClassIndirect(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	acme, globex, initech := network.NewOrg("acme", 1), network.NewOrg("globex", 1), network.NewOrg("initech", 1)
	pair(t, acme.Node(0), globex.Node(0))
	pair(t, acme.Node(0), initech.Node(0))
	c := classes{traderAt(t, acme, "acme", tenant), traderAt(t, globex, "globex", tenant), traderAt(t, initech, "initech", tenant)}
	c.buyer.put(t, "agt_home", "")
	c.limited.put(t, "agt_sold", "")
	c.limited.sell(t, c.buyer, "agt_sold", `"terms":{}`, client.OfferUse{MaxDataClassification: "internal", AsTool: "tool.sold"})
	c.buyer.put(t, "agt_parent", `"tool_ids":["tool.sold"]`)
	for _, test := range []struct {
		name string
		send func(t *testing.T, class string)
	}{{"schedule", c.bySchedule}, {"history", c.afterTurn}, {"history of a parent", c.afterParentsTurn}, {"fallback", c.byFallback}} {
		t.Run(test.name, func(t *testing.T) {
			for class, want := range map[string]int{"internal": 1, "confidential": 0} {
				before := c.arrived(t)
				test.send(t, class)
				if got := c.arrived(t) - before; got != want {
					t.Errorf("%s: got %d runs at the target, want %d", class, got, want)
				}
			}
		})
	}
}

// classes is a buyer with two sellers, of which one may get only internal data. Its methods send it
// a run of a class if they can, and wait for the end.
type classes struct{ buyer, limited, trusted trader }

func (c classes) arrived(t *testing.T) int {
	return len(result(c.limited.Runs(client.RunFilter{}).Page(t.Context(), "", 0))(t).Items)
}

// await waits for the end of a run, unless it was refused for its class.
func (c classes) await(t *testing.T, r *client.Run, err error) {
	t.Helper()
	if err == nil {
		awaitRun(t, c.buyer.Client, r.ID, ended)
	} else if want := "allows at most internal"; !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a run or a refusal with %q", err, want)
	}
}

func (c classes) bySchedule(t *testing.T, class string) {
	request := fmt.Appendf(nil, `{"agent_id":"agt_sold","input":{"text":"hello"},"policy_context":{"data_classification":%q}}`, class)
	result(c.buyer.PutSchedule(t.Context(), "sch_"+class, client.Schedule{Cron: "0 0 29 2 *", RunRequest: request}))(t)
	r, err := c.buyer.TriggerSchedule(t.Context(), "sch_"+class)
	c.await(t, r, err)
}

// secondTurn continues a conversation of a class with a turn that has none.
func (c classes) secondTurn(t *testing.T, class, agentID, text string) {
	first, second := classed(class, "hello"), input(text)
	first.Conversation = &client.Conversation{ID: agentID + "-" + class}
	second.Conversation = first.Conversation
	c.buyer.run(t, "agt_home", first)
	r, err := c.buyer.CreateRun(t.Context(), agentID, second)
	c.await(t, r, err)
}

func (c classes) afterTurn(t *testing.T, class string) { c.secondTurn(t, class, "agt_sold", "again") }

func (c classes) afterParentsTurn(t *testing.T, class string) {
	c.secondTurn(t, class, "agt_parent", `/call tool.sold {"text":"again"}`)
}

// byFallback has the first target refuse the run, whose price it has raised.
func (c classes) byFallback(t *testing.T, class string) {
	agentID := "agt_" + class
	c.trusted.put(t, agentID, "")
	c.limited.put(t, agentID, "")
	c.trusted.sell(t, c.buyer, agentID, `"terms":{}`, client.OfferUse{MaxDataClassification: "restricted"})
	c.limited.sell(t, c.buyer, agentID, `"terms":{}`, client.OfferUse{Also: true, MaxDataClassification: "internal"})
	route := result(c.buyer.GetRoute(t.Context(), "rte_initech_"+agentID))(t)
	route.Targets[1].Weight = new(0)
	result(c.buyer.PutRoute(t.Context(), route.ID, *route))(t)
	if r := c.buyer.run(t, agentID, classed(class, "hello")); r.Output == nil {
		t.Fatalf("got the error %+v, want an answer of the first target", r.Error)
	}
	result(0, c.trusted.offer(t, c.buyer, agentID, `"terms":{"per_run_usd":1}`))(t)
	r, err := c.buyer.CreateRun(t.Context(), agentID, classed(class, "hello"))
	c.await(t, r, err)
}

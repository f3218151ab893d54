package nodetest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/vendors"
)

// decoded returns the value that a JSON text describes.
func decoded[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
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
	classed := func(class, text string) client.RunCreate {
		req := input(text)
		req.PolicyContext = &client.PolicyContext{DataClassification: class}
		return req
	}
	refused := func(when string) {
		t.Helper()
		_, err := m.buyer.CreateRun(ctx, "agt_sold", classed("confidential", "secret"))
		if want := "is confidential, and the route's target may get at most internal"; err == nil || !strings.Contains(err.Error(), want) {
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

// Restrictions that a member of an earlier release would ignore are refused until the upgrade is final.
func TestRestrictions_OldStore(t *testing.T) {
	t.Parallel()
	server, ctx := vendors.Start(t, "vllm"), t.Context()
	admin := nodetest.New(t, 1, func(o *node.Options) { o.StoreVersion = 14 }).Node(0).Client()
	route := decoded[client.Route](t, `{"targets":[{"organization":"globex","max_data_classification":"internal"}]}`)
	if _, err := admin.PutRoute(ctx, "rte_x", route); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("a target's class: got %v, want unsupported_capability", err)
	}
	backend := decoded[client.BackendPut](t, `{"exclusive":true}`)
	backend.URL, backend.Key = server.URL, &server.Key
	if _, err := admin.PutBackend(ctx, "own", backend, []string{tenant}); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("an exclusive backend: got %v, want unsupported_capability", err)
	}
	stored := result(admin.PutBackend(ctx, "own", client.BackendPut{URL: server.URL, Key: &server.Key}, []string{tenant}))(t)
	if got := string(result(json.Marshal(stored))(t)); strings.Contains(got, `"tenants"`) {
		t.Errorf("got %s, want a backend without tenants", got)
	}
}

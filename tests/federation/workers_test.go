package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// A worker's call in a forwarded run, or in its child, is handed out only while the seller still has
// the tool and the entitlement to it. The buyer's run ends either way.
func TestWorkers_WithdrawnAtSeller(t *testing.T) {
	t.Parallel()
	binary := suite.Binary(t)
	m := pairOf(t, binary, binary, 1).market(t)
	const stock = `{"tool":{"kind":"worker","config":{"queue":"stock","timeout_ms":60000}}}`
	m.seller.Want(t, 201, "PUT", "/v1/tools/tool.stock", harness.JSON(stock))
	putAgent(t, m.seller, "agt_clerk", offeredAgent{ToolIDs: []string{"tool.stock"}})
	m.seller.Want(t, 201, "PUT", "/v1/tools/tool.clerk",
		harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":"agt_clerk"}}}`))
	putAgent(t, m.seller, "agt_shop", offeredAgent{ToolIDs: []string{"tool.stock", "tool.clerk"}})
	m.add(t, true, "agt_shop")
	m.offers(t, true, "use", "globex/agt_shop")

	entitle := func(tools string) {
		m.seller.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+m.seller.ID,
			harness.JSON(`{"tenant_update":{"entitlements":{"tool_ids_allowed":%s}}}`, tools))
	}
	fetch := func() harness.Answer {
		return m.seller.Want(t, 200, "POST", "/v1/tools:fetch", harness.JSON(`{"fetch":{"worker_id":"wrk_a","queue":"stock"}}`))
	}
	waiting := func(text string) (runID string) {
		runID = m.buyer.Ask(t, "agt_shop", text)
		if !harness.Poll(bound, 20*time.Millisecond, func() bool {
			return strings.Contains(string(m.seller.Want(t, 200, "GET", "/v1/calls?needs=result", nil).Body), "tool.stock")
		}) {
			t.Fatalf("%s: no call waits for a worker", text)
		}
		return runID
	}
	wantWithdrawn := func(runID string) {
		t.Helper()
		if got := fetch(); got.At("calls.0") != nil {
			t.Fatalf("a withdrawn call is handed out: %s", got.Body)
		}
		if a := await(t, m.buyer.Client, runID, final); !strings.Contains(a.Str("run.output.text"), "not sent to a worker") {
			t.Errorf("the model isn't told of the withdrawal: %s", a.Body)
		}
	}
	for _, text := range []string{`/call tool.stock {}`, `/call tool.clerk {"text":"/call tool.stock {}"}`} {
		runID := waiting(text)
		got := fetch()
		m.seller.Want(t, 200, "POST", "/v1/runs/"+got.Str("calls.0.run_id")+"/calls/"+got.Str("calls.0.tool_call_id")+":resolve",
			harness.JSON(`{"resolve":{"output":{"left":"seven"}}}`))
		if a := await(t, m.buyer.Client, runID, final); !strings.Contains(a.Str("run.output.text"), "seven") {
			t.Errorf("the worker's result doesn't arrive: %s", a.Body)
		}

		runID = waiting(text)
		entitle(`["tool.clerk"]`)
		wantWithdrawn(runID)
		entitle("null")

		runID = waiting(text)
		m.seller.Want(t, 204, "DELETE", "/v1/tools/tool.stock", nil)
		wantWithdrawn(runID)
		m.seller.Want(t, 201, "PUT", "/v1/tools/tool.stock", harness.JSON(stock))
	}
}

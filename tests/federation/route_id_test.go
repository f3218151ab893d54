package federation_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// A fallback that has only given a grant doesn't learn the first seller from the route's id, whether
// that seller has refused the run or wasn't asked.
//
// Requirements: P5.
func TestRouteID_HidesFirstSeller(t *testing.T) {
	t.Parallel()
	h := newHub(t, suite.Binary(t))
	globex := h.addSeller(t, suite.Binary(t), "globex")
	initech := h.addSeller(t, suite.Binary(t), "initech")

	globex.sell(t, "agt_x", 0.02)
	initech.define(t, "agt_x", workingAgent)
	scopes := append([]string{"agents:read"}, allScopes...)
	initech.export(t, exportedGrant{TenantID: h.buyer.ID, LocalTenantID: initech.tenant.ID, Scopes: scopes})
	h.awaitReport(t, globex, "agt_x")
	h.awaitReport(t, initech, "agt_x")
	h.command(t, "offers use globex/agt_x")

	// globex refuses runs at a lower price than its own.
	const refusing = `{"organization":"globex","weight":1,"terms":{"per_run_usd":0.01}},`
	for _, c := range []struct{ routeID, first, want string }{
		{"rte_globex_agt_x", refusing, ""},
		{"rte_globex_agt_x", "", ""},
		{"rte_prefer_globex", refusing, ""},
		{"rte_summaries", refusing, "rte_summaries"},
		{"rte_initech_agt_x", refusing, "rte_initech_agt_x"},
	} {
		path := "/v1/federation/routes/" + c.routeID
		succeed(t, h.buyer.Client, "PUT", path,
			harness.JSON(`{"route":{"match":{"agent_id":"agt_x"},"targets":[%s{"organization":"initech"}]}}`, c.first))

		runID := h.buyer.Ask(t, "agt_x", "hello")
		await(t, h.buyer.Client, runID, status("completed"))

		got := "no event"
		for _, e := range initech.tenant.Journal(t, runID) {
			if e.Type == "agentos.run.forwarded" {
				got = e.Str("route_id")
			}
		}
		if got != c.want {
			t.Errorf("%+v: initech got the route's id %q", c, got)
		}
		succeed(t, h.buyer.Client, "DELETE", path, nil)
	}

	if places := (evidence{}).collect(t, initech.Nodes[0], initech.tenant).places("globex"); len(places) > 0 {
		t.Errorf("initech has the name globex in %v, want it nowhere", places)
	}
}

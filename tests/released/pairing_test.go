package released_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// pairing pairs an organisation of today with a released one, invited by one and then by the other, and forwards runs from the one
// that invites.
func pairing(t *testing.T, r release) {
	acme, globex := harness.NewOrganization(t, suite.Binary(t), &starter, "acme"), harness.NewOrganization(t, r.binary, &starter, "globex")
	acme.AddNode(t, "stk_acme")
	globex.AddNode(t, "stk_globex")
	forward(t, acme, globex)
	forward(t, globex, acme)
}

// forward pairs two organisations, forwards a run that completes and one that is canceled, and ends the peering.
func forward(t *testing.T, from, to *harness.Cluster) {
	t.Helper()
	inviter, accepter := from.Admin(t, 0), to.Admin(t, 0)
	invited := inviter.Want(t, 201, "POST", "/v1/federation/peerings", map[string]any{"ttl_seconds": 600})
	accepter.Want(t, 201, "POST", "/v1/federation/peerings", map[string]any{"token": invited.Str("token"), "expect_fingerprint": invited.Str("peering.fingerprints.ours")})
	peering := "/v1/federation/peerings/" + invited.Str("peering.peering_id")

	here, there := harness.NewTenant(t, inviter, nil), harness.NewTenant(t, accepter, nil)
	accepter.PutOpenExports(t, 200, invited.Str("peering.peering_id"), []any{map[string]any{
		"tenant_id": here.ID, "local_tenant_id": there.ID, "scopes": []string{"runs:create", "runs:read", "runs:cancel", "events:read", "tools:invoke", "models:invoke", "memory:write"},
	}})
	here.Want(t, 201, "PUT", "/v1/federation/routes/rte_there", map[string]any{"route": map[string]any{
		"match": map[string]any{"agent_id": there.Agent}, "targets": []any{map[string]any{"organization": to.Organization}},
	}})
	await(t, here.Client, "POST", "/v1/federation/routes:explain", map[string]any{"run_request": map[string]any{"agent_id": there.Agent}}, func(a harness.Answer) bool {
		return a.At("decision.target") != nil
	})

	for text, end := range map[string]string{`/call tool.kv.put {"key":"k","value":42}`: "agentos.run.completed", "/wait 10m": "agentos.run.canceled"} {
		id := here.Want(t, 201, "POST", "/v1/agents/"+there.Agent+"/runs", harness.Body(text, nil)).Str("run.run_id")
		if end == "agentos.run.canceled" {
			await(t, there.Client, "GET", "/v1/runs/"+id, nil, func(a harness.Answer) bool { return a.Str("run.status") == "running" })
			here.Want(t, 200, "POST", "/v1/runs/"+id+":cancel", nil)
		}
		ids := func(c *harness.Tenant) (all []string) {
			events := c.Journal(t, id)
			if last := events[len(events)-1].Type; last != end {
				t.Errorf("%s ends with %s, not %s", id, last, end)
			}
			for _, e := range events {
				all = append(all, e.ID)
			}
			return all
		}
		if a, b := ids(here), ids(there); !slices.Equal(a, b) {
			t.Errorf("%s and %s tell different journals of %s: %v, %v", from.Organization, to.Organization, id, a, b)
		}
	}
	for _, side := range []*harness.Client{inviter, accepter} {
		side.Want(t, 204, "DELETE", peering, nil)
	}
}

// await repeats a request until its response is as wanted.
func await(t *testing.T, c *harness.Client, method, path string, body any, ok func(harness.Answer) bool) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		var err error
		last, err = c.Try(context.Background(), method, path, body)
		return err == nil && last.Status == 200 && ok(last)
	}) {
		t.Fatalf("%s %s: %d %s", method, path, last.Status, last.Body)
	}
}

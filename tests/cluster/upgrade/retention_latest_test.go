package upgrade_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// TestRetention_LatestRelease lets leaders of both builds take turns on a store that the latest
// release has written. Each deletes the runs that have expired, also one that ends long after its
// creation, and none that a longer period keeps. Each lists the calls that the other has stored.
func TestRetention_LatestRelease(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, harness.ReleasedBinary(t, harness.LatestRelease), &starter, 3)
	c.AwaitVoters(t, 3)
	upgraded, earlier := c.Nodes[1], c.Nodes[0]

	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for agentID, period := range map[string]string{"agt_brief": "1000", "agt_plain": "null", "agt_long": "86400000"} {
		tn.Want(t, 201, "PUT", "/v1/agents/"+agentID,
			`{"agent":{"name":"a","model_ref":"tier:fast","tool_ids":["tool.ask"],"run_retention_ms":`+period+`}}`)
	}
	create := func(agentID, text string) string {
		return tn.Want(t, 201, "POST", "/v1/agents/"+agentID+"/runs", harness.Body(text, nil)).Str("run.run_id")
	}
	await := func(what string, done func() bool) {
		t.Helper()
		if !harness.Poll(bound, 50*time.Millisecond, done) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
	awaitGone := func(runID string) {
		t.Helper()
		await(runID+" is deleted", func() bool { return tn.Do(t, "GET", "/v1/runs/"+runID, nil).Status == 404 })
	}

	var kept []string
	var waiting string
	store := func() {
		kept = append(kept, create("agt_long", "hello"), create("agt_plain", "hello"))
		waiting = create("agt_brief", `/call tool.ask {"question":"Which?"}`)
		for _, member := range c.Clients(tn.Key) {
			await("its call is listed", func() bool {
				return member.Do(t, "GET", "/v1/calls?needs=answer", nil).Str("calls.0.run_id") == waiting
			})
		}
	}

	store()
	upgraded.Stop(t)
	clustertest.StartWith(t, c, upgraded, suite.Binary(t))

	for _, leader := range []*harness.Node{upgraded, earlier, upgraded} {
		clustertest.MakeLeader(t, c, leader)
		awaitGone(create("agt_brief", "hello")) // so the leader has passed the waiting run

		tn.Want(t, 200, "GET", "/v1/runs/"+waiting, nil)
		tn.Do(t, "POST", "/v1/runs/"+waiting+":cancel", nil)
		awaitGone(waiting)

		for _, runID := range kept {
			tn.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
		}
		store()
	}

	c.Admin(t, 0).Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, `{"tenant_update":{"run_retention_ms":1000}}`)
	for i := 0; i < len(kept); i += 2 {
		awaitGone(kept[i+1])
		tn.Want(t, 200, "GET", "/v1/runs/"+kept[i], nil)
	}
	c.Equal(t)
}

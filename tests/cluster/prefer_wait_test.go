package cluster_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// Every member returns a run's result in one request, and the same result for a repeat at another.
func TestPreferWait_Members(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for i, first := range c.Nodes {
		for j, status := range []int{201, 200} {
			a := c.Nodes[(i+j)%3].Client(tn.Key).Want(t, status, "POST", "/v1/agents/"+tn.Agent+"/runs",
				harness.Body("/wait 100ms\n/say done", nil), "Prefer", "wait=60", "Idempotency-Key", first.Name)
			if a.Str("run.output.text") != "done" || a.Header.Get("Preference-Applied") != "wait=60" {
				t.Errorf("got %s", a.Body)
			}
		}
	}

	// A child's work prolongs the wait. Its question ends it, although the parent gets no event.
	tn.Want(t, 201, "PUT", "/v1/agents/agt_child", `{"agent":{"tool_ids":["tool.ask"]}}`)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.child", `{"tool":{"kind":"agent","config":{"agent_id":"agt_child"}}}`)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_parent", `{"agent":{"tool_ids":["tool.child"]}}`)
	for then, want := range map[string]string{"/say done": "completed", `/call tool.ask {"question":"Why?"}`: "running"} {
		body := harness.Body(fmt.Sprintf(`/call tool.child {"text":%q}`, "/wait 300ms\n"+then), nil)
		a := c.Follower(t).Client(tn.Key).Want(t, 201, "POST", "/v1/agents/agt_parent/runs", body, "Prefer", "wait=3600")
		if a.Str("run.status") != want || (a.At("run.waiting") != nil) != (want == "running") {
			t.Errorf("want %s: %s", want, a.Body)
		}
	}
}

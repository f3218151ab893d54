package federation_test

import (
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestOrdering_ChangesApplyAtOnce follows each revocation, and each change of a route's ruleset, at
// once by a request at another member. The long form keeps all processors busy meanwhile.
func TestOrdering_ChangesApplyAtOnce(t *testing.T) {
	c := pairOf(t, suite.Binary(t), suite.Binary(t), 3)
	operators := c.acme.Clients(c.acme.AdminKey(t))
	admins := c.acme.Clients(c.here.Key)
	if form.Long() {
		loadProcessors(t)
	}

	const address = "ann@example.com"
	keys := "/v1/admin/tenants/" + c.here.ID + "/keys"
	rounds := form.Pick(12, 1000)
	accepted, misrouted := 0, 0

	for i := range rounds {
		from := i % 3
		to := (from + 1 + i/6%2) % 3

		key := operators[from].Want(t, 201, "POST", keys, `{"principal_id":"usr_dismissed","roles":["tenant_user"]}`)
		dismissed := admins[to].As(key.Str("key.secret"))
		dismissed.Want(t, 200, "GET", "/v1/whoami", nil, "X-AgentOS-Index", key.Header.Get("X-AgentOS-Index"))

		operators[from].Want(t, 204, "DELETE", keys+"/"+key.Str("key.key_id"), nil)
		answer := dismissed.Do(t, "POST", "/v1/agents/"+c.here.Agent+"/runs", harness.Body("hello", nil))
		throttled := strings.Contains(answer.Str("error.message"), "failed authentication")
		if answer.Status != 401 && !throttled {
			accepted++
			t.Logf("round %d, with a revoked key: %d %.200s", i, answer.Status, answer.Body)
		}

		ruleset := []string{"pol_default", ""}[i%2]
		admins[from].Want(t, 200, "PUT", "/v1/federation/routes/"+c.route,
			harness.JSON(`{"route":{"match":{"agent_id":%q},"targets":[{"organization":"globex"}],"redact":%q}}`, c.there.Agent, ruleset))
		runID := admins[to].Want(t, 201, "POST", "/v1/agents/"+c.there.Agent+"/runs",
			harness.Body("Write to "+address, nil), "Prefer", "wait=60").Str("run.run_id")

		received := string(c.there.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Body)
		if strings.Contains(received, address) != (ruleset == "") {
			misrouted++
		}
	}

	if accepted > 0 || misrouted > 0 {
		t.Errorf("in %d rounds, got %d revoked keys that weren't refused and %d runs by the former route, want none",
			rounds, accepted, misrouted)
	}
}

// loadProcessors keeps every processor busy until the test ends.
func loadProcessors(t *testing.T) {
	var spinning sync.WaitGroup
	t.Cleanup(spinning.Wait)

	for range runtime.NumCPU() {
		spinning.Go(func() {
			for t.Context().Err() == nil {
				runtime.Gosched() // the test's own requests must follow each other at once
			}
		})
	}
}

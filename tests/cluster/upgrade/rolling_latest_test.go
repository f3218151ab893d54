package upgrade_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestRolling_LatestRelease upgrades a cluster of the latest release node by node under load, and
// returns it to that release. While both binaries run, the leadership moves from one to the other
// and back, and each leader has to finish the timers, approvals, deadlines, conversations and
// webhook deliveries that the former one began.
//
// Requirements: N5.
func TestRolling_LatestRelease(t *testing.T) {
	t.Parallel()
	const storeVersion int64 = harness.LatestStoreVersion
	old, current := harness.ReleasedBinary(t, harness.LatestRelease), suite.Binary(t)
	hook := newHookLog(t)
	c := harness.NewCluster(t, old, &starter, 3, "--tool-networks="+hook.Listener.Addr().String())
	busy, tn := harness.NewTenant(t, c.Admin(t, 0), nil), harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent,
		`{"agent":{"name":"waits","model_ref":"tier:fast","tool_ids":["tool.echo","tool.wait"]}}`)
	tn.Want(t, 201, "PUT", "/v1/webhooks/whk_ends", `{"webhook":{"url":"`+hook.URL+`",
		"events":["agentos.run.completed","agentos.run.failed"]}}`)

	l := clustertest.NewLoad(c, busy, "rolling", clustertest.Mixed)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { l.Run(ctx, t, 2) })
	defer wg.Wait()
	defer cancel()
	for range form.Pick(1, 3) {
		for _, binary := range []string{current, old} {
			for i, n := range c.Nodes {
				n.Stop(t)
				clustertest.StartWith(t, c, n, binary)
				if i == 0 { // the others still run the other binary
					handOver(t, c, tn, hook, c.Nodes[1], n)
					handOver(t, c, tn, hook, n, c.Nodes[1])
				}
			}
			supported := storeVersion
			if binary == current {
				supported = newest
			}
			clustertest.AwaitStoreVersions(t, c, 0, supported, supported, supported, storeVersion)
			if binary == current && storeVersion == newest { // nothing to finalise: the way back stays open
				agentos(t, append([]string{"cluster", "finalize"}, clustertest.AdminFlags(t, c, 0)...)...)
			}
		}
	}
	cancel()
	wg.Wait()
	l.Check(t)
	c.Equal(t)
}

// handOver begins waiting runs while from leads, and checks that they end once to leads.
func handOver(t *testing.T, c *harness.Cluster, tn *harness.Tenant, hook *hookLog, from, to *harness.Node) {
	t.Helper()
	clustertest.MakeLeader(t, c, from)
	approval := map[string]any{"require_approval": []string{"tool.echo"}}
	conversation := map[string]any{"id": "cnv_rolling", "if_busy": "enqueue"}
	const call = `/call tool.echo {"refund":30}`
	approved := tn.Create(t, call, map[string]any{"tooling": approval, "conversation": conversation})
	ends := map[string]string{
		approved: "completed",
		tn.Create(t, "next turn", map[string]any{"conversation": conversation}):                                    "completed",
		tn.Create(t, `/call tool.wait {"seconds":2}`, nil):                                                         "completed",
		tn.Create(t, call, map[string]any{"tooling": approval, "run_options": map[string]any{"timeout_ms": 2000}}): "failed",
	}
	var callID string
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		callID = tn.Do(t, "GET", "/v1/runs/"+approved, nil).Str("run.waiting.calls.0.tool_call_id")
		return callID != ""
	}) {
		t.Fatalf("%s never waits", approved)
	}

	clustertest.MakeLeader(t, c, to)
	tn.Want(t, 200, "POST", "/v1/runs/"+approved+"/calls/"+callID+":resolve", `{"resolve":{"decision":"approve"}}`)
	for id, status := range ends {
		events := tn.Journal(t, id)
		if last := events[len(events)-1]; last.Type != "agentos.run."+status {
			t.Errorf("from %s to %s: %s ends with %s, want %s", from.Name, to.Name, id, last.Raw, status)
		}
		// A delivery that the former leader gave up is repeated after a pause.
		if !harness.Poll(2*bound, 20*time.Millisecond, func() bool { return hook.mentions(id) }) {
			t.Errorf("from %s to %s: the end of %s was not delivered", from.Name, to.Name, id)
		}
	}
}

// hookLog is a webhook receiver that keeps the bodies of all deliveries.
type hookLog struct {
	*httptest.Server
	mu     sync.Mutex
	bodies strings.Builder
}

func newHookLog(t *testing.T) *hookLog {
	h := new(hookLog)
	h.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		h.mu.Lock()
		defer h.mu.Unlock()
		_, _ = io.Copy(&h.bodies, r.Body)
	}))
	t.Cleanup(h.Close)
	return h
}

func (h *hookLog) mentions(runID string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Contains(h.bodies.String(), runID)
}

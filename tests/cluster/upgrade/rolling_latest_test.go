package upgrade_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// floor is the store version to which today's binary raises an older store.
const floor = harness.LatestStoreVersion

// TestRolling_LatestRelease upgrades a cluster of the latest release node by node under load, and
// returns it to that release. While both binaries run, the leadership moves from one to the other
// and back, and each leader has to finish the timers, approvals, deadlines, conversations and
// webhook deliveries that the former one began.
//
// If the upgrade to that release wasn't finalised, the first new member raises the store to the floor.
// From then on the cases don't differ, so the short form has only one.
//
// Requirements: N5.
func TestRolling_LatestRelease(t *testing.T) {
	t.Parallel()
	t.Run("not finalised, old leader", func(t *testing.T) {
		r := newUnfinalised(t)
		r.rollUnderLoad(t, r.upgradeFirstAsFollower)
		r.checkRaisedOnce(t)
	})

	t.Run("not finalised, new leader", func(t *testing.T) {
		form.RequireLong(t)
		r := newUnfinalised(t)
		r.rollUnderLoad(t, r.upgradeFirstAsLeader)
		r.checkRaisedOnce(t)
	})

	t.Run("finalised", func(t *testing.T) {
		form.RequireLong(t)
		r := newRollingCluster(t, harness.ReleasedBinary(t, harness.LatestRelease))
		clustertest.AwaitStoreVersions(t, r.Cluster, 0, floor, floor, floor, floor)
		r.rollUnderLoad(t, r.upgradeFirstAsFollower)
	})
}

// rollingCluster is a cluster of three members, with a tenant whose runs wait and are reported to a webhook.
type rollingCluster struct {
	*harness.Cluster
	tenant *harness.Tenant
	hook   *hookLog
}

func newRollingCluster(t *testing.T, binary string) *rollingCluster {
	t.Helper()
	hook := newHookLog(t)
	c := harness.NewCluster(t, binary, &starter, 3, "--tool-networks="+hook.Listener.Addr().String())

	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent,
		`{"agent":{"name":"waits","model_ref":"tier:fast","tool_ids":["tool.echo","tool.wait"]}}`)
	tn.Want(t, 201, "PUT", "/v1/webhooks/whk_ends", `{"webhook":{"url":"`+hook.URL+`",
		"events":["agentos.run.completed","agentos.run.failed"]}}`)
	return &rollingCluster{Cluster: c, tenant: tn, hook: hook}
}

// newUnfinalised returns a cluster whose members all run the latest release, while its store still has
// the version of the release before.
func newUnfinalised(t *testing.T) *rollingCluster {
	t.Helper()
	r := newRollingCluster(t, harness.BelowFloorBinary(t))
	for _, n := range r.Nodes {
		r.restart(t, n, harness.ReleasedBinary(t, harness.LatestRelease))
	}

	clustertest.AwaitStoreVersions(t, r.Cluster, 0, floor, floor, floor, floor-1)
	return r
}

func (r *rollingCluster) restart(t *testing.T, n *harness.Node, binary string) {
	t.Helper()
	n.Stop(t)
	clustertest.StartWith(t, r.Cluster, n, binary)
}

// rollUnderLoad upgrades all members and rolls them back, and checks that no run is lost. upgradeFirst
// starts the first member with today's binary for the first time.
func (r *rollingCluster) rollUnderLoad(t *testing.T, upgradeFirst func(*testing.T)) {
	old, current := harness.ReleasedBinary(t, harness.LatestRelease), suite.Binary(t)
	load := clustertest.NewLoad(r.Cluster, harness.NewTenant(t, r.Admin(t, 0), nil), "rolling", clustertest.Mixed)
	stopLoad := startLoad(t, load)
	defer stopLoad()

	finishRuns := r.beginWaitingRuns(t)
	upgradeFirst(t)
	for member := range r.Nodes {
		clustertest.AwaitStoreVersions(t, r.Cluster, member, newest, floor, floor, floor)
	}
	r.checkAllServe(t)
	finishRuns("after the first upgrade")

	for round := range form.Pick(1, 3) {
		if round > 0 {
			r.restart(t, r.Nodes[0], current)
		}
		r.alternateLeaders(t)
		r.restartOthers(t, current)
		clustertest.AwaitStoreVersions(t, r.Cluster, 0, newest, newest, newest, floor)
		if floor == newest { // nothing to finalise: the way back stays open
			agentos(t, append([]string{"cluster", "finalize"}, clustertest.AdminFlags(t, r.Cluster, 0)...)...)
		}

		r.restart(t, r.Nodes[0], old)
		if form.Long() { // the upgrade has had the same pairs of leaders
			r.alternateLeaders(t)
		}
		r.restartOthers(t, old)
		clustertest.AwaitStoreVersions(t, r.Cluster, 0, floor, floor, floor, floor)
		r.checkAllServe(t)
	}

	stopLoad()
	t.Logf("the load has created %d runs", load.Acks)
	load.Check(t)
	r.Equal(t)
}

// startLoad creates runs until stop is called. The short form paces them, to save CPU time.
func startLoad(t *testing.T, load *clustertest.Load) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	pace := time.Tick(form.Pick(200*time.Millisecond, time.Millisecond))

	var wg sync.WaitGroup
	for worker := range load.Clients {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				<-pace
				load.Create(t, worker, i)
			}
		})
	}

	return func() {
		cancel()
		wg.Wait()
	}
}

// upgradeFirstAsFollower upgrades the first member while a member of the latest release leads.
func (r *rollingCluster) upgradeFirstAsFollower(t *testing.T) {
	clustertest.MakeLeader(t, r.Cluster, r.Nodes[1])
	r.restart(t, r.Nodes[0], suite.Binary(t))
}

// upgradeFirstAsLeader upgrades the first member so that it wins an election before it sees another
// leader: the second member lacks an entry of its log, and the third is down.
func (r *rollingCluster) upgradeFirstAsLeader(t *testing.T) {
	first, behind, down := r.Nodes[0], r.Nodes[1], r.Nodes[2]
	clustertest.MakeLeader(t, r.Cluster, first)
	behind.Stop(t)
	r.tenant.Want(t, 201, "PUT", "/v1/memory/kv/missed", `{"value":"by the second member"}`)
	first.Stop(t)
	down.Kill(t)

	first.Binary = suite.Binary(t)
	first.Launch(t)
	behind.Launch(t)
	first.AwaitReady(t)
	behind.AwaitReady(t)
	clustertest.StartWith(t, r.Cluster, down, down.Binary)

	before, _, raised := strings.Cut(first.Output(), "upgrading the store")
	if !raised || !strings.Contains(before, "Raft leadership acquired") {
		t.Fatalf("%s hasn't raised the store as the leader:\n%s", first.Name, first.Output())
	}
}

// alternateLeaders lets the first member take over from the second, which runs the other binary, and hand back.
func (r *rollingCluster) alternateLeaders(t *testing.T) {
	t.Helper()
	first, second := r.Nodes[0], r.Nodes[1]
	r.handOver(t, second, first)
	r.handOver(t, first, second)
}

// restartOthers restarts all members but the first, one at a time.
func (r *rollingCluster) restartOthers(t *testing.T, binary string) {
	t.Helper()
	for _, n := range r.Nodes[1:] {
		r.restart(t, n, binary)
	}
}

// checkAllServe checks that each member accepts a run, and shows its end.
func (r *rollingCluster) checkAllServe(t *testing.T) {
	t.Helper()
	for i, member := range r.Clients(r.tenant.Key) {
		events := member.Journal(t, member.Ask(t, r.tenant.Agent, "hello"))
		if last := events[len(events)-1]; last.Type != "agentos.run.completed" {
			t.Errorf("%s: got the end %s, want a completed run", r.Nodes[i].Name, last.Raw)
		}
		member.Close()
	}
}

// checkRaisedOnce checks that the store version has changed only once, at the first member's request.
func (r *rollingCluster) checkRaisedOnce(t *testing.T) {
	t.Helper()
	a := r.Admin(t, 0).Want(t, 200, "GET", "/v1/admin/audit?tenant_id=platform&action=cluster.store_version", nil)

	type raise struct {
		Principal string
		Details   struct{ From, To int }
	}
	var got struct{ Records []raise }
	if err := json.Unmarshal(a.Body, &got); err != nil {
		t.Fatal(err)
	}

	want := raise{Principal: "operator/" + r.Nodes[0].Name}
	want.Details.From = floor - 1
	want.Details.To = floor
	if !slices.Equal(got.Records, []raise{want}) {
		t.Errorf("got the audit records %s, want only %+v", a.Body, want)
	}
}

// handOver begins waiting runs while from leads, and checks that they end once to leads.
func (r *rollingCluster) handOver(t *testing.T, from, to *harness.Node) {
	t.Helper()
	clustertest.MakeLeader(t, r.Cluster, from)
	finishRuns := r.beginWaitingRuns(t)

	clustertest.MakeLeader(t, r.Cluster, to)
	finishRuns("from " + from.Name + " to " + to.Name)
}

// beginWaitingRuns creates runs that wait for an approval, their turn, a timer and a deadline. finish gives
// the approval, and checks that all runs end and that the webhook receives their ends.
func (r *rollingCluster) beginWaitingRuns(t *testing.T) (finish func(stage string)) {
	t.Helper()
	tn := r.tenant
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

	return func(stage string) {
		t.Helper()
		tn.Want(t, 200, "POST", "/v1/runs/"+approved+"/calls/"+callID+":resolve", `{"resolve":{"decision":"approve"}}`)
		for id, status := range ends {
			events := tn.Journal(t, id)
			if last := events[len(events)-1]; last.Type != "agentos.run."+status {
				t.Errorf("%s: %s ends with %s, want %s", stage, id, last.Raw, status)
			}
			// A delivery that the former leader gave up is repeated after a pause.
			if !harness.Poll(2*bound, 20*time.Millisecond, func() bool { return r.hook.mentions(id) }) {
				t.Errorf("%s: the end of %s was not delivered", stage, id)
			}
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

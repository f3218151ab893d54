package cluster_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// heldRuns is a cluster whose runs pay with a tool, and then wait in a model call until the test releases them.
type heldRuns struct {
	*harness.Cluster
	tenant *harness.Tenant

	held     chan struct{} // gets a value when a call begins to wait
	release  chan struct{} // each value ends one call
	payments atomic.Int64
}

func (h *heldRuns) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.Header().Set("Content-Type", "application/json")

	switch {
	case r.URL.Path == "/v1/models":
		fmt.Fprint(w, `{"data":[{"id":"m"}]}`)
	case r.URL.Path == "/pay":
		h.payments.Add(1)
		fmt.Fprint(w, `{"paid":true}`)
	case !bytes.Contains(body, []byte(`"role":"tool"`)):
		_, rest, _ := strings.Cut(string(body), `"function":{"name":"`)
		tool, _, _ := strings.Cut(rest, `"`)
		fmt.Fprintf(w, `{"choices":[{"message":{"role":"assistant","tool_calls":[{"id":"c","type":"function",`+
			`"function":{"name":%q,"arguments":"{}"}}]},"finish_reason":"tool_calls"}]}`, tool)
	default:
		h.held <- struct{}{}
		select {
		case <-h.release:
			fmt.Fprint(w, `{"choices":[{"message":{"role":"assistant","content":"OK"},"finish_reason":"stop"}]}`)
		case <-r.Context().Done():
		}
	}
}

// newHeldRuns serves the model and the tool at host, which the cluster's tools must be allowed to reach.
func newHeldRuns(t *testing.T, c *harness.Cluster, host string) *heldRuns {
	t.Helper()
	h := &heldRuns{Cluster: c, held: make(chan struct{}, 100), release: make(chan struct{})}

	listener, err := net.Listen("tcp", host+":0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: h, ReadHeaderTimeout: bound}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })

	url := "http://" + listener.Addr().String()
	h.tenant = harness.NewTenant(t, c.Admin(t, 0), nil)
	h.tenant.Root.Want(t, 201, "PUT", "/v1/admin/backends/held",
		harness.JSON(`{"backend":{"kind":"vllm","url":%q},"tenants":[%q]}`, url+"/v1", h.tenant.ID))
	h.tenant.Want(t, 201, "PUT", "/v1/tools/tool.pay", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, url+"/pay"))
	h.tenant.Want(t, 201, "PUT", "/v1/agents/agt_pay", `{"agent":{"model_ref":"held/m","tool_ids":["tool.pay"]}}`)
	c.Equal(t)
	return h
}

// start returns the id of a run that has paid, and whose model call is in progress at the node.
func (h *heldRuns) start(t *testing.T, at *harness.Node) string {
	t.Helper()
	h.payments.Store(0)
	runID := at.Client(h.tenant.Key).Ask(t, "agt_pay", "Pay.")
	h.awaitCall(t)

	h.Equal(t)
	return runID
}

func (h *heldRuns) awaitCall(t *testing.T) {
	t.Helper()
	select {
	case <-h.held:
	case <-time.After(time.Minute):
		t.Fatal("got no model call within a minute")
	}
}

// complete releases the run's model call, and checks that the run has paid once, in so many attempts.
func (h *heldRuns) complete(t *testing.T, at *harness.Node, runID string, wantAttempts int) {
	t.Helper()
	select {
	case h.release <- struct{}{}:
	case <-time.After(time.Minute):
		t.Fatal("got no model call in progress within a minute")
	}

	types := harness.Types(at.Client(h.tenant.Key).Journal(t, runID))
	all := fmt.Sprint(types)
	attempts := strings.Count(all, "run.started")
	if !strings.Contains(all, "run.completed") || attempts != wantAttempts || h.payments.Load() != 1 {
		t.Errorf("got %d payments and the events %v, want 1 payment, %d attempts and a completed run",
			h.payments.Load(), types, wantAttempts)
	}
}

// other returns a member that isn't n.
func (h *heldRuns) other(n *harness.Node) *harness.Node {
	return h.Nodes[(slices.Index(h.Nodes, n)+1)%len(h.Nodes)]
}

// newLoopbackHeldRuns has default settings in the long form. In the short form, no session expires.
func newLoopbackHeldRuns(t *testing.T) *heldRuns {
	t.Helper()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3,
		"--timing=standard", "--tool-networks=127.0.0.1", "--session-ttl="+form.Pick("10m", "10s"))
	return newHeldRuns(t, c, "127.0.0.1")
}

// TestTakeover_Crash checks that the runs of a killed member continue without waiting for its session to expire.
//
// Requirements: N6.
func TestTakeover_Crash(t *testing.T) {
	h := newLoopbackHeldRuns(t)

	for role, choose := range map[string]func(testing.TB) *harness.Node{"follower": h.Follower, "leader": h.Leader} {
		var took []time.Duration
		for range form.Pick(1, 6) {
			victim := choose(t)
			runID := h.start(t, victim)

			killed := time.Now()
			victim.Kill(t)
			h.awaitCall(t)
			took = append(took, time.Since(killed).Round(10*time.Millisecond))
			h.complete(t, h.other(victim), runID, 2)

			victim.Launch(t)
			victim.AwaitReady(t)
			h.Equal(t)
		}

		slices.Sort(took)
		t.Logf("after the death of the %s, the runs continued in %v", role, took)
		if median := took[len(took)/2]; form.Long() && median > 2500*time.Millisecond {
			t.Errorf("%s: got a median of %v, want at most 2.5 s", role, median)
		}
	}
}

// TestTakeover_Pause checks that a paused member isn't taken for crashed.
func TestTakeover_Pause(t *testing.T) {
	t.Parallel()
	h := newLoopbackHeldRuns(t)

	for _, seconds := range form.Pick([]int{2}, []int{1, 2, 3, 4, 5}) {
		for _, choose := range []func(testing.TB) *harness.Node{h.Follower, h.Leader} {
			victim := choose(t)
			runID := h.start(t, victim)

			victim.Signal(t, syscall.SIGSTOP)
			<-time.After(time.Duration(seconds) * time.Second)
			victim.Signal(t, syscall.SIGCONT)
			h.complete(t, h.other(victim), runID, 1)
		}
	}
}

// TestTakeover_Firewall checks a member whose firewall rejects the leader's connections. The member keeps its
// runs for as long as a silent one would, and then loses them, because it gets no entries.
func TestTakeover_Firewall(t *testing.T) {
	form.RequireLong(t) // the member has about half a second to renew its session
	harness.Needs(t, "nft")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	const host = "10.99.0.254"
	c := harness.NewClusterOn(t, suite.Binary(t), &starter, harness.NewNetwork(t, 3), "--timing=standard", "--tool-networks="+host)
	h := newHeldRuns(t, c, host)
	victim := h.Follower(t)

	nft := func(script string) {
		if out := victim.Machine.Run(t, time.Minute, "", nil, "nft", script); out.Code != 0 {
			t.Fatalf("nft %s: %s", script, out.Stderr)
		}
	}
	_, port, _ := net.SplitHostPort(victim.ClusterAddr())
	reject := "table inet wall { chain in { type filter hook input priority 0; tcp dport " + port + " reject with tcp reset; }; }"

	for _, seconds := range []int{2, 4, 6} {
		runID := h.start(t, victim)
		nft(reject)
		<-time.After(time.Duration(seconds) * time.Second)
		nft("delete table inet wall")
		h.complete(t, victim, runID, 1)
	}

	runID := h.start(t, victim)
	rejected := time.Now()
	nft(reject)
	h.awaitCall(t)
	if took := time.Since(rejected); took < 9*time.Second {
		t.Errorf("the run moved after %v, want the session's 10 s", took)
	}

	nft("delete table inet wall")
	h.Equal(t)
	close(h.release) // the former attempt's call may still be open
	types := harness.Types(h.other(victim).Client(h.tenant.Key).Journal(t, runID))
	if !strings.Contains(fmt.Sprint(types), "run.completed") || h.payments.Load() != 1 {
		t.Errorf("got %d payments and the events %v, want 1 payment and a completed run", h.payments.Load(), types)
	}
}

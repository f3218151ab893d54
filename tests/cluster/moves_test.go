package cluster_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// outpost is a machine with a model, an HTTP tool and an A2A agent.
type outpost struct {
	*harness.Host
	agent a2aserver.Agent
	// work is how long the agent takes to respond to a message.
	work time.Duration

	mu    sync.Mutex
	calls map[string]int // by the body of a request to the tool
}

func (o *outpost) url(path string) string { return "http://" + o.Addr + ":8000" + path }

func (o *outpost) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))

	switch r.URL.Path {
	case "/v1/models":
		fmt.Fprint(w, `{"data":[{"id":"m"}]}`)
	case "/v1/chat/completions":
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"choices":[{"message":{"role":"assistant","content":"OK"},"finish_reason":"stop"}]}`)
	case "/tool", "/drops":
		o.mu.Lock()
		o.calls[string(body)]++
		o.mu.Unlock()
		if r.URL.Path == "/drops" {
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, `{"done":true}`)
	default:
		if bytes.Contains(body, []byte("SendMessage")) {
			time.Sleep(o.work)
		}
		o.agent.ServeHTTP(w, r)
	}
}

// received returns how many requests of a run the tool has had.
func (o *outpost) received(runID string) (n int) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for body, count := range o.calls {
		if strings.Contains(body, runID) {
			n += count
		}
	}
	return n
}

// moving is a cluster of three, whose member bad can't reach the outpost.
type moving struct {
	*harness.Cluster
	outpost *outpost
	tenant  *harness.Tenant
	bad     *harness.Node
}

func newMoving(t *testing.T) *moving {
	t.Helper()
	network := harness.NewNetwork(t, 3)
	m := &moving{Cluster: harness.NewClusterOn(t, suite.Binary(t), &starter, network, "--workers=4", "--tool-networks=10.99.0.4")}
	m.outpost = &outpost{Host: network.AddHost(t), work: form.Pick(100*time.Millisecond, 4*time.Second), calls: map[string]int{}}

	var listener net.Listener
	err := m.outpost.Enter(func() (err error) {
		listener, err = net.Listen("tcp", m.outpost.Addr+":8000")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	server := &http.Server{Handler: m.outpost, ReadHeaderTimeout: bound}
	server.SetKeepAlivesEnabled(false) // so that a blocked member fails at once
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })

	m.tenant = harness.NewTenant(t, m.Admin(t, 0), nil)
	m.tenant.Root.Want(t, 201, "PUT", "/v1/admin/backends/far",
		harness.JSON(`{"backend":{"kind":"vllm","url":%q},"tenants":[%q]}`, m.outpost.url("/v1"), m.tenant.ID))

	for name, definition := range map[string]string{
		"pay":     fmt.Sprintf(`"kind":"http","config":{"url":%q}`, m.outpost.url("/tool")),
		"read":    fmt.Sprintf(`"kind":"http","idempotent":true,"config":{"url":%q}`, m.outpost.url("/tool")),
		"checked": fmt.Sprintf(`"kind":"http","approval":"always","config":{"url":%q}`, m.outpost.url("/tool")),
		"drops":   fmt.Sprintf(`"kind":"http","config":{"url":%q}`, m.outpost.url("/drops")),
		"down":    fmt.Sprintf(`"kind":"http","config":{"url":"http://%s:8001"}`, m.outpost.Addr),
		"blocked": `"kind":"http","config":{"url":"http://10.99.0.254:8000"}`,
		"agent":   fmt.Sprintf(`"kind":"a2a","config":{"url":%q,"per_call_usd":0.02,"max_data_classification":"confidential"}`, m.outpost.url("")),
	} {
		m.tenant.Want(t, 201, "PUT", "/v1/tools/tool."+name, harness.JSON(`{"tool":{%s}}`, definition))
		m.tenant.Want(t, 201, "PUT", "/v1/agents/agt_"+name, harness.JSON(`{"agent":{"only_tool":"tool.%s"}}`, name))
	}
	m.tenant.Want(t, 201, "PUT", "/v1/agents/agt_model", harness.JSON(`{"agent":{"model_ref":"far/m"}}`))
	m.tenant.Want(t, 201, "PUT", "/v1/agents/agt_local", harness.JSON(`{"agent":{"model_ref":"builtin/echo-1"}}`))
	m.Equal(t)

	m.bad = m.Leader(t) // which also polls the tasks of outside agents
	m.bad.Machine.Block(m.outpost.Host)
	return m
}

// ask creates a run at the bad member.
func (m *moving) ask(t *testing.T, agentID, text string, members ...string) string {
	t.Helper()
	return m.bad.Client(m.tenant.Key).Ask(t, agentID, text, members...)
}

// wantEnd waits for a run's end, and returns the members of its attempts and its journal.
func (m *moving) wantEnd(t *testing.T, runID, status string) (members []string, journal []harness.Event) {
	t.Helper()
	journal = m.tenant.Journal(t, runID)
	if last := journal[len(journal)-1]; last.Str("status") != status {
		t.Errorf("got %s, want a run that is %s", last.Raw, status)
	}

	for _, e := range journal {
		if e.Type == "agentos.run.started" {
			members = append(members, e.Str("stack_id"))
		}
	}
	return members, journal
}

// completeAll sends runs to each member in turn, and checks that all complete after at most one move.
func (m *moving) completeAll(t *testing.T, agentID, text string) (runIDs []string) {
	t.Helper()
	clients := m.Clients(m.tenant.Key)
	for i := range form.Pick(18, 60) {
		runIDs = append(runIDs, clients[i%len(clients)].Ask(t, agentID, text))
	}

	moved := 0
	for _, runID := range runIDs {
		members, _ := m.wantEnd(t, runID, "completed")
		if slices.Contains(members[1:], m.bad.Name) {
			t.Errorf("%s: got attempts at %v, want none after the first at %s", runID, members, m.bad.Name)
		}
		if members[0] == m.bad.Name {
			moved++
		}
	}

	t.Logf("%d of %d runs have moved", moved, len(runIDs))
	if moved == 0 {
		t.Errorf("got no run that began at %s, want some", m.bad.Name)
	}
	return runIDs
}

// TestMoves checks that one member without a connection to a model, a tool or an A2A agent fails no run,
// and that no call arrives twice for it.
//
// Requirements: N3.
func TestMoves(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	m := newMoving(t)

	t.Run("model", m.movesForModel)
	t.Run("tools", m.movesForTools)
	t.Run("A2A agent", m.movesForAgent)
	t.Run("task of an A2A agent", m.followsTask)
	t.Run("approved call", m.keepsApproval)
	t.Run("calls that stay", m.staysOrStops)
	t.Run("no free worker", m.waitsForWorker)

	// After a restart, the member doesn't even know the backend's models.
	m.bad.Stop(t)
	m.bad.Launch(t)
	m.bad.AwaitReady(t)
	m.tenant.Close()
	t.Run("model after a restart", m.movesForModel)
	t.Run("repair", m.forgetsAfterRepair)
}

// backendAt returns the health of the outpost's model, as a member reports it.
func (m *moving) backendAt(t *testing.T, n *harness.Node) string {
	t.Helper()
	argv := append([]string{suite.Binary(t), "models", "backends"}, clustertest.AdminFlagsOf(t, n, m.tenant.Key)...)
	out := n.Machine.Run(t, bound, t.TempDir(), nil, argv...)
	return strings.Join(strings.Fields(out.Stdout+out.Stderr), " ")
}

// awaitNamed checks that each member names the bad one. A busy member may miss a report.
func (m *moving) awaitNamed(t *testing.T) {
	t.Helper()
	want := fmt.Sprintf("The member %s can't reach the backend.", m.bad.Name)
	for _, n := range m.Nodes {
		var got string
		if !harness.Poll(bound, 100*time.Millisecond, func() bool { got = m.backendAt(t, n); return strings.Contains(got, want) }) {
			t.Errorf("at %s: got %s, want %q", n.Name, got, want)
		}
	}
}

func (m *moving) movesForModel(t *testing.T) {
	m.completeAll(t, "agt_model", "hello")
	m.awaitNamed(t)
}

func (m *moving) movesForTools(t *testing.T) {
	for _, agentID := range []string{"agt_pay", "agt_read"} {
		for _, runID := range m.completeAll(t, agentID, "{}") {
			if got := m.outpost.received(runID); got != 1 {
				t.Errorf("%s of %s: got %d requests, want 1", runID, agentID, got)
			}
		}
	}
}

func (m *moving) movesForAgent(t *testing.T) {
	runIDs := m.completeAll(t, "agt_agent", "say done")
	if got := len(m.outpost.agent.Messages()); got != len(runIDs) {
		t.Errorf("got %d messages, want %d", got, len(runIDs))
	}

	for _, runID := range runIDs {
		m.wantCost(t, runID, "0.02")
	}
}

func (m *moving) wantCost(t *testing.T, runID, want string) {
	t.Helper()
	got := m.tenant.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	cost := got.At("run.total_usage.cost_usd")
	if cost == nil {
		cost = got.At("run.usage.cost_usd")
	}
	if fmt.Sprint(cost) != want {
		t.Errorf("got %s, want a cost of %s", got.Body, want)
	}
}

func (m *moving) followsTask(t *testing.T) {
	m.wantEnd(t, m.ask(t, "agt_agent", "done later"), "completed")

	runID := m.ask(t, "agt_agent", "work forever")
	m.awaitRun(t, runID, "run.waiting.for", "call")
	m.cancel(t, runID)

	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return len(m.outpost.agent.Open()) == 0 }) {
		t.Errorf("got the open tasks %v, want none", m.outpost.agent.Open())
	}
}

func (m *moving) awaitRun(t *testing.T, runID, path, want string) (got harness.Answer) {
	t.Helper()
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		got = m.tenant.Do(t, "GET", "/v1/runs/"+runID, nil)
		return got.Str(path) == want
	}) {
		t.Fatalf("got %s, want %s to be %s", got.Body, path, want)
	}
	return got
}

// occupyOthers fills the workers of the good members, and returns a function that frees them.
func (m *moving) occupyOthers(t *testing.T) (free func()) {
	t.Helper()
	var runIDs []string
	for _, n := range m.Nodes {
		for busy := 0; busy < 4 && n != m.bad; {
			runID := n.Client(m.tenant.Key).Ask(t, "agt_local", "/wait 10m")
			if m.awaitRun(t, runID, "run.status", "running").Str("run.placement.stack_id") != n.Name {
				m.cancel(t, runID) // the member hadn't noticed yet that it has a free worker
				continue
			}

			runIDs = append(runIDs, runID)
			busy++
		}
	}

	return func() {
		for _, runID := range runIDs {
			m.cancel(t, runID)
		}
	}
}

// cancel cancels a run, and returns its journal.
func (m *moving) cancel(t *testing.T, runID string) []harness.Event {
	t.Helper()
	m.tenant.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
	_, journal := m.wantEnd(t, runID, "canceled")
	return journal
}

// approveAtBad approves a run's call while only the bad member has a free worker, and waits until it has left that.
func (m *moving) approveAtBad(t *testing.T) (runID string) {
	t.Helper()
	runID = m.ask(t, "agt_checked", "{}")
	callID := m.awaitRun(t, runID, "run.waiting.for", "call").Str("run.waiting.calls.0.tool_call_id")
	m.tenant.Want(t, 200, "POST", "/v1/runs/"+runID+"/calls/"+callID+":resolve", approve)
	m.awaitRun(t, runID, "run.waiting.for", "worker")
	return runID
}

func (m *moving) keepsApproval(t *testing.T) {
	free := m.occupyOthers(t)
	runID := m.approveAtBad(t)
	free()
	m.wantEnd(t, runID, "completed")

	// An approval covers the tool as it was defined.
	free = m.occupyOthers(t)
	changed := m.approveAtBad(t)
	m.tenant.Want(t, 200, "PUT", "/v1/tools/tool.checked",
		harness.JSON(`{"tool":{"kind":"http","approval":"always","config":{"url":%q}}}`, m.outpost.url("/tool?other")))
	m.Equal(t)
	free()
	m.wantEnd(t, changed, "failed")

	if approved, other := m.outpost.received(runID), m.outpost.received(changed); approved != 1 || other != 0 {
		t.Errorf("got %d and %d requests, want 1 of the approved call and none after the change", approved, other)
	}
}

func (m *moving) staysOrStops(t *testing.T) {
	for _, c := range []struct {
		agentID            string
		attempts, requests int
	}{
		{"agt_down", 3, 0},    // two moves
		{"agt_drops", 2, 1},   // it may have arrived
		{"agt_blocked", 1, 0}, // by tool_networks
	} {
		runID := m.ask(t, c.agentID, "{}")
		members, _ := m.wantEnd(t, runID, "failed")

		distinct := slices.Compact(slices.Sorted(slices.Values(members)))
		if got := m.outpost.received(runID); len(members) != c.attempts || len(distinct) != c.attempts || got != c.requests {
			t.Errorf("%s: got attempts at %v and %d requests, want %d members and %d", c.agentID, members, got, c.attempts, c.requests)
		}
	}
}

// waitsForWorker checks that a run that waits for another member delays nobody, and that its end leaves
// neither a doubt about its call nor a charge.
func (m *moving) waitsForWorker(t *testing.T) {
	free := m.occupyOthers(t)
	sent := len(m.outpost.agent.Messages())

	waits, canceled := m.ask(t, "agt_agent", "say done"), m.ask(t, "agt_agent", "say never")
	for _, runID := range []string{waits, canceled} {
		m.awaitRun(t, runID, "run.waiting.for", "worker")
	}
	m.wantEnd(t, m.ask(t, "agt_local", "/say meanwhile"), "completed")

	journal := m.cancel(t, canceled)
	if call := journal[len(journal)-3]; harness.At(call.Payload, "error.details.undelivered") != true {
		t.Errorf("got %s, want an undelivered call", call.Raw)
	}
	m.wantCost(t, canceled, "0")

	free()
	m.wantEnd(t, waits, "completed")
	if got := len(m.outpost.agent.Messages()) - sent; got != 1 {
		t.Errorf("got %d messages, want 1", got)
	}
}

// forgetsAfterRepair checks that the member is no longer named, although it has made no call since.
func (m *moving) forgetsAfterRepair(t *testing.T) {
	m.bad.Machine.Unblock(m.outpost.Host)
	good := m.Nodes[(slices.Index(m.Nodes, m.bad)+1)%len(m.Nodes)]
	m.wantEnd(t, good.Client(m.tenant.Key).Ask(t, "agt_model", "hello"), "completed")

	var got string
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		got = m.backendAt(t, m.bad)
		return strings.Contains(got, "far") && !strings.Contains(got, "unavailable")
	}) {
		t.Errorf("got %s, want healthy backends", got)
	}
}

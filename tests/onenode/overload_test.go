package onenode_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// heldModel is a backend that holds each call until it gets a permit. Then it calls a tool with
// toolText in the first toolTurns turns of a run, and answers after that.
type heldModel struct {
	permits   chan struct{} // closed to permit all calls
	toolText  string
	toolTurns int

	held      atomic.Int64
	heldOther atomic.Bool // a run of the second tenant has arrived
}

const otherTenantText = "from the other tenant"

func (m *heldModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		fmt.Fprint(w, `{"data":[{"id":"m","max_model_len":10000000}]}`)
		return
	}
	body, _ := io.ReadAll(r.Body)
	if bytes.Contains(body, []byte(otherTenantText)) {
		m.heldOther.Store(true)
	}
	turn := bytes.Count(body, []byte(`"role":"tool"`))
	m.held.Add(1)
	defer m.held.Add(-1)
	select {
	case <-m.permits:
	case <-r.Context().Done():
		return
	}
	message := `{"content":"Done."}`
	if turn < m.toolTurns {
		message = fmt.Sprintf(`{"tool_calls":[{"id":"c%d","function":{"name":"echo","arguments":"{\"text\":\"%s\"}"}}]}`,
			turn, m.toolText)
	}
	fmt.Fprintf(w, `{"choices":[{"message":%s,"finish_reason":"stop"}],`+
		`"usage":{"prompt_tokens":1,"completion_tokens":1}}`, message)
}

// overload is a tenant of a node with little memory, whose agent agt_held calls a heldModel.
type overload struct {
	*harness.Tenant
	model *heldModel
	runs  []string
}

func newOverload(t *testing.T, admin *harness.Client, m *heldModel) *overload {
	server := httptest.NewServer(m)
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	o := &overload{Tenant: harness.NewTenant(t, admin, nil), model: m}
	backend := strings.ReplaceAll(o.ID, "_", "")
	admin.Want(t, 201, "PUT", "/v1/admin/backends/"+backend,
		harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, server.URL, o.ID))
	o.Want(t, 201, "PUT", "/v1/agents/agt_held", harness.JSON(`{"agent":{"name":"held","version":"1","status":"active",`+
		`"model_ref":"%s/m","tool_ids":["tool.echo"],"run_defaults":{"timeout_ms":600000}}}`, backend))
	o.await(t, "the model is known", func() bool { return o.Do(t, "GET", "/v1/models/"+backend+"/m", nil).Status == 200 })
	return o
}

func (o *overload) await(t *testing.T, what string, done func() bool) {
	t.Helper()
	if !harness.Poll(8*time.Minute, 50*time.Millisecond, done) {
		t.Fatalf("timed out waiting until %s; %d calls are held", what, o.model.held.Load())
	}
}

// create creates runs from 50 clients at once, which repeat a request that is refused for now.
func (o *overload) create(t *testing.T, runs int, text string) {
	const clients = 50
	body := harness.Question(text)
	o.runs = make([]string, runs)
	var wg sync.WaitGroup
	for client := range clients {
		wg.Go(func() {
			for i := client; i < runs; i += clients {
				var a harness.Answer
				var err error
				harness.Poll(5*time.Minute, 200*time.Millisecond, func() bool {
					a, err = o.Try(t.Context(), "POST", "/v1/agents/agt_held/runs", body)
					return err != nil || a.Status != 429 || a.Header.Get("Retry-After") == ""
				})
				if err != nil || a.Status != 201 {
					t.Errorf("create: %d %.300s, %v", a.Status, a.Body, err)
					return
				}
				o.runs[i] = a.Str("run.run_id")
			}
		})
	}
	if wg.Wait(); t.Failed() {
		t.FailNow()
	}
}

// awaitQueued waits until one of the latest runs waits for a worker.
func (o *overload) awaitQueued(t *testing.T) {
	o.await(t, "a run waits for a worker", func() bool {
		newest := o.Want(t, 200, "GET", "/v1/runs?limit=1", nil).Str("runs.0.run_id")
		return o.Want(t, 200, "GET", "/v1/runs/"+newest, nil).Str("run.waiting.for") == "worker"
	})
}

// finish permits all calls and waits until every run has completed.
func (o *overload) finish(t *testing.T) {
	close(o.model.permits)
	first := func(status string) harness.Answer {
		return o.Want(t, 200, "GET", "/v1/runs?limit=1&status="+status, nil)
	}
	o.await(t, "all runs have ended", func() bool {
		return first("queued").At("runs.0") == nil && first("running").At("runs.0") == nil
	})
	if a := first("failed"); a.At("runs.0") != nil {
		t.Errorf("a run has failed: %.1000s", a.Body)
	}
}

// By default, memory bounds the runs that a node executes at once. The others wait in the queue,
// whether runs are many, are large, or grow after they have begun. The test measures memory, so it
// runs alone.
func TestOverload(t *testing.T) {
	form.RequireLong(t)
	const limit, program = 192 << 20, 96 << 20 // the limit doesn't count the program's code
	var starter harness.Starter
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--session-ttl=1m", fmt.Sprintf("--memory-limit=%d", limit))
	admin := c.Admin(t, 0)
	scenario := func(name string, m *heldModel, do func(t *testing.T, o *overload)) {
		t.Run(name, func(t *testing.T) {
			m.permits = make(chan struct{})
			o := newOverload(t, admin, m)
			do(t, o)
			o.finish(t)
			peak, err := harness.PeakRSS(c.Nodes[0].Pid())
			t.Logf("peak resident memory: %d MiB", peak>>20)
			if err != nil || peak > limit+program {
				t.Errorf("the node took %d MiB with a limit of %d MiB (%v)", peak>>20, limit>>20, err)
			}
		})
	}
	scenario("many", &heldModel{}, func(t *testing.T, o *overload) {
		most := o.Want(t, 200, "GET", "/v1/federation/peer/capabilities", nil).Int("capabilities.limits.max_concurrent_runs")
		if most <= 256 || most > 1000 {
			t.Fatalf("the node reports a capacity of %d runs", most)
		}
		o.create(t, int(most)+100, "hello")
		o.await(t, "the node is full", func() bool { return o.model.held.Load() == most })
		o.awaitQueued(t)

		other := newOverload(t, admin, o.model)
		other.Ask(t, "agt_held", otherTenantText)
		for range 2 {
			o.model.permits <- struct{}{}
		}
		o.await(t, "the other tenant's run has overtaken the queue", o.model.heldOther.Load)
	})
	scenario("large", &heldModel{}, func(t *testing.T, o *overload) {
		o.create(t, 300, strings.Repeat("word ", 50_000))
		o.awaitQueued(t)
	})
	scenario("growing", &heldModel{toolText: strings.Repeat("word ", 20_000), toolTurns: 2}, func(t *testing.T, o *overload) {
		o.create(t, 300, "hello")
		o.await(t, "all runs have begun", func() bool { return o.model.held.Load() == 300 })
	})
}

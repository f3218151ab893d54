package clustertest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// Load creates runs at all nodes of a cluster concurrently, each with its own idempotency key, and records which were
// acknowledged. If a node doesn't answer, it repeats the request at the next one with the same key, as a client should.
type Load struct {
	tenant  *harness.Tenant
	Clients []*harness.Client
	prefix  string
	text    func(w, i int) string

	mu     sync.Mutex
	Runs   map[string]string // run ids by idempotency key
	Acks   int
	onAck  func(n int)
	served []time.Time
}

// NewLoad returns a load whose idempotency keys begin with prefix. text gives the input of worker w's run i.
func NewLoad(c *harness.Cluster, tn *harness.Tenant, prefix string, text func(w, i int) string) *Load {
	return &Load{tenant: tn, Clients: c.Clients(tn.Key), prefix: prefix, text: text, Runs: make(map[string]string)}
}

// Run keeps the workers busy until ctx ends. Each worker completes its last request.
func (l *Load) Run(ctx context.Context, t *testing.T, workers int) {
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				l.Create(t, w, i)
			}
		})
	}
	wg.Wait()
}

// Create sends request i of worker w until a node acknowledges it.
func (l *Load) Create(t *testing.T, w, i int) {
	key, text := fmt.Sprintf("%s-%d-%d", l.prefix, w, i), l.text(w, i)
	at := w
	var last harness.Answer
	var lastErr error
	if !harness.Poll(bound, 10*time.Millisecond, func() bool {
		c := l.Clients[at%len(l.Clients)]
		ctx, cancel := context.WithTimeout(context.Background(), 12*time.Second)
		defer cancel()
		a, err := c.Try(ctx, "POST", "/v1/agents/"+l.tenant.Agent+"/runs", harness.Body(text, nil), "Idempotency-Key", key)
		last, lastErr = a, err
		if err == nil && (a.Status == 200 || a.Status == 201) {
			l.acked(key, a.Str("run.run_id"))
			return true
		}
		if err == nil && a.Status != 503 {
			t.Errorf("create %s: %d %s", key, a.Status, a.Body)
			return true
		}
		at++
		return false
	}) {
		t.Errorf("create %s: no node took it within %v: %d %s %v", key, bound, last.Status, last.Body, lastErr)
	}
}

func (l *Load) acked(key, runID string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Runs[key] = runID
	l.served = append(l.served, time.Now())
	l.Acks++
	if l.onAck != nil {
		l.onAck(l.Acks)
	}
}

// Gap returns the longest time without an acknowledgement after from.
func (l *Load) Gap(from time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	longest, last := time.Duration(0), from
	for _, at := range l.served {
		if at.After(from) {
			longest, last = max(longest, at.Sub(last)), at
		}
	}
	return longest
}

// Check follows every acknowledged run until it ends. Each must exist with a complete journal and have completed, and
// none of its effects may have occurred twice.
func (l *Load) Check(t *testing.T) {
	t.Helper()
	type job struct{ key, id string }
	jobs := make(chan job)
	var wg sync.WaitGroup
	var mu sync.Mutex
	effects := map[string]string{}
	seen := map[string]string{}
	for w := range 6 {
		wg.Go(func() {
			c := l.Clients[w%len(l.Clients)]
			for j := range jobs {
				var events []harness.Event
				var err error
				harness.Poll(bound, 50*time.Millisecond, func() bool { // a node that has just resumed may briefly return 503
					events, err = c.TryJournal(j.id, bound)
					return err == nil || !strings.Contains(err.Error(), "status 503")
				})
				if err == nil {
					err = harness.CheckJournal(events)
				}
				if err == nil && events[len(events)-1].Type != "agentos.run.completed" {
					err = fmt.Errorf("it ended with %s", events[len(events)-1].Raw)
				}
				if err != nil {
					t.Errorf("run %s of key %s at node %d: %v\n%v", j.id, j.key, w%len(l.Clients), err, harness.Types(events))
					continue
				}
				mu.Lock()
				if other, twice := seen[j.id]; twice {
					t.Errorf("keys %s and %s are both run %s", j.key, other, j.id)
				}
				seen[j.id] = j.key
				for _, e := range events {
					if e.Type != "agentos.tool.call.completed" {
						continue
					}
					if other, twice := effects[e.Str("tool_call_id")]; twice {
						t.Errorf("effect %s was completed in %s and %s", e.Str("tool_call_id"), other, j.id)
					}
					effects[e.Str("tool_call_id")] = j.id
				}
				mu.Unlock()
			}
		})
	}
	for key, id := range l.Runs {
		jobs <- job{key, id}
	}
	close(jobs)
	wg.Wait()
}

// Mixed returns inputs for several kinds of runs, so that faults hit runs in every stage.
func Mixed(w, i int) string {
	switch (w + i) % 4 {
	case 0:
		return fmt.Sprintf("/call tool.kv.put {\"key\":\"w%d\",\"value\":%d}\n/call tool.kv.get {\"key\":\"w%d\"}\n/say done", w, i, w)
	case 1:
		return fmt.Sprintf("/wait %dms\n/call tool.echo {\"w\":%d}\n/wait %dms\n/say done", 10+i%90, w, i%40)
	case 2:
		return "/call tool.echo {\"a\":1}\n/call tool.echo {\"a\":2}\n/call tool.echo {\"a\":3}"
	}
	return "/tokens 30"
}

// CreateMany creates runs that end at once, at all nodes, and waits for their ends.
func CreateMany(t *testing.T, c *harness.Cluster, tn *harness.Tenant, count int) {
	t.Helper()
	var next atomic.Int64
	var wg sync.WaitGroup
	for i := range 16 {
		at := c.Nodes[i%len(c.Nodes)].Client(tn.Key)
		wg.Go(func() {
			for next.Add(1) <= int64(count) {
				a, err := at.Try(context.Background(), "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/say ok", nil))
				if err != nil || a.Status != 201 {
					t.Errorf("create: %d %s %v", a.Status, a.Body, err)
					return
				}
			}
		})
	}
	wg.Wait()
	if !harness.Poll(time.Duration(count)*10*time.Millisecond+bound, 100*time.Millisecond, func() bool {
		open := 0
		for _, status := range []string{"queued", "running"} {
			runs, _ := tn.Want(t, 200, "GET", "/v1/runs?status="+status, nil).At("runs").([]any)
			open += len(runs)
		}
		return open == 0
	}) {
		t.Fatal("the runs don't end")
	}
}

// Under runs load against the cluster, calls fault after a random number of acknowledged runs, and returns after another
// 100 acknowledgements.
func Under(t *testing.T, chance *rand.Rand, l *Load, workers int, fault func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	begin := 20 + chance.IntN(150)
	busy, more := make(chan struct{}), make(chan struct{})
	goal := -1
	l.onAck = func(n int) {
		if n == begin {
			close(busy)
		}
		if n == goal {
			close(more)
		}
	}
	over := make(chan struct{})
	go func() { defer close(over); l.Run(ctx, t, workers) }()
	await(t, busy, "load")
	fault()
	l.mu.Lock()
	goal = l.Acks + 100
	l.mu.Unlock()
	await(t, more, "acknowledgement after the fault")
	cancel()
	await(t, over, "end of the load")
}

func await(t *testing.T, c <-chan struct{}, what string) {
	t.Helper()
	timer := time.NewTimer(2 * bound)
	defer timer.Stop()
	select {
	case <-c:
	case <-timer.C:
		t.Fatalf("no %s within %v", what, 2*bound)
	}
}

// Pause lets real time pass, for faults that last a given time.
func Pause(d time.Duration) {
	timer := time.NewTimer(d)
	<-timer.C
}

package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// smallValue is the value of a small write.
const smallValue = "A small write stores a text of one hundred bytes, which is the same in each write and in each store."

// trio is a running cluster of three members, of AgentOS or of etcd. Members are numbered from 0.
type trio interface {
	leader() int
	pids() []int
	// end sends a signal to a member, and waits until its process has exited.
	end(member int, signal syscall.Signal)
	// restart returns once the member takes writes again.
	restart(member int)
	// write stores smallValue through a member.
	write(ctx context.Context, member int) error
}

// nodeTrio is a trio of AgentOS with default settings.
type nodeTrio struct {
	*harness.Cluster
	b       *bench
	tenant  *harness.Tenant
	clients []*harness.Client
}

// startNodeTrio starts the first node, and then the two others at once. It returns the time until all
// three vote. Unless delay is 0, messages between members take that long in each direction.
func (b *bench) startNodeTrio(build string, delay time.Duration) (*nodeTrio, time.Duration) {
	c := harness.NewOrganization(b.stage, b.binaryOf(build), &harness.Starter{}, "acme")
	for i := range 3 {
		n := c.Restored(b.stage, fmt.Sprintf("stk_n%d", i+1), "--timing=standard")
		if delay > 0 {
			n.Readdress(n.Host, "--timing=standard", "--cluster-advertise="+b.delayedLink(n.ClusterAddr(), delay))
		}
	}

	begun := time.Now()
	first := c.Nodes[0]
	first.Launch(b.stage)
	first.AwaitReady(b.stage)
	for _, n := range c.Nodes[1:] {
		n.Launch(b.stage)
	}
	c.AwaitVoters(b.stage, 3)
	took := time.Since(begun)

	t := &nodeTrio{Cluster: c, b: b, tenant: harness.NewTenant(b.stage, c.Admin(b.stage, 0), harness.UnlimitedQuotas())}
	t.clients = c.Clients(t.tenant.Key)
	for member := range 3 {
		b.awaitWrite(t, member)
	}
	return t, took
}

func (t *nodeTrio) leader() int {
	return slices.Index(t.Nodes, t.Leader(t.b.stage))
}

func (t *nodeTrio) pids() []int { return []int{t.Nodes[0].Pid(), t.Nodes[1].Pid(), t.Nodes[2].Pid()} }

func (t *nodeTrio) end(member int, signal syscall.Signal) {
	t.Nodes[member].Signal(t.b.stage, signal)
	t.Nodes[member].Wait(t.b.stage)
}

func (t *nodeTrio) restart(member int) {
	t.Nodes[member].Launch(t.b.stage)
	t.b.awaitWrite(t, member)
}

func (t *nodeTrio) write(ctx context.Context, member int) error {
	return succeeded(t.clients[member].Try(ctx, "PUT", "/v1/memory/bench/key", harness.JSON(`{"value":%q}`, smallValue)))
}

func succeeded(a harness.Answer, err error) error {
	if err == nil && a.Status >= http.StatusMultipleChoices {
		return fmt.Errorf("status %d: %s", a.Status, a.Body)
	}
	return err
}

// awaitWrite waits until a write through a member succeeds.
func (b *bench) awaitWrite(t trio, member int) {
	var err error
	writes := func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()

		err = t.write(ctx, member)
		return err == nil
	}

	if !harness.Poll(time.Minute, 20*time.Millisecond, writes) {
		b.stage.Fatalf("member %d takes no write: %v", member, err)
	}
}

func killAll(t trio) {
	for member := range 3 {
		t.end(member, syscall.SIGKILL)
	}
}

// steadyWriter begins 50 writes a second, without waiting for earlier ones. So the pauses that it sees
// don't depend on a client's timeout.
type steadyWriter struct {
	cancel context.CancelFunc
	writes sync.WaitGroup

	mu           sync.Mutex
	acknowledged time.Time // of the latest success
	newest       time.Time // the latest start of a write that has succeeded
	longestPause time.Duration
}

func startSteadyWriter(t trio, member int) *steadyWriter {
	ctx, cancel := context.WithCancel(context.Background())
	w := &steadyWriter{cancel: cancel}

	w.writes.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()

		for ; ctx.Err() == nil; <-tick.C {
			w.writes.Go(func() {
				begun := time.Now()
				if t.write(ctx, member) == nil {
					w.record(begun)
				}
			})
		}
	})
	return w
}

func (w *steadyWriter) record(begun time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.acknowledged.IsZero() {
		w.longestPause = max(w.longestPause, time.Since(w.acknowledged))
	}
	w.acknowledged = time.Now()
	if begun.After(w.newest) {
		w.newest = begun
	}
}

// await waits until a write has succeeded that began after the call.
func (w *steadyWriter) await(b *bench) {
	called := time.Now()
	wrote := func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.newest.After(called)
	}

	if !harness.Poll(time.Minute, 10*time.Millisecond, wrote) {
		b.stage.Fatal("the cluster takes no writes")
	}
}

// stop returns the longest time between two acknowledgements.
func (w *steadyWriter) stop() time.Duration {
	w.cancel()
	w.writes.Wait()
	return w.longestPause
}

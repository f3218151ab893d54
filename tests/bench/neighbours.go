package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	neighbourClients  = 64
	neighbourPassages = 24_000
)

// neighbourLoad is a request that a busy tenant's clients repeat without a pause, unless they are refused.
type neighbourLoad struct {
	name, method, path string
	body               []byte
	status             int // of a request that isn't refused with 429
}

// neighbours measures a tenant's median time for a run beside each of another tenant's loads.
func (b *bench) neighbours() {
	english := b.languages()[0]
	loads := []neighbourLoad{
		{"searches", "POST", "/v1/memory/kb:search", harness.JSON(`{"query":%q,"limit":5}`, english.text(400)), 200},
		{"lists", "GET", "/v1/memory/large", nil, 200},
		{"prompts of prose", "POST", "/v1/chat/completions", builtinChat(strings.Repeat("a word ", 140_000)), 400},
		{"prompts of addresses", "POST", "/v1/chat/completions", builtinChat(strings.Repeat("a@b.co ", 140_000)), 400},
		{"uploads of files", "POST", "/v1/files?name=a.json", harness.JSON(`{"text":%q}`, strings.Repeat("x", 500<<10)), 201},
		{"uploads of values", "PUT", "/v1/memory/large/k0", harness.JSON(`{"value":%q}`, strings.Repeat("x", 250<<10)), 200},
	}

	for _, build := range b.builds() {
		cluster := harness.NewCluster(b.stage, b.binaryOf(build), &harness.Starter{}, 1,
			"--timing=standard", "--memory-limit=1843MiB")
		admin := cluster.Admin(b.stage, 0)
		busy := harness.NewDefaultTenant(b.stage, admin)
		other := harness.NewTenant(b.stage, admin, nil)
		b.fillMemory(busy, english)

		for _, load := range loads {
			quiet := b.medianRun(other)
			stop := b.repeat(busy, load)
			beside := b.medianRun(other)
			served := stop()

			name := strings.TrimSpace(fmt.Sprintf("%s %d clients' %s: ", build, neighbourClients, load.name))
			b.table.add(name+" another tenant's run, p50", "ms", []float64{beside}, []float64{quiet}, "quiet")
			b.table.add(name+" served", "requests", []float64{served}, nil, "")
		}
		cluster.Nodes[0].Kill(b.stage)
	}
}

func builtinChat(text string) []byte {
	return harness.JSON(`{"model":"tier:fast","messages":[{"role":"user","content":%q}]}`, text)
}

// fillMemory stores the passages of the namespace kb and the values of the namespace large, and waits
// until the passages can be searched.
func (b *bench) fillMemory(t *harness.Tenant, l language) {
	const batch = 100

	for first := 0; first < neighbourPassages; first += batch {
		var changes []string
		for i := range batch {
			changes = append(changes, fmt.Sprintf(`{"key":"p%d","value":%q}`, first+i, l.text(170)))
		}
		t.Want(b.stage, 200, "POST", "/v1/memory/kb:batch", harness.JSON(`{"changes":[%s]}`, strings.Join(changes, ",")))
	}
	for i := range 33 {
		t.Want(b.stage, 201, "PUT", fmt.Sprint("/v1/memory/large/k", i), harness.JSON(`{"value":%q}`, strings.Repeat("x", 250<<10)))
	}

	searchable := func() bool { return t.Do(b.stage, "POST", "/v1/memory/kb:search", `{"query":"run"}`).Status == 200 }
	if !harness.Poll(10*time.Minute, time.Second, searchable) {
		b.stage.Fatalf("the passages can't be searched")
	}
}

// medianRun returns the median time in ms of the runs that a tenant completes in -seconds, one at a time.
func (b *bench) medianRun(t *harness.Tenant) float64 {
	var took []time.Duration
	for start := time.Now(); time.Since(start).Seconds() < b.seconds; time.Sleep(20 * time.Millisecond) {
		begun := time.Now()
		t.Complete(b.stage, "hello", nil)
		took = append(took, time.Since(begun))
	}
	return ms(median(took))
}

// repeat starts a load, and returns once its first request has been served. stop ends the load, and
// returns how many requests were served.
func (b *bench) repeat(t *harness.Tenant, load neighbourLoad) (stop func() float64) {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	var served atomic.Int64
	var body any
	if load.body != nil {
		body = load.body
	}

	for range neighbourClients {
		clients.Go(func() {
			for ctx.Err() == nil {
				a, err := t.Try(ctx, load.method, load.path, body)
				switch {
				case ctx.Err() != nil:
				case a.Status == load.status:
					served.Add(1)
				case a.Status == 429:
					time.Sleep(time.Second)
				default:
					b.stage.Errorf("%s: got %d %.200s, %v; want %d or 429", load.name, a.Status, a.Body, err, load.status)
					cancel()
				}
			}
		})
	}
	harness.Poll(time.Minute, 10*time.Millisecond, func() bool { return served.Load() > 0 || ctx.Err() != nil })

	return func() float64 {
		cancel()
		clients.Wait()
		return float64(served.Load())
	}
}

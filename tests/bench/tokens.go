package main

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// tokenBench runs workloads against the fake vendors' limits on one cluster, for tenants on the default plan.
type tokenBench struct {
	*bench
	cluster  *harness.Cluster
	record   recorder
	backends atomic.Int64 // connected so far
}

// tokens measures calls at providers that limit tokens, for one round. A build's workloads mostly
// wait, so they overlap. The greetings keep the processors busy, so they come afterwards.
func (b *bench) tokens() {
	largeFirst := slices.Concat(slices.Repeat([]int{4_000}, 10), slices.Repeat([]int{100}, 150))
	interleaved := slices.Repeat(append(slices.Repeat([]int{100}, 15), 4_000), 10)

	var rows figures
	for i, build := range b.builds() {
		var waiting, busy []func()
		var nodes []*harness.Node
		for _, size := range []int{1, 3} {
			cluster := harness.NewCluster(b.stage, b.binaryOf(build), &harness.Starter{}, size, "--timing=standard")
			nodes = append(nodes, cluster.Nodes...)

			t := &tokenBench{bench: b, cluster: cluster, record: rows.recorder(i, size)}
			waiting = append(waiting,
				t.goodput("large runs first", "openai", largeFirst),
				t.goodput("sizes interleaved", "openai", interleaved),
				t.goodput("no headers", "xai", largeFirst),
				func() { t.oversized("gemini", 15_000, 25_000) },
				func() { t.oversized("bedrock", 50_000, 55_000) },
				t.sporadic)
			busy = append(busy, t.greetings, t.concurrentGreetings)
		}

		overlap(waiting)
		overlap(busy)

		for _, n := range nodes {
			n.Kill(b.stage)
		}
		if b.stage.Failed() {
			return
		}
	}
	rows.addTo(b)
}

// caller is a tenant whose agent and direct calls use one model. It spreads its requests over the nodes.
type caller struct {
	*harness.Tenant
	stage   *harness.Stage
	ref     string
	clients []*harness.Client
}

// chat makes the caller's n-th direct call, and reports whether it was served.
func (c *caller) chat(n int, text string) bool {
	body := harness.JSON(`{"model":%q,"messages":[{"role":"user","content":%q}]}`, c.ref, text)
	return c.clients[n%len(c.clients)].Do(c.stage, "POST", "/v1/chat/completions", body).Status == http.StatusOK
}

// create creates the caller's n-th run.
func (c *caller) create(n int, text string) {
	c.clients[n%len(c.clients)].Ask(c.stage, c.Agent, text)
}

// connect makes a fake vendor at url a backend. It returns two callers of a model, once all nodes know them.
func (t *tokenBench) connect(s *vendors.Server, url, model string) (first, second *caller) {
	admin := t.cluster.Admin(t.stage, 0)
	name := fmt.Sprint("vendor-", t.backends.Add(1))

	newCaller := func() *caller {
		tenant := harness.NewDefaultTenant(t.stage, admin)
		tenant.Agent = "agt_limited"
		return &caller{Tenant: tenant, stage: t.stage, ref: name + "/" + model, clients: t.cluster.Clients(tenant.Key)}
	}
	first, second = newCaller(), newCaller()

	kind := cmp.Or(s.Service().Dialect, s.Service().Kind)
	admin.Want(t.stage, 201, "PUT", "/v1/admin/backends/"+name,
		harness.JSON(`{"backend":{"kind":%q,"url":%q,"key":%q},"tenants":[%q,%q]}`, kind, url, s.Key, first.ID, second.ID))

	for _, c := range []*caller{first, second} {
		c.Want(t.stage, 201, "PUT", "/v1/agents/"+c.Agent, harness.JSON(`{"agent":{"name":"limited","model_ref":%q}}`, c.ref))
	}

	for _, client := range second.clients {
		t.await("a node's knowledge of the backend "+name, func() bool {
			return client.Do(t.stage, "GET", "/v1/agents/"+second.Agent, nil).Status == http.StatusOK &&
				strings.Contains(string(client.Do(t.stage, "GET", "/v1/models", nil).Body), name+"/")
		})
	}
	return first, second
}

func (t *tokenBench) await(what string, done func() bool) {
	if !harness.Poll(time.Minute, 20*time.Millisecond, done) {
		t.stage.Fatalf("timed out waiting for %s", what)
	}
}

// greetings counts how many of 20 consecutive calls an entry-level account serves, for the worst of each
// vendor's chat models.
func (t *tokenBench) greetings() {
	const calls = 20

	for _, service := range vendors.Services() {
		if !service.Hosted() {
			continue
		}
		s := vendors.Start(t.stage, service.Name)
		s.LimitAsEntryAccount()

		least := calls
		for _, model := range service.ChatModels() {
			c, _ := t.connect(s, s.URL, model)
			served := 0
			for n := range calls {
				if c.chat(n, "hello") {
					served++
				}
			}
			least = min(least, served)
		}
		t.record("20 greetings at "+service.Name+": served", "", float64(least))
	}
}

// concurrentGreetings makes 20 calls at once at Bedrock, which holds the output limit of each until it ends.
func (t *tokenBench) concurrentGreetings() {
	s := vendors.Start(t.stage, "bedrock")
	s.LimitAsEntryAccount()
	s.SetDelay(time.Second)
	c, _ := t.connect(s, s.URL, s.Model)

	served := paced(20, time.Millisecond, func(n int) bool { return c.chat(n, "hello") })
	t.record("20 greetings at bedrock, all at once: served", "", served)
}

// goodput returns a workload of runs with these numbers of tokens. The limit is used up at its start,
// so that no initial burst lifts the figure.
func (t *tokenBench) goodput(name, service string, sizes []int) func() {
	const tokensPerMinute = 120_000

	s := vendors.Start(t.stage, service)
	s.SetLimits(s.Model, vendors.Limits{TokensPerMinute: tokensPerMinute})
	s.SetDelay(50 * time.Millisecond)
	c, _ := t.connect(s, s.URL, s.Model)

	return func() {
		s.Use(s.Model, tokensPerMinute)
		began := time.Now()
		for n, size := range sizes {
			c.create(n, vendors.Text(size))
		}

		// The lists of runs are read one after another, so they can miss a run that changes its status.
		harness.Poll(3*time.Minute, 20*time.Millisecond, func() bool { return len(s.Calls())-s.Refusals() >= len(sizes) })
		t.awaitCompleted(name, c.Tenant)
		took := time.Since(began)

		spent := s.Spent()
		allowed := tokensPerMinute * took.Minutes()
		t.record("token limit, "+name+": goodput", "", float64(spent.Input+spent.Output)/allowed)
		t.record("token limit, "+name+": refusals per run", "", float64(s.Refusals())/float64(len(sizes)))
	}
}

// oversized counts the served calls of one tenant after another's run has exceeded the whole limit.
func (t *tokenBench) oversized(service string, tokensPerMinute int64, size int) {
	s := vendors.Start(t.stage, service)
	s.SetLimits(s.Model, vendors.Limits{TokensPerMinute: tokensPerMinute})
	large, small := t.connect(s, s.URL, s.Model)

	if service == "bedrock" { // after an ordinary refusal, the run looks like one that only has to wait
		s.Use(s.Model, tokensPerMinute)
		small.chat(0, "hello")
		s.SetLimits(s.Model, vendors.Limits{TokensPerMinute: tokensPerMinute})
	}

	before := s.Refusals()
	large.create(0, vendors.Text(size))
	t.await("the refusal of the oversized run", func() bool { return s.Refusals() > before })

	served := paced(25, 400*time.Millisecond, func(n int) bool { return small.chat(n, "hello") })
	t.record("25 small calls beside an oversized run at "+service+": served", "", served)
}

// sporadic measures the share of calls that fail although the provider hasn't refused them, while it
// gives every twentieth a 429 without any header.
func (t *tokenBench) sporadic() {
	const calls = 200

	s := vendors.Start(t.stage, "openai")
	var arrived atomic.Int64
	var refused sync.Map // by the text of the call
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || arrived.Add(1)%20 != 0 {
			s.ServeHTTP(w, r)
			return
		}
		body, _ := io.ReadAll(r.Body)
		refused.Store(field(body, `"content":"`), true)
		http.Error(w, `{"error":{"message":"Too many requests"}}`, http.StatusTooManyRequests)
	}))
	defer front.Close()
	c, _ := t.connect(s, front.URL+s.Service().Path, s.Model)

	byNode := paced(calls, 50*time.Millisecond, func(n int) bool {
		text := fmt.Sprint("hello ", n)
		served := c.chat(n, text)
		_, byProvider := refused.Load(text)
		return !served && !byProvider
	})
	t.record("provider refuses 5 %: refused by the node", "%", 100*byNode/calls)
}

// paced starts calls at an interval, without waiting for earlier ones, and counts those that return true.
func paced(calls int, interval time.Duration, call func(n int) bool) float64 {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	var count atomic.Int64
	var all sync.WaitGroup
	for n := range calls {
		<-ticker.C
		all.Go(func() {
			if call(n) {
				count.Add(1)
			}
		})
	}
	all.Wait()
	return float64(count.Load())
}

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// growth measures the CPU time that a node with a full store spends on requests, on dispatching and when it is idle, compared with
// a hundredth of the contents.
func (b *bench) growth() {
	copier := b.testBinary("storage/replica")
	partner := harness.NewOrganization(b.stage, b.build.Binary(b.stage), &harness.Starter{}, "partner")
	partner.AddNode(b.stage, "stk_partner")
	both := pair{b.grow(copier, "small", partner, 100), b.grow(copier, "large", partner, 1)}
	for _, c := range []*harness.Cluster{partner, both[0].Cluster, both[1].Cluster} {
		defer c.Nodes[0].Kill(b.stage)
	}
	both[1].settle(both[0])
	b.comparePages(both)
	small, large := both[0].idle(time.Minute), both[1].idle(time.Minute)
	b.table.add("full store: an idle minute", "ms", []float64{ms(large)}, []float64{ms(small)}, "a hundredth")
	for _, q := range questions() {
		b.compare(q.name, both, func(g *grown) float64 { return g.cost(q, b.seconds/10) })
		if q.writes {
			both[1].settle(both[0])
		}
	}
	b.compare("scrape the metrics", both, (*grown).scrape)
	b.compare("dispatch a queued run", both, (*grown).dispatch)
	for _, g := range both {
		g.drain(false)
		g.await(0)
	}
	b.compare("a run, from the request to its end", both, func(g *grown) float64 {
		_, each := b.costing(runsOrder(g.tenant, "runs", "hello", 1, b.seconds/3), g.Nodes[0].Pid())
		return each
	})
}

// pair is a node with little in its store, and one with much.
type pair [2]*grown

// compare measures a cost of both nodes in turn, in milliseconds.
func (b *bench) compare(name string, both pair, cost func(*grown) float64) {
	var took [2][]float64
	for range b.rounds {
		for i, g := range both {
			took[i] = append(took[i], cost(g))
		}
	}
	b.table.add("full store: "+name, "ms", took[1], took[0], "a hundredth")
	b.table.flush(os.Stdout)
}

// settle waits until the node has tried all its peers once, and otherwise done what follows a start.
// An idle node's CPU time depends on the machine, so the smaller node is the measure.
func (g *grown) settle(small *grown) {
	for begun := time.Now(); time.Since(begun) < 10*time.Minute; {
		before := small.cpu()
		if used := g.idle(5 * time.Second); used < (small.cpu()-before)*3/2 {
			return
		}
	}
	g.b.stage.Fatalf("%s is never idle", g.Organization)
}

// idle returns the CPU time that the node uses within d.
func (g *grown) idle(d time.Duration) time.Duration {
	before := g.cpu()
	time.Sleep(d)
	return g.cpu() - before
}

// cpu returns the CPU time that the node has used.
func (g *grown) cpu() time.Duration {
	used, err := harness.CPU(g.Nodes[0].Pid())
	g.b.check(err)
	return used
}

// question is a request whose cost must not depend on what else is stored. In path and body, {agent} and {ended} stand for an
// agent and for a run that has ended.
type question struct {
	name, method, path string
	body               any
	admin              bool // asked by the platform's administrator
	writes             bool // its compactions must end before the next question, or they count as that one's
}

func questions() []question {
	hello := map[string]any{"model": "tier:fast", "messages": []any{map[string]any{"role": "user", "content": "hello"}}}
	placed := map[string]any{"run_request": harness.Body("hello", map[string]any{"agent_id": "{agent}"})}
	return []question{
		{name: "create a run", method: "POST", path: "/v1/agents/{agent}/runs", body: lasting(), writes: true},
		{name: "get a run", method: "GET", path: "/v1/runs/{ended}"},
		{name: "get its events", method: "GET", path: "/v1/runs/{ended}/events"},
		{name: "list runs", method: "GET", path: "/v1/runs"},
		{name: "list queued runs", method: "GET", path: "/v1/runs?status=queued"},
		{name: "list running runs", method: "GET", path: "/v1/runs?status=running"},
		{name: "list running runs with a common label", method: "GET", path: "/v1/runs?status=running&label=team:a"},
		{name: "list queued runs with a common label", method: "GET", path: "/v1/runs?status=queued&label=team:a"},
		{name: "list an agent's failed runs", method: "GET", path: "/v1/runs?status=failed&agent_id={agent}"},
		{name: "get an agent", method: "GET", path: "/v1/agents/{agent}"},
		{name: "list agents", method: "GET", path: "/v1/agents"},
		{name: "chat", method: "POST", path: "/v1/chat/completions", body: hello, writes: true},
		{name: "get the usage", method: "GET", path: "/v1/usage"},
		{name: "explain a route", method: "POST", path: "/v1/federation/routes:explain", body: placed},
		{name: "get the capabilities", method: "GET", path: "/v1/peer/capabilities"},
		{name: "list tenants", method: "GET", path: "/v1/admin/tenants", admin: true},
		{name: "list audit records", method: "GET", path: "/v1/admin/audit", admin: true},
		{name: "get the cluster", method: "GET", path: "/v1/admin/cluster", admin: true},
		{name: "list peers", method: "GET", path: "/v1/federation/peers", admin: true},
		{name: "list peerings", method: "GET", path: "/v1/federation/peerings", admin: true},
	}
}

// cost returns the CPU time that the node spends on one request, in milliseconds.
func (g *grown) cost(q question, seconds float64) float64 {
	names := strings.NewReplacer("{agent}", g.tenant.Agent, "{ended}", g.ended)
	client := g.tenant.Client
	if q.admin {
		client = g.admin
	}
	var body any
	if q.body != nil {
		text, err := json.Marshal(q.body)
		g.b.check(err)
		body = json.RawMessage(names.Replace(string(text)))
	}
	before, count := g.cpu(), 0
	for begun := time.Now(); count < 3 || time.Since(begun).Seconds() < seconds; count++ {
		a := client.Do(g.b.stage, q.method, names.Replace(q.path), body)
		if a.Status/100 != 2 {
			g.b.stage.Fatalf("%s: %d %s", q.name, a.Status, a.Body)
		}
	}
	return ms(g.cpu()-before) / float64(count)
}

// scrape returns the CPU time that the node spends on one request for its metrics, in milliseconds.
func (g *grown) scrape() float64 {
	metrics := harness.NewClient(g.Nodes[0].AdminURL(), "")
	defer metrics.Close()

	before := g.cpu()
	metrics.Want(g.b.stage, 200, "GET", "/metrics", nil)
	return ms(g.cpu() - before)
}

// dispatch lets the node work on its queue for a moment. It returns the CPU time per run, in milliseconds.
func (g *grown) dispatch() float64 {
	const some = manyQueued / 100
	waiting := g.unfinished()
	if waiting < some {
		g.enqueue(some - waiting)
		waiting = some
	}
	before := g.cpu()
	g.drain(false)
	g.await(waiting - some)
	g.drain(true)
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		list := g.tenant.Want(g.b.stage, 200, "GET", "/v1/runs?status=running&limit=100", nil)
		running, _ := list.At("runs").([]any)
		for i := range running {
			if list.Str(fmt.Sprintf("runs.%d.waiting.for", i)) != "worker" { // a run that a drained node gives back waits for another
				return false
			}
		}
		return true
	}) {
		g.b.stage.Fatal("runs stay running")
	}
	return ms(g.cpu()-before) / float64(waiting-g.unfinished())
}

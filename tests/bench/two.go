package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// two holds two paired organisations with one node each, sharing this machine's disk, and a tenant in each. acme's tenant may
// act as globex's tenant, and has a route to globex's agent.
type two struct {
	acme, globex   *harness.Cluster
	tenant, theirs *harness.Tenant
	slots          *int // max_concurrent_runs of the grant, or nil
}

func (b *bench) organisations() *two {
	if b.two == nil {
		b.two = b.newTwo(nil, nil, "")
	}
	return b.two
}

// newTwo starts and pairs two organisations, with further flags for their nodes. url is that of acme's web listener, or "".
func (b *bench) newTwo(acme, globex []string, url string) *two {
	t := b.startTwo(acme, globex)
	t.pair(b, url)
	return t
}

// startTwo starts two organisations that are not paired yet.
func (b *bench) startTwo(acme, globex []string) *two {
	return b.startTwoOf(b.build.Binary(b.stage), acme, globex)
}

// startTwoOf is startTwo with another binary.
func (b *bench) startTwoOf(binary string, acme, globex []string) *two {
	t, starter := &two{}, &harness.Starter{}
	for _, o := range []struct {
		name    string
		args    []string
		cluster **harness.Cluster
		tenant  **harness.Tenant
	}{{"acme", acme, &t.acme, &t.tenant}, {"globex", globex, &t.globex, &t.theirs}} {
		c := harness.NewOrganization(b.stage, binary, starter, o.name)
		c.AddNode(b.stage, "stk_"+o.name, o.args...)
		*o.cluster = c
		var err error
		*o.tenant, err = harness.MakeTenant(c.Admin(b.stage, 0), nil)
		b.check(err)
	}
	return t
}

// pair pairs the two organisations and waits until a run can be forwarded.
func (t *two) pair(b *bench, url string) {
	const peerings = "/v1/federation/peerings"
	ours, theirs := t.acme.Admin(b.stage, 0), t.globex.Admin(b.stage, 0)
	invited := ours.Want(b.stage, 201, "POST", peerings, harness.JSON(`{"url":%q}`, url))
	id := invited.Str("peering.peering_id")
	theirs.Want(b.stage, 201, "POST", peerings, map[string]any{"token": invited.Str("token"), "expect_fingerprint": invited.Str("peering.fingerprints.ours")})
	theirs.PutOpenExports(b.stage, 200, id, []any{map[string]any{
		"tenant_id": t.tenant.ID, "local_tenant_id": t.theirs.ID, "quotas": map[string]*int{"max_concurrent_runs": t.slots},
		"scopes": []string{"runs:create", "runs:read", "runs:cancel", "events:read", "tools:invoke", "models:invoke", "memory:read", "memory:write"},
	}})
	t.tenant.Want(b.stage, 201, "PUT", "/v1/federation/routes/rte_bench", map[string]any{"route": map[string]any{
		"match": map[string]any{"agent_id": t.theirs.Agent}, "targets": []any{map[string]any{"organization": "globex"}},
	}})
	var last harness.Answer
	if !harness.Poll(30*time.Second, 50*time.Millisecond, func() bool {
		last = t.tenant.Do(b.stage, "POST", t.across(), harness.Body("hello", nil))
		return last.Status == 201
	}) {
		b.stage.Fatalf("no run goes across: %d %s", last.Status, last.Body)
	}
	_, err := t.tenant.TryJournal(last.Str("run.run_id"), 30*time.Second)
	b.check(err)
}

// across returns the path on which acme's tenant creates a run that globex executes.
func (t *two) across() string { return "/v1/agents/" + t.theirs.Agent + "/runs" }

// order returns an order for acme's own runs, with the path of the forwarded ones as Other.
func (t *two) order(b *bench, do, text string, connections int) order {
	o := runsOrder(t.tenant, do, text, connections, b.seconds)
	o.Other = t.across()
	return o
}

// links returns the current and recently closed connections to globex's federation listener, identified by the caller's address
// and port.
func (t *two) links(b *bench) map[string]bool {
	port := fmt.Sprintf(":%04X", t.globex.Nodes[0].Port+1)
	text, err := os.ReadFile("/proc/net/tcp")
	b.check(err)
	out := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) < 4 || f[3] == "0A" { // listening socket
			continue
		}
		for i, end := range f[1:3] {
			if strings.HasSuffix(end, port) {
				out[f[2-i]] = true
			}
		}
	}
	return out
}

// opened calls do and returns how many connections to globex's federation listener were opened in the meantime. Closed
// connections remain visible for a minute, so none is missed.
func (t *two) opened(b *bench, do func()) (n int) {
	before := t.links(b)
	do()
	for port := range t.links(b) {
		if !before[port] {
			n++
		}
	}
	return n
}

// bareTLS starts an echo server over mutual TLS, with acme's own certificate on both sides, and returns an order for it. The
// request is as large as that for forwarding a small run.
func (b *bench) bareTLS(t *two) order {
	dir := filepath.Join(t.acme.Nodes[0].DataDir, "trust")
	p := proof{filepath.Join(dir, "node.crt"), filepath.Join(dir, "node.key"), filepath.Join(dir, "ca.crt")}
	addr, _ := b.serve("baselinetls", p.Cert, p.Key, p.CA)
	body, _ := json.Marshal(harness.Body(strings.Repeat("x", 2<<10), nil))
	return order{Do: "post", Addr: addr, Path: "/echo", Body: string(body), Connections: 1, Seconds: min(b.seconds, 1), TLS: &p}
}

// forward measures the cost of having another organisation execute a run, from the 201 response to the end, with one caller.
// Local and forwarded runs alternate.
func (b *bench) forward() {
	t := b.organisations()
	bare := b.bareTLS(t)
	var f forwarding
	for range b.rounds {
		sync := b.fdatasync(t.acme.Nodes[0].DataDir)
		tripped := b.load(bare)
		var r result
		links := t.opened(b, func() { r = b.load(t.order(b, "turns", "hello", 1)) })
		f.add(sync, median(tripped.Took), &r, links)
	}
	f.report(&b.table)
	b.forwardMany(t)
}

// forwarding holds the results of each round of forward, in ms except for links, which is a count.
type forwarding struct {
	sync, trip, local, routed, added, started, bound, seen, seenHere, ended, endedHere, links []float64
}

func (f *forwarding) add(sync, trip time.Duration, r *result, links int) {
	here, there := &r.Turns[0], &r.Turns[1]
	local, routed := ms(median(here.Created)), ms(median(there.Created))
	f.sync, f.trip = append(f.sync, ms(sync)), append(f.trip, ms(trip))
	f.local, f.routed, f.added = append(f.local, local), append(f.routed, routed), append(f.added, routed-local)
	f.started, f.bound = append(f.started, ms(middling(there.Started))), append(f.bound, 2.5*ms(trip)+2*local)
	f.seen, f.seenHere = append(f.seen, ms(median(there.Seen))), append(f.seenHere, ms(median(here.Seen)))
	f.ended, f.endedHere = append(f.ended, ms(median(there.Ended))), append(f.endedHere, ms(median(here.Ended)))
	f.links = append(f.links, float64(links))
}

func (f *forwarding) report(t *table) {
	t.add("fdatasync of 1 KiB, p50", "ms", f.sync, nil, "")
	t.add("bare mutual TLS: echo of 2 KiB, p50", "ms", f.trip, nil, "")
	t.add("local create, c=1, else idle, p50", "ms", f.local, nil, "")
	t.add("routed create, c=1, else idle, p50", "ms", f.routed, f.local, "local create")
	t.add("what a route adds to the 201", "ms", f.added, f.sync, "fdatasync")
	t.add("routed: created → started at the peer, middle half", "ms", f.started, f.bound, "(2.5 × bare + 2 × local create)")
	t.add("local: 201 → started seen, p50", "ms", f.seenHere, nil, "")
	t.add("routed: 201 → started seen at the origin, p50", "ms", f.seen, f.seenHere, "local")
	t.add("local run to its final event, c=1, p50", "ms", f.endedHere, nil, "")
	t.add("routed run to its final event, c=1, p50", "ms", f.ended, f.endedHere, "local")
	t.add("connections opened to the peer meanwhile, c=1", "", f.links, nil, "")
}

// middling returns the mean of the middle half of d. A median would keep the millisecond resolution of the events' timestamps.
func middling(d []time.Duration) time.Duration {
	d = slices.Sorted(slices.Values(d))
	d = d[len(d)/4 : len(d)-len(d)/4]
	var sum time.Duration
	for _, one := range d {
		sum += one
	}
	return sum / time.Duration(max(1, len(d)))
}

// forwardMany measures complete runs per second with 64 callers, alternating between local and forwarded runs. The first round
// of each is discarded, because the connections are opened in it.
func (b *bench) forwardMany(t *two) {
	const callers = 64
	pids := []int{t.acme.Nodes[0].Pid(), t.globex.Nodes[0].Pid()}
	local, routed := t.order(b, "runs", threeSteps, callers), t.order(b, "runs", threeSteps, callers)
	routed.Path = routed.Other
	var here, there, cpuHere, cpuThere, links []float64
	for i := range b.rounds + 1 {
		o, cost := b.costing(local, pids...)
		var r result
		var costThere float64
		n := t.opened(b, func() { r, costThere = b.costing(routed, pids...) })
		if i == 0 {
			continue
		}
		here, there, links = append(here, rate(o)), append(there, rate(r)), append(links, 1000*float64(n)/float64(r.Count))
		cpuHere, cpuThere = append(cpuHere, cost), append(cpuThere, costThere)
	}
	b.table.add("local: three-step runs, c=64", "1/s", here, nil, "")
	b.table.add("routed: three-step runs, c=64", "1/s", there, here, "local")
	b.table.add("local: processor time per run", "ms", cpuHere, nil, "")
	b.table.add("routed: processor time per run, both nodes", "ms", cpuThere, cpuHere, "local")
	b.table.add("connections opened to the peer per 1,000 runs, c=64", "", links, nil, "")
	if b.profile == "" {
		return
	}
	for _, c := range []*harness.Cluster{t.acme, t.globex} {
		b.writeProfile("."+c.Organization, c.Nodes[0].AdminURL(), routed)
	}
}

// watchTwo measures how many frames per second of a run executed by globex are delivered to many watchers, alternating between
// watchers at acme and at globex, and how many streams acme opened for them.
func (b *bench) watchTwo() {
	t := b.organisations()
	for _, watchers := range slices.Compact([]int{min(100, b.watchers), b.watchers}) {
		var origin, executor, streams []float64
		for range b.rounds {
			n := t.streams(b)
			o := t.fan(b, t.tenant, watchers)
			after := t.streams(b)
			e := t.fan(b, t.theirs, watchers)
			origin, executor, streams = append(origin, rate(o)), append(executor, rate(e)), append(streams, after-n)
		}
		b.table.add(fmt.Sprintf("at the executor: frames to %d watchers", watchers), "1/s", executor, nil, "")
		b.table.add(fmt.Sprintf("at the origin: frames to %d watchers", watchers), "1/s", origin, executor, "executor")
		b.table.add("streams opened at the executor for them", "", streams, nil, "")
	}
}

// fan starts a longer run at globex and measures its delivery to many watchers of the given tenant, which may be on either
// side.
func (t *two) fan(b *bench, watching *harness.Tenant, watchers int) result {
	const calls = 60
	body := harness.Body(fmt.Sprintf("/wait %ds\n", 1+watchers/200)+strings.Repeat("/call tool.echo {}\n", calls)+"/say done", map[string]any{
		"run_options": map[string]any{"max_steps": 4 * calls},
	})
	id := t.tenant.Want(b.stage, 201, "POST", t.across(), body).Str("run.run_id")
	if !harness.Poll(time.Minute, 5*time.Millisecond, func() bool {
		return watching.Do(b.stage, "GET", "/v1/runs/"+id, nil).Status == 200
	}) {
		b.stage.Fatal("the run did not arrive")
	}
	return b.load(order{Do: "fan", Addr: watching.Addr(), Path: "/v1/runs/" + id + "/events", Key: watching.Key, Connections: watchers})
}

var noStreams = regexp.MustCompile(`(?m)^agentos_event_streams(\{.*\})? 0$`)

// streams returns how many event streams have ended at globex. It waits until none is open and the count is stable.
func (t *two) streams(b *bench) (n float64) {
	admin := harness.NewClient(t.globex.Nodes[0].AdminURL(), "")
	defer admin.Close()
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		return noStreams.Match(admin.Want(b.stage, 200, "GET", "/metrics", nil).Body)
	}) {
		b.stage.Fatal("event streams stay open at the executor")
	}
	for last := -1.0; n != last; {
		last = n
		settle := time.NewTimer(100 * time.Millisecond)
		<-settle.C
		n = t.streamsNow(b)
	}
	return n
}

func (t *two) streamsNow(b *bench) (n float64) {
	text := harness.NewClient(t.globex.Nodes[0].AdminURL(), "").Want(b.stage, 200, "GET", "/metrics", nil).Body
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "} ")
		if strings.HasPrefix(name, "agentos_http_requests_total{") && (strings.Contains(name, `/events"`) || strings.Contains(name, `runs:forward"`)) {
			var one float64
			_, err := fmt.Sscan(value, &one)
			b.check(err)
			n += one
		}
	}
	return n
}

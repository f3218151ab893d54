package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// bench runs the selected benchmarks.
type bench struct {
	rounds   int
	seconds  float64
	watchers int
	idle     int
	size     int
	clients  int
	json     string
	profile  string
	only     string
	base     string
	peers    bool
	peerDir  string // where the peers are installed; set only inside their network namespace

	cranfield string // directory of the test collection

	// operations, if set, replaces the duration of every load by a count for each connection.
	operations int

	stage  *harness.Stage
	build  harness.Build
	node   *harness.Deployment
	tenant *harness.Tenant
	three  *three // created on first use
	two    *two   // created on first use
	bare   string // address of the baseline server
	table  table

	// These are created on first use.
	models     string // address of the fake model server
	baseBinary string
	started    map[int][]*subject // by number of nodes
}

// measure is one benchmark.
type measure struct {
	name string
	run  func()
	node bool // needs the single node and the baseline server
}

func (b *bench) measures() []measure {
	return []measure{
		{"growth", b.growth, false}, // first, while few other nodes run
		{"create", b.create, true},
		{"creates", b.createMany, true},
		{"run", b.complete, true},
		{"runs", b.completeMany, true},
		{"fan", b.fanOut, true},
		{"idle", b.idleStreams, false},
		{"restart", b.restart, true},
		{"console", b.console, true},
		{"conversation", b.conversation, false},
		{"members", b.memberList, false},
		{"customers", b.customers, false},
		{"history", b.history, false},
		{"create3", b.createThree, true},
		{"runs3", b.completeThree, true},
		{"cluster", b.clusterBasics, false},
		{"loop", b.toolLoop, false},
		{"streaming", b.streamingRuns, false},
		{"slow", b.slowCalls, false},
		{"steps", b.threeStepRuns, false},
		{"result", b.resultRuns, false},
		{"steps3", b.threeStepRunsOnThree, false},
		{"chat", b.gateway, false},
		{"chat3", b.gatewayOnThree, false},
		{"budgets", b.budgets, false},
		{"formats", b.formats, false},
		{"stored", b.storedResponses, false},
		{"routed", b.routedRuns, false},
		{"across", b.across, false},
		{"limits", b.limits, false},
		{"failover", b.failover, false},
		{"parties", b.parties, false},
		{"tokens", b.tokens, false},
		{"distant", b.distant, false},
		{"forward", b.forward, false},
		{"tunnel", b.tunnel, false},
		{"receipts", b.receipts, false},
		{"watch2", b.watchTwo, false},
		{"raft", b.raft, false},
		{"gossip", b.gossip, false},
		{"redaction", b.redaction, false},
		{"ranking", b.ranking, false},
		{"search", b.search, false},
		{"hybrid", b.hybrid, false},
	}
}

// onRequest returns the measures that run only if -only names them.
func (b *bench) onRequest() []measure {
	return []measure{
		{"aged", b.aged, false},
		{"overload", b.overload, false},
		{"neighbours", b.neighbours, false},

		{"sellers", b.sellers, false},
		{"elections", b.electionsUnderLoad, false},
		{"elections-link", b.electionsOnSlowLink, false},
	}
}

// chosen returns the benchmarks selected by -only, or the default ones.
func (b *bench) chosen() ([]measure, error) {
	all := b.measures()
	if b.only == "" {
		return all, nil
	}

	all = append(all, b.onRequest()...)
	var out []measure
	for name := range strings.SplitSeq(b.only, ",") {
		i := slices.IndexFunc(all, func(m measure) bool { return m.name == name })
		if i < 0 {
			return nil, fmt.Errorf("no such measure: %q", name)
		}
		out = append(out, all[i])
	}
	return out, nil
}

func (b *bench) all() {
	chosen, err := b.chosen()
	b.check(err)
	b.stage.Cleanup(b.build.Close)
	if b.peerDir != "" {
		b.command("", "ip", "link", "set", "lo", "up")
	} else if b.peers {
		b.isolate()
		return
	}
	if slices.ContainsFunc(chosen, func(m measure) bool { return m.node }) {
		b.startNode()
	}
	b.table.begin(b.rounds, b.seconds)
	for _, m := range chosen {
		m.run()
		b.table.flush(os.Stdout)
	}
	if b.profile != "" && b.node != nil {
		b.writeProfile("", b.node.Node().AdminURL, b.runsOrder("runs", threeSteps, 64))
	}
	if b.json != "" {
		text, err := json.MarshalIndent(&b.table, "", "  ")
		b.check(err)
		b.check(os.WriteFile(b.json, append(text, '\n'), 0o644))
	}
}

// startNode starts the single node, with a tenant in it, and the baseline server.
func (b *bench) startNode() {
	b.node = harness.Up(b.stage, b.build.Binary(b.stage))
	var err error
	b.tenant, err = harness.MakeTenant(b.node.Admin(b.stage), nil)
	b.check(err)
	b.bare, _ = b.serve("baseline")
}

// runsOrder returns an order that creates runs on the single node.
func (b *bench) runsOrder(do, text string, connections int) order {
	return runsOrder(b.tenant, do, text, connections, b.seconds)
}

func runsOrder(t *harness.Tenant, do, text string, connections int, seconds float64) order {
	body, _ := json.Marshal(harness.Body(text, nil))
	return order{
		Do: do, Addr: t.Addr(), Path: "/v1/agents/" + t.Agent + "/runs", Watch: "/v1/runs/", Key: t.Key,
		Body: string(body), Connections: connections, Seconds: seconds,
	}
}

func (b *bench) echoOrder(connections int) order {
	body, _ := json.Marshal(harness.Body("hello", nil))
	return order{Do: "post", Addr: b.bare, Path: "/echo", Body: string(body), Connections: connections, Seconds: b.seconds}
}

// drained waits until the node has no queued or running runs.
func (b *bench) drained() {
	for _, status := range []string{"queued", "running"} {
		if !harness.Poll(5*time.Minute, 20*time.Millisecond, func() bool {
			runs, _ := b.tenant.Do(b.stage, "GET", "/v1/runs?limit=1&status="+status, nil).At("runs").([]any)
			return len(runs) == 0
		}) {
			b.stage.Fatalf("runs stay %s", status)
		}
	}
}

// writeProfile writes a CPU profile of the node with this admin listener, recorded while o is executed. suffix is appended to the name of
// the file.
func (b *bench) writeProfile(suffix, adminURL string, o order) {
	got := make(chan harness.Answer, 1)
	go func() {
		got <- harness.NewClient(adminURL, "").Do(b.stage, "GET", fmt.Sprintf("/debug/pprof/profile?seconds=%d", max(1, int(b.seconds)-1)), nil)
	}()
	o.Seconds++
	b.load(o)
	b.check(os.WriteFile(b.profile+suffix, (<-got).Body, 0o644))
}

func ms(d time.Duration) float64 { return float64(d) / 1e6 }

func rate(r result) float64 { return float64(r.Count) / r.Elapsed.Seconds() }

func median(d []time.Duration) time.Duration { return quantile(d, 0.5) }

func quantile(d []time.Duration, q float64) time.Duration {
	if len(d) == 0 {
		return 0
	}
	d = slices.Sorted(slices.Values(d))
	return d[min(len(d)-1, int(q*float64(len(d))))]
}

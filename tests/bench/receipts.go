package main

import (
	"regexp"
	"strconv"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// receipts measures forwarded runs per second with 64 callers, and the size of their receipts. The
// first round opens the connections, and is discarded.
func (b *bench) receipts() {
	pair := b.startTwo(nil, nil)
	pair.pair(b, "")

	var rates, costs []float64
	for round := range b.rounds + 1 {
		if perSecond, cost := pair.withLines(b, pair.routed(b)); round > 0 {
			rates, costs = append(rates, perSecond), append(costs, cost)
		}
	}
	b.table.add("with receipts: routed three-step runs, c=64", "1/s", rates, nil, "")
	b.table.add("processor time per run until the last countersignature, both nodes", "ms", costs, nil, "")

	if b.profile != "" {
		for _, c := range []*harness.Cluster{pair.acme, pair.globex} {
			b.writeProfile("."+c.Organization, c.Nodes[0].AdminURL(), pair.routed(b))
		}
		time.Sleep(receiptsSettle)
	}
	pair.measureLedgers(b)
}

func (t *two) routed(b *bench) order {
	o := t.order(b, "runs", threeSteps, 64)
	o.Path = o.Other
	return o
}

// withLines returns the rate of forwarded runs, and their CPU time in ms. That includes the work on
// their receipts after the load has ended, which must not fall into the next round.
func (t *two) withLines(b *bench, o order) (perSecond, cost float64) {
	used := func() (sum time.Duration) {
		for _, c := range []*harness.Cluster{t.acme, t.globex} {
			d, err := harness.CPU(c.Nodes[0].Pid())
			b.check(err)
			sum += d
		}
		return sum
	}
	before := used()
	r := b.load(o)
	time.Sleep(receiptsSettle)
	return rate(r), ms(used()-before) / float64(r.Count)
}

// receiptsSettle covers a second each for the last lines, their page and its countersignature.
const receiptsSettle = 4 * time.Second

var completedRuns = regexp.MustCompile(`(?m)^agentos_runs_total\{status="completed"\} (\S+)$`)

// measureLedgers stops both nodes, and reports the bytes of their ledgers' keys and values per run.
func (t *two) measureLedgers(b *bench) {
	metrics := harness.NewClient(t.globex.Nodes[0].AdminURL(), "").Want(b.stage, 200, "GET", "/metrics", nil).Body
	found := completedRuns.FindSubmatch(metrics)
	if found == nil {
		b.stage.Fatalf("the executor has completed no run")
	}
	runs, err := strconv.ParseFloat(string(found[1]), 64)
	b.check(err)
	sizer := b.testBinary("storage/replica")
	for _, c := range []*harness.Cluster{t.acme, t.globex} {
		c.Nodes[0].Stop(b.stage)
		size, err := strconv.ParseFloat(b.inStore(sizer, "size", c.Nodes[0].DataDir, storeOrder{Prefix: "ledger/"}), 64)
		b.check(err)
		b.table.add("stored per receipt at "+c.Organization, "bytes", []float64{size / runs}, nil, "")
	}
}

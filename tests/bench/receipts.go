package main

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// receiptsVersion is the first store version with receipts.
const receiptsVersion = 9

// receipts measures forwarded runs per second with 64 callers, alternating between two organisations
// with receipts and two that run the same code at the store version before them. The first round of
// each opens the connections, and is discarded.
func (b *bench) receipts() {
	root, err := harness.Root()
	b.check(err)
	var pairs [2]*two
	for i, version := range []int{receiptsVersion - 1, receiptsVersion} {
		binary := harness.Compile(b.stage, root, "./cmd/agentos", "agentos", fmt.Sprint("-X main.storeVersion=", version))
		pairs[i] = b.startTwoOf(binary, nil, nil)
		pairs[i].pair(b, "")
	}
	var rates, costs [2][]float64
	for round := range b.rounds + 1 {
		for turn := range pairs {
			i := (turn + round) % 2 // neither always follows the other
			if perSecond, cost := pairs[i].withLines(b, pairs[i].routed(b)); round > 0 {
				rates[i], costs[i] = append(rates[i], perSecond), append(costs[i], cost)
			}
		}
	}
	b.table.add("without receipts: routed three-step runs, c=64", "1/s", rates[0], nil, "")
	b.table.add("with receipts", "1/s", rates[1], rates[0], "without")
	b.table.add("without receipts: processor time per run, both nodes", "ms", costs[0], nil, "")
	b.table.add("with receipts, until the last countersignature", "ms", costs[1], costs[0], "without")
	with := pairs[1]
	if b.profile != "" {
		for _, c := range []*harness.Cluster{with.acme, with.globex} {
			b.writeProfile("."+c.Organization, c.Nodes[0].AdminURL(), with.routed(b))
		}
		time.Sleep(receiptsSettle)
	}
	with.measureLedgers(b)
}

func (t *two) routed(b *bench) order {
	o := t.order(b, "runs", threeSteps, 64)
	o.Path = o.Other
	return o
}

// withLines returns the rate of forwarded runs, and their CPU time in ms. That includes the work on
// their receipts after the load has ended, which must not fall into the other pair's round.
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

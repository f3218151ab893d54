package main

import (
	"context"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// memberDelay is the delay in each direction between the members of electionsOnSlowLink.
const memberDelay = 100 * time.Millisecond

// electionsUnderLoad counts the elections of ten minutes in which clients keep the processors busy.
func (b *bench) electionsUnderLoad() { b.countElections("overload", b.duration(200), 0, b.clients) }

// electionsOnSlowLink counts the elections of two minutes on a slow link.
func (b *bench) electionsOnSlowLink() {
	b.countElections("100 ms link", b.duration(40), memberDelay, 0)
}

// countElections runs a cluster of each build at the same time. Each has this many clients that create
// runs. Steady writes go on for the first half of the time; without clients, the second half is idle.
func (b *bench) countElections(name string, length, delay time.Duration, clients int) {
	var trios []*nodeTrio
	for _, build := range b.builds() {
		t, _ := b.startNodeTrio(build, delay)
		defer killAll(t)
		trios = append(trios, t)
	}

	ctx, cancel := context.WithTimeout(context.Background(), length)
	defer cancel()

	var load sync.WaitGroup
	var terms []int
	var writers []*steadyWriter
	for _, t := range trios {
		terms = append(terms, t.term())
		writers = append(writers, startSteadyWriter(t, (t.leader()+1)%3))
		for i := range clients {
			load.Go(func() { t.createRuns(ctx, i%3) })
		}
	}

	var elections, pauses series
	time.Sleep(length / 2)
	for i, w := range writers {
		pauses[i] = []float64{ms(w.stop())}
	}

	<-ctx.Done()
	load.Wait()
	for i, t := range trios {
		elections[i] = []float64{float64(t.term() - terms[i])}
	}

	b.addSeries(name+": elections in "+length.String(), "terms", elections)
	b.addSeries(name+": longest time without a write", "ms", pauses)
}

// createRuns creates runs through a member, and waits for each, until ctx ends. It ignores failures.
func (t *nodeTrio) createRuns(ctx context.Context, member int) {
	path := "/v1/agents/" + t.tenant.Agent + "/runs"
	for ctx.Err() == nil {
		err := succeeded(t.clients[member].Try(ctx, "POST", path, harness.Body(threeSteps, nil), "Prefer", "wait=60"))
		if err != nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// term returns the highest raft term of the members.
func (t *nodeTrio) term() (highest int) {
	metric := regexp.MustCompile(`(?m)^agentos_raft_term (\d+)$`)
	for _, n := range t.Nodes {
		admin := harness.NewClient(n.AdminURL(), "")
		match := metric.FindSubmatch(admin.Want(t.b.stage, 200, "GET", "/metrics", nil).Body)
		admin.Close()
		if match == nil {
			t.b.stage.Fatalf("%s reports no term", n.Name)
		}

		term, err := strconv.Atoi(string(match[1]))
		t.b.check(err)
		highest = max(highest, term)
	}
	return highest
}

package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// agentRuns measures the rate and the CPU time of runs with a fake model, alternating between builds.
func (b *bench) agentRuns(name, model string, nodes, connections int, peers ...*peer) {
	b.alternate(name, "."+model, nodes, peers, func(s *subject) order { return s.runs(b, model, connections) })
}

// alternate is agentRuns for any order. profile is the suffix of the profile's file.
func (b *bench) alternate(name, profile string, nodes int, peers []*peer, runs func(*subject) order) {
	var rates, cpu series
	for range b.rounds {
		for i, s := range b.subjects(nodes) {
			r, each := b.costing(runs(s), s.pids()...)
			s.noneFailed(b)
			rates[i], cpu[i] = append(rates[i], rate(r)), append(cpu[i], each)
		}
		b.measurePeers(peers)
	}
	b.addSeries(name+": runs", "1/s", rates)
	b.addPeers(name+": runs", rates[0], peers)
	b.addSeries(name+": CPU per run", "ms", cpu)
	b.compareSubjects(name+": CPU per run", profile, nodes, runs)
}

func (b *bench) toolLoop() { b.agentRuns("20-turn tool loop, c=16", loopModel, 1, 16) }

func (b *bench) threeStepRuns() {
	peers, stop := b.workflowPeers(64)
	defer stop()
	b.agentRuns("three steps over HTTP, c=64", threeModel, 1, 64, peers...)
}

func (b *bench) threeStepRunsOnThree() {
	b.agentRuns("three steps over HTTP, three nodes, c=64", threeModel, 3, 64)
}

// slowRuns is how many runs slowCalls creates.
const slowRuns = 5000

// slowCalls measures how many runs a new node takes into a model call that doesn't return, and its
// resident memory then.
func (b *bench) slowCalls() {
	var inside, resident series
	for range min(b.rounds, 3) {
		for i, build := range b.builds() {
			s := b.newSubject(build, 1)
			o := s.runs(b, slowModel, 50)
			o.Do, o.Each, o.Seconds = "post", slowRuns/o.Connections, 600
			b.load(o)
			held := b.settledCalls()
			rss, err := harness.RSS(s.Nodes[0].Pid())
			b.check(err)
			s.noneFailed(b)
			s.Nodes[0].Kill(b.stage)
			inside[i], resident[i] = append(inside[i], float64(held)), append(resident[i], float64(rss)/(1<<20))
		}
	}
	b.addSeries(fmt.Sprintf("%d slow runs: inside a model call", slowRuns), "", inside)
	b.addSeries(fmt.Sprintf("%d slow runs: resident memory", slowRuns), "MiB", resident)
}

// settledCalls returns the number of calls that the fake server holds, once that has stopped changing.
func (b *bench) settledCalls() (held int) {
	server := harness.NewClient("http://"+b.modelServer(), "")
	defer server.Close()
	harness.Poll(2*time.Minute, 2*time.Second, func() bool {
		now, err := strconv.Atoi(string(server.Want(b.stage, 200, "GET", "/held", nil).Body))
		b.check(err)
		settled := now > 0 && now == held
		held = now
		return settled
	})
	return held
}

package main

import (
	"slices"
	"sync"

	"github.com/nexixai/agentos/tests/harness"
)

// baselineName is the value of -base that means speedBaseline.
const baselineName = "baseline"

// speedBaseline is the release with which every later one is compared. It doesn't follow the latest
// release, so that small losses can't add up unnoticed.
const speedBaseline = "a7703fec"

// commitOf returns the commit that a value of -base names.
func commitOf(base string) string {
	if base == baselineName {
		return speedBaseline
	}
	return base
}

// buildCommit returns the binary of a commit. That of a release is built only once.
func (b *bench) buildCommit(commit string) string {
	if slices.Contains(harness.Releases(), commit) {
		return harness.BuildRelease(b.stage, commit)
	}
	return harness.Compile(b.stage, harness.Checkout(b.stage, commit), "./cmd/agentos", "agentos-base", "")
}

// compareCPU adds the ratio of this tree's CPU time to that of -base, if that is set. It loads both
// builds at the same time, so that they meet the same noise. cost returns the CPU time in ms of one
// operation of a build, which it gets as an index of builds.
func (b *bench) compareCPU(name string, cost func(build int) float64) {
	if b.base == "" {
		return
	}

	var cpu series
	for range b.rounds {
		var loads sync.WaitGroup
		for i := range cpu {
			loads.Go(func() { cpu[i] = append(cpu[i], cost(i)) })
		}
		loads.Wait()

		if b.stage.Failed() { // Fatal has ended only the goroutine of the load
			b.stage.Fatalf("%s: a load has failed", name)
		}
	}
	b.table.add(name+", both builds at once", "ms", cpu[0], cpu[1], b.base)
}

// compareSubjects is compareCPU for an order to clusters of the given size. With -profile, it also
// writes the profile of each build; profile is the suffix of their files.
func (b *bench) compareSubjects(name, profile string, nodes int, orderFor func(*subject) order) {
	subjects := b.subjects(nodes)
	b.compareCPU(name, func(build int) float64 {
		s := subjects[build]
		_, each := b.costing(orderFor(s), s.pids()...)
		s.noneFailed(b)
		return each
	})

	if b.profile == "" {
		return
	}
	for _, s := range subjects {
		suffix := profile
		if s.build != "" {
			suffix += ".base"
		}
		b.writeProfile(suffix, s.Nodes[0].AdminURL(), orderFor(s))
	}
}

package main

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// The workloads must keep working with the baseline's binary, which lacks all later features. The
// short form compares with the latest release, the only one that CI builds.
func TestBench_Baseline(t *testing.T) {
	stage := &harness.Stage{}
	defer stage.Close()
	base := form.Pick(harness.LatestRelease, commitOf(baselineName))
	b := &bench{rounds: 1, operations: 1, base: base, stage: stage}
	defer b.build.Close()

	done := make(chan struct{})
	go func() { // Fatal on the stage ends only this goroutine
		defer close(done)
		b.threeStepRuns()
		b.toolLoop()
		b.streamingRuns()
		b.gateway()
		b.routedRuns()
	}()
	<-done
	if stage.Failed() {
		t.FailNow()
	}

	compared := 0
	for _, r := range b.table.Rows {
		if strings.HasSuffix(r.Name, "both builds at once") {
			compared++
		}
	}
	if want := 8; compared != want { // three kinds of local runs, three sizes of calls, two kinds of forwarded runs
		t.Errorf("got %d comparisons with the baseline, want %d", compared, want)
	}
}

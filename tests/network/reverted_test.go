package network_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// edit is a local name, so that the table can omit the names of its fields.
type edit harness.Edit

// revertedFixes are the bugs that TestNetwork must find: in which scenario, and with which failure.
var revertedFixes = []struct {
	name, scenario, failure string
	edits                   []edit
}{
	{"a dead connection counts as a dead peer", "forget", "did not complete|runs flow again: got", []edit{
		{"peer/forward/silence.go", "silence = 10 * time.Second", "silence = 40 * time.Second"},
		{"peer/forward/silence.go", "if !r.lost() {\n\t\treturn false", "if true {\n\t\treturn r.lost()"},
		{"peer/forward/stream.go", "if quiet && errors.Is(", "if false && quiet && errors.Is("},
		{"peer/link/pool.go", "dial.DiscardIdle(", "dial.Transport("},
		{"peer/link/pool.go", "if r.NewConnection {", "if false {"},
		{"node/drill.go", "n.dial()(ctx,", "new(net.Dialer).DialContext(ctx,"},
	}},
	{"uploads have a fixed time and no bound", "narrow", "did not complete|the backlog.*: got", []edit{
		{"peer/forward/internal/window/window.go", "fits := w.inFlight+t.bytes <= w.size", "fits := true"},
		{"peer/forward/forward_stream.go", "r.forwardTimeout(len(body))", "callTime"},
	}},
	{"each connection waits for a lookup", "first-name-server", "want three live voters|doesn't serve", []edit{
		{"node/names.go", "\t\"fmt\"\n", "\t\"fmt\"\n\t\"net\"\n"},
		{"node/names.go", "return n.cluster.resolver.DialContext", "return dial.KeepAlive(net.Dialer{})"},
	}},
	{"the status discards what members report", "one-way", "cluster status on .* want one with", []edit{
		{"peer/cluster/describe.go", "found.apply(d)", "_ = found"},
	}},
	{"a member without the seal key takes runs", "seal-key", "did not complete", []edit{
		{"node/eligibility.go", "return setup != nil && !setup.Excluded()", "return setup != nil"},
	}},
}

// TestRevertedFixes shows that the checks of TestNetwork can fail.
func TestRevertedFixes(t *testing.T) {
	form.RequireMutants(t)
	harness.NeedsRoot(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	for _, bug := range revertedFixes {
		t.Run(bug.name, func(t *testing.T) {
			binary := harness.BuildEdited(t, bug.edits)
			t.Parallel() // after the build, so that no cluster competes with the compiler

			env := []string{harness.EnvBinary + "=" + binary, envScenarios + "=" + bug.scenario}
			out := harness.Command(t, testBound, "", env, self, "-test.run", "^TestNetwork$")

			// The failure must follow the start of the scenario.
			found := regexp.MustCompile("round trip(?s:.*)\n(.*(?:" + bug.failure + ").*)").FindStringSubmatch(out.Stdout)
			if out.Code == 0 || found == nil {
				t.Fatalf("got the exit code %d, want a failure with %q\n%s", out.Code, bug.failure, out.Stdout)
			}
			t.Logf("%.300s", found[1])
		})
	}
}

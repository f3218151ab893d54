// Package released_test runs today's binary together with the latest release, that release's programs
// against today's packages and nodes, and today's binary on the data of every release. Clusters whose
// members run different releases are tested by tests/cluster/upgrade.
package released_test

import (
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   = harness.Suite{Target: "make test-slow"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// release is the directory of a release's source, and its binary.
type release struct{ source, binary string }

// TestReleased checks all that has to go on working with the latest release.
//
// Requirements: N5, P2, V3.
func TestReleased(t *testing.T) {
	r := release{harness.Checkout(t, harness.LatestRelease), harness.ReleasedBinary(t, harness.LatestRelease)}
	for name, test := range map[string]func(*testing.T, release){
		"examples": examples, "client": program, "upgrade": upgrade, "pairing": pairing,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// TestReleased_Binaries checks that each release still builds and starts. The Makefile runs it
// before the suites, whose clusters would otherwise compete with the compiler for the processors.
func TestReleased_Binaries(t *testing.T) {
	binaries := map[string]func(testing.TB) string{"below the floor": harness.BelowFloorBinary}
	for _, commit := range harness.Releases() {
		name := commit
		if commit == harness.LatestRelease {
			name = "latest"
		}
		binaries[name] = func(tb testing.TB) string { return harness.ReleasedBinary(tb, commit) }
	}

	for name, binary := range binaries {
		t.Run(name, func(t *testing.T) {
			out := harness.Command(t, time.Minute, t.TempDir(), nil, binary(t), "version")
			if out.Code != 0 {
				t.Errorf("version: got the exit code %d, want 0\n%s", out.Code, out.Stderr)
			}
		})
	}
}

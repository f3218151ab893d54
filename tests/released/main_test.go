// Package released_test runs today's binary together with the first released one, and programs of that release against today's
// packages and nodes. Clusters whose members run both are tested by tests/cluster.
package released_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   harness.Suite
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// release is the first release: the directory of its source, and its binary.
type release struct{ source, binary string }

// TestReleased builds the first release once, for all that has to go on working with it.
//
// Requirements: N5, P2, V3.
func TestReleased(t *testing.T) {
	source := harness.Checkout(t, harness.FirstRelease)
	r := release{source: source, binary: harness.Compile(t, source, "./cmd/agentos", "agentos-released", "")}
	for name, test := range map[string]func(*testing.T, release){
		"examples": examples, "client": program, "upgrade": upgrade, "pairing": pairing,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// Package faults_test injects realistic failures into the built binary and its disk, and then checks the guarantees:
// everything acknowledged is there, journals are complete, nothing was done twice, and no quota or slot was lost.
//
// `make test-slow` runs the short form, and `make faults` the long one. Each test prints its seed;
// AGENTOS_TEST_SEED=N repeats it.
package faults_test

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

var suite = harness.Suite{Target: "make test-slow"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// seeded returns a random source, and logs its seed.
func seeded(tb testing.TB) *rand.Rand {
	tb.Helper()
	return seed.Rand(tb)
}

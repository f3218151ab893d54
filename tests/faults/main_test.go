// Package faults_test injects realistic failures into the built binary and its disk, and then checks the guarantees:
// everything acknowledged is there, journals are complete, nothing was done twice, and no quota or slot was lost.
//
// Every test run includes the short form. AGENTOS_FAULTS=full selects the long one. Each test prints its seed;
// AGENTOS_TEST_SEED=N repeats it.
package faults_test

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

var suite harness.Suite

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// full reports whether the long form was requested.
func full() bool { return os.Getenv("AGENTOS_FAULTS") == "full" }

// rounds returns the number of rounds for the selected form.
func rounds(short, long int) int {
	if full() {
		return long
	}
	return short
}

// seeded returns a random source, and logs its seed.
func seeded(tb testing.TB) *rand.Rand {
	tb.Helper()
	return seed.Rand(tb)
}

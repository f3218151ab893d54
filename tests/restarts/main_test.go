// Package restarts_test starts and stops real nodes while runs are in model calls and payments, and
// checks that no run is harmed.
package restarts_test

import (
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = time.Minute

var (
	suite   = harness.Suite{Target: "make test-slow"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// eventually waits until done returns true.
func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	if !harness.Poll(bound, 20*time.Millisecond, done) {
		t.Fatalf("timed out waiting for %s", what)
	}
}

// pass lets real time pass, where that is the test's input.
func pass(d time.Duration) { <-time.After(d) }

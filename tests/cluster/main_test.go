// Package cluster_test tests clusters of three nodes from outside, with the built binary. Together with the suites
// below it, it covers each guarantee of a cluster.
package cluster_test

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

var (
	suite   = harness.Suite{Target: "make test-slow"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 60 * time.Second

// seeded returns a random source, and logs its seed.
func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	return seed.Rand(t)
}

// agentos runs a command, and fails the test if the command fails.
func agentos(t *testing.T, args ...string) string {
	t.Helper()
	return clustertest.Run(t, suite.Binary(t), args...)
}

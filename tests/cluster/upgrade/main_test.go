// Package upgrade_test tests rolling upgrades from the latest release and to a higher store version,
// restarts of all members, and retention.
package upgrade_test

import (
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   = harness.Suite{Target: "make test-slow"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 60 * time.Second

// agentos runs a command, and fails the test if the command fails.
func agentos(t *testing.T, args ...string) string {
	t.Helper()
	return clustertest.Run(t, suite.Binary(t), args...)
}

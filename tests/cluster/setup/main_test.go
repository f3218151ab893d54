// Package setup_test tests "cluster create", "cluster add" and "cluster join" with --config, and without
// systemd. The folder interop/deploy/systemd runs them as root, on machines that boot it.
package setup_test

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

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 2 * time.Minute

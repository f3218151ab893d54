// Package membership_test tests joins, removals and other operations on a cluster's members, with
// slow links and full or lost disks.
package membership_test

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
const bound = 60 * time.Second

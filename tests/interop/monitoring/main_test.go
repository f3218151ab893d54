// Package monitoring_test tests what operators watch a cluster with: metrics, rules, dashboards, runbooks and alert mail. It uses real
// programs: Prometheus and its Alertmanager. It also tests the triggers that such programs send events to.
package monitoring_test

import (
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   = harness.Suite{Target: "make faults PART=interop/monitoring"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 60 * time.Second

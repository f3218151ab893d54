// Package kubelet_test follows the Kubernetes guide under a real kubelet.
package kubelet_test

import (
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   = harness.Suite{Target: "make faults PART=interop/deploy/kubelet"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 60 * time.Second

// Package kubernetes_test tests the manifests at a real API server and scheduler of Kubernetes.
package kubernetes_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var suite = harness.Suite{Target: "make faults PART=interop/deploy/kubernetes"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

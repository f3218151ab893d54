// Package frameworks_test sells agents that are written with real frameworks, and calls a bought agent
// from real frameworks and from Open WebUI. The programs come from PyPI and npm, their models are
// scripted, and they run in network namespaces that have only loopback. The short form uses only
// Google's ADK and the official A2A SDK.
package frameworks_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var suite = harness.Suite{Target: "make faults PART=interop/frameworks"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

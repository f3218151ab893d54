// Package trained_test connects the built binary to llama.cpp with small trained models from
// huggingface.co. Nodes and servers run in network namespaces that have only loopback.
package trained_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   = harness.Suite{Target: "make faults PART=interop/trained"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

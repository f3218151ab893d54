// Package deploy_test tests what people install and start in production: packages, the container image, the manifests and the systemd
// unit, each with the tools that will read them there.
package deploy_test

import (
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   = harness.Suite{Target: "make faults PART=interop/deploy"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// bound is the timeout for anything that should happen within seconds; it allows for a busy machine.
const bound = 60 * time.Second

// files holds what is installed, and how it is built.
const files = "../../../deploy/"

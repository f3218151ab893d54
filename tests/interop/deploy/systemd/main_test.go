// Package systemd_test follows the guides on machines that boot systemd. It needs debootstrap.
package systemd_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var suite = harness.Suite{Target: "make faults PART=interop/deploy/systemd"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

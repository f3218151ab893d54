// Package coding_test tests what Codex, opencode and Claude Code need from a node. The short form
// replays their requests, and the long form runs the programs.
package coding_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var suite = harness.Suite{Target: "make test-clients"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

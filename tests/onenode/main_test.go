// Package onenode_test tests the guarantees of a single node from outside, with the built binary. Each test creates its
// own tenant in a deployment that the package shares, unless it needs a node of its own.
package onenode_test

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

// soon is the timeout for what should happen immediately; it allows for a busy machine.
const soon = 30 * time.Second

// refused fails the test unless a is an error object with the given status and code.
func refused(tb testing.TB, a harness.Answer, status int, code string) {
	tb.Helper()
	if err := a.CheckError(status, code); err != nil {
		tb.Error(err)
	}
}

// awaitEvent follows a run's journal until it contains an event of the given type.
func awaitEvent(tb testing.TB, c *harness.Client, runID, typ string) {
	tb.Helper()
	s := c.Follow(tb, runID, "")
	defer s.Close()
	for {
		f, err := s.Next(soon)
		if err != nil {
			tb.Fatalf("run %s: waiting for %s: %v", runID, typ, err)
		}
		if f.HasID && harness.At(harness.Decode([]byte(f.Data)), "event.type") == "agentos."+typ {
			return
		}
	}
}

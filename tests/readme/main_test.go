// Package readme_test follows the README with the built binary: it starts two clusters, forwards runs
// between them, and inspects a peer.
package readme_test

import (
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var suite harness.Suite

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 60 * time.Second

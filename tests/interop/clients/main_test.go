// Package clients_test runs the official OpenAI clients against a node. They send their own requests, and the tests
// check what the clients return to their callers.
package clients_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var suite = harness.Suite{Target: "make test-clients"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

const (
	echo  = "builtin/echo-1"
	embed = "builtin/hash-embed-1"
)

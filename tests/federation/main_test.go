// Package federation_test tests two organisations from outside, with the built binary. It covers each guarantee they
// give each other.
package federation_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite   = harness.Suite{Target: "make test-slow"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

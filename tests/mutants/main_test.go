// Package mutants_test builds bugs into the product, which the lifecycle test has to find.
package mutants_test

import (
	"os"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var suite harness.Suite

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

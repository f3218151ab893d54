//go:build !simulation

package lifecycle_test

import "testing"

// Without this file, go test would omit the package silently.
func TestWithoutBuildTag(t *testing.T) {
	t.Skip("the lifecycle test needs -tags simulation, which make test-all passes")
}

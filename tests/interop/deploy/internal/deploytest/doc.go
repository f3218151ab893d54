// Package deploytest has what the suites in and below tests/interop/deploy share: packages, machines
// that boot, a control plane of Kubernetes, and the commands of the guides.
package deploytest

import (
	"path/filepath"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// bound is the timeout for anything that should happen within seconds; it allows for a busy machine.
const bound = 60 * time.Second

// Must returns v, or panics if there is an error.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// inRepository returns the absolute path of a file, given its path from the root of the repository.
func inRepository(name string) string { return filepath.Join(Must(harness.Root()), name) }

package deploytest

import (
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// The versions of the packages. The first has a release, and the others have the binary under test.
const (
	ReleasedVersion = "1.1.0"
	CurrentVersion  = "1.2.0"
	NextVersion     = "1.2.1"
)

// EnvPackages tells the test inside its namespace where the packages are.
const EnvPackages = "TEST_PACKAGES"

// BuildPackages makes the packages of the three versions, and names their directory in EnvPackages.
func BuildPackages(t *testing.T, binary, release, format string) {
	dir := t.TempDir()
	t.Setenv(EnvPackages, dir)

	BuildReleased(t, release, dir, ReleasedVersion, format)
	Build(t, binary, dir, CurrentVersion, format)
	Build(t, binary, dir, NextVersion, format)
}

// Build makes the packages of one version from the binary under test, and returns their paths without the ending.
func Build(t *testing.T, binary, dir, version, formats string) string {
	t.Helper()
	return buildFrom(t, Must(harness.Root()), binary, dir, version, formats)
}

// BuildReleased is Build for a released commit.
func BuildReleased(t *testing.T, release, dir, version, formats string) string {
	t.Helper()
	return buildFrom(t, harness.Checkout(t, release), harness.ReleasedBinary(t, release), dir, version, formats)
}

// buildFrom is Build for another source tree and its binary.
func buildFrom(t *testing.T, root, binary, dir, version, formats string) string {
	t.Helper()
	out := harness.Command(t, 10*time.Minute, root, harness.BuildEnv(t, root),
		"go", "run", "./deploy/release", "-version", version, "-time", "2026-07-01T12:00:00Z",
		"-maintainer", "AgentOS <agentos@localhost>", "-program", binary, "-formats", formats, "-out", dir, binary)
	if out.Code != 0 {
		t.Fatalf("release: exit code %d\n%s", out.Code, out.Stderr)
	}
	return filepath.Join(dir, "agentos-"+version+"-linux-"+runtime.GOARCH)
}

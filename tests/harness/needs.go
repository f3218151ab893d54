package harness

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// envMissing names a file to which each test that is left out adds a line. `make test` prints them, because go test doesn't show what a
// package that passes has skipped.
const envMissing = "AGENTOS_TEST_MISSING"

// envNeeds names a file to which each test that needs a tool adds its directory and name, for
// .ci/check-skips.
const envNeeds = "AGENTOS_TEST_NEEDS"

// Needs leaves the test out if a command-line tool is missing. In CI and in full fault runs (AGENTOS_FAULTS=full), the test fails instead.
func Needs(tb testing.TB, tools ...string) {
	tb.Helper()
	dir, err := os.Getwd()
	if err != nil {
		tb.Fatal(err)
	}
	appendLine(envNeeds, dir+"\t"+tb.Name())
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			missing(tb, tool, err)
		}
	}
}

// NeedsFile is like Needs for a file that is not a program, such as a package of another language.
func NeedsFile(tb testing.TB, path string) {
	tb.Helper()
	if _, err := os.Stat(path); err != nil {
		missing(tb, path, err)
	}
}

// NeedsRoot is like Needs for the rights of root.
func NeedsRoot(tb testing.TB) {
	tb.Helper()
	if os.Geteuid() != 0 {
		missing(tb, "root", os.ErrPermission)
	}
}

func missing(tb testing.TB, what string, err error) {
	tb.Helper()
	if os.Getenv("CI") != "" || os.Getenv("AGENTOS_FAULTS") == "full" {
		tb.Fatalf("this test needs %s: %v", what, err)
	}
	appendLine(envMissing, what+": "+tb.Name())
	tb.Skipf("this test needs %s: %v", what, err)
}

// appendLine appends a line to the file that an environment variable names, if the file exists.
func appendLine(variable, line string) {
	if file, err := os.OpenFile(os.Getenv(variable), os.O_APPEND|os.O_WRONLY, 0); err == nil {
		fmt.Fprintln(file, line)
		file.Close()
	}
}

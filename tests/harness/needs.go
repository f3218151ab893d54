package harness

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/nexixai/agentos/tests/form"
)

// envNeeds names a file to which each test that needs a tool adds its directory and name, for
// .ci/check-skips.
const envNeeds = "AGENTOS_TEST_NEEDS"

// envTools changes with the installed programs. Go's test cache records the variables that a test
// reads, but not the files that it looks for outside the module.
const envTools = "AGENTOS_TEST_TOOLS"

// Needs skips the test if a command-line tool is missing, and the report lists it as not tested. In CI
// and in the long form, the test fails instead.
func Needs(tb testing.TB, tools ...string) {
	tb.Helper()
	dir, err := os.Getwd()
	if err != nil {
		tb.Fatal(err)
	}
	appendLine(envNeeds, dir+"\t"+tb.Name())

	_ = os.Getenv(envTools) // a cached result is then valid only for the same programs
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			missing(tb, tool, err)
		}
	}
}

// NeedsOptional is like Needs, but skips in every form. It is for a large tool that a few tests of a
// product's package need, whose other tests must pass without it.
func NeedsOptional(tb testing.TB, tool string) {
	tb.Helper()
	if _, err := exec.LookPath(tool); err != nil {
		tb.Skip("needs " + tool)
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
	if os.Getenv("CI") != "" || form.Long() {
		tb.Fatalf("this test needs %s: %v", what, err)
	}
	tb.Skip("needs " + what)
}

// appendLine appends a line to the file that an environment variable names, if the file exists.
func appendLine(variable, line string) {
	if file, err := os.OpenFile(os.Getenv(variable), os.O_APPEND|os.O_WRONLY, 0); err == nil {
		fmt.Fprintln(file, line)
		file.Close()
	}
}

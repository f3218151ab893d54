// Command report runs `go test` with its arguments. It prints a line for each package that has
// tests (with -v, also their output), a list of the slowest tests, and the skipped tests with their
// reasons. It ends with the output of each test or subtest that failed, and the command that repeats
// it. It fails if a slow suite has skipped itself, because whoever names a suite wants it to run.
// It also fails unless the test that AGENTOS_TEST_REQUIRED names as DIRECTORY.TEST, if any, has passed.
//
// The argument "--" separates the arguments of several runs of `go test`, which share one report.
//
//	go run ./tests/report ./agent/... -- -count=1 ./tests/desk
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	module = "github.com/nexixai/agentos/"
	// slowestShown is the length of the list of slow tests.
	slowestShown = 10
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "go test:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	// Ctrl-C ends go test, and the failures so far are still reported.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	events, sink := io.Pipe()
	tested := make(chan error, 1)
	go func() {
		defer sink.Close()
		tested <- goTest(ctx, args, sink)
	}()

	notRun := summarize(events, os.Stdout, optionsOf(args, os.Getenv))
	return cmp.Or(<-tested, notRun)
}

// goTest runs `go test` for each group of arguments in turn, also after a failure, and returns the
// first error. It starts no further group once ctx is done.
func goTest(ctx context.Context, args []string, events io.Writer) error {
	var failure error
	for _, group := range groupsOf(args) {
		if ctx.Err() != nil {
			return cmp.Or(failure, ctx.Err())
		}

		cmd := exec.Command("go", append([]string{"test", "-json"}, group...)...)
		cmd.Stdout = events
		cmd.Stderr = os.Stderr
		failure = cmp.Or(failure, cmd.Run())
	}
	return failure
}

// groupsOf splits the arguments at each "--".
func groupsOf(args []string) [][]string {
	groups := [][]string{nil}
	for _, arg := range args {
		if arg == "--" {
			groups = append(groups, nil)
			continue
		}

		last := len(groups) - 1
		groups[last] = append(groups[last], arg)
	}
	return groups
}

// event is a line of `go test -json`; see `go doc test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// test is a test, a subtest or, without a name, the rest of a package.
type test struct {
	pkg, name string
	output    strings.Builder
	seconds   float64 // of a top-level test
	state     string  // its latest action other than output
}

type report struct {
	out      io.Writer
	verbose  bool
	ranTests bool
	packages map[string]map[string]*test // those that haven't ended
	ended    []*test                     // the top-level tests
	failed   []*test                     // without those that have a failed subtest
	failures strings.Builder             // the output of all that failed
	skipped  skips
	// skippedSuites are the slow suites that have run none of their tests.
	skippedSuites []string
}

// summarize reads events to their end, and writes the report. Failures come last, where people look.
// It returns an error if tests that were asked for didn't run, which go test counts as a success.
func summarize(in io.Reader, out io.Writer, o options) error {
	r := &report{out: out, verbose: o.verbose, packages: map[string]map[string]*test{}, skipped: skips{}}
	for lines := bufio.NewReader(in); ; {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line)}
		}
		r.add(e)
		if err != nil {
			break
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(r.packages)) { // go test was interrupted
		r.endPackage(pkg, false)
	}
	r.printSlowest()
	r.skipped.print(out)
	fmt.Fprint(out, r.failures.String())
	for _, t := range r.failed {
		fmt.Fprintf(out, "Failed: %s\n    %s\n", strings.TrimSpace(t.pkg+" "+t.name), o.repeatCommand(t.pkg, t.name))
	}

	if len(r.skippedSuites) > 0 {
		return fmt.Errorf("-run must select the tests of the slow suites %s", strings.Join(r.skippedSuites, ", "))
	}
	if !r.ranTests {
		return errors.New("no test matches")
	}
	if o.required != "" && !r.passed(o.required) {
		return fmt.Errorf("%s must run and pass", o.required)
	}
	return nil
}

// passed reports whether the top-level test DIRECTORY.TEST has passed.
func (r *report) passed(name string) bool {
	return slices.ContainsFunc(r.ended, func(t *test) bool { return t.pkg+"."+t.name == name && t.state == "pass" })
}

func (r *report) add(e event) {
	if e.Action == "build-output" {
		r.failures.WriteString(e.Output)
		return
	}
	if e.Package == "" { // what the go command says
		fmt.Fprint(r.out, e.Output)
		return
	}
	pkg := strings.TrimPrefix(e.Package, module)
	t := r.test(pkg, e.Test)
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			t.output.WriteString(e.Output)
			if t.state == "pause" { // go test attributes a crash to the test that it has named last
				t.state = "cont"
			}
		}
	case "pause", "cont":
		t.state = e.Action
	case "pass", "fail", "skip":
		t.state = e.Action
		name, _, _ := strings.Cut(e.Test, "/")
		top := r.test(pkg, name)
		top.seconds = max(top.seconds, e.Elapsed) // a test's own time lacks that of its parallel subtests
		if e.Test == "" && e.Action == "skip" {   // it has no tests
			delete(r.packages, pkg)
		} else if e.Test == "" {
			r.endPackage(pkg, e.Action == "pass")
		}
	}
}

// test returns the record of a test, which it creates on first use.
func (r *report) test(pkg, name string) *test {
	if r.packages[pkg] == nil {
		r.packages[pkg] = map[string]*test{"": {pkg: pkg}}
	}
	if r.packages[pkg][name] == nil {
		r.packages[pkg][name] = &test{pkg: pkg, name: name}
	}
	return r.packages[pkg][name]
}

// endPackage prints a package's result, and records its failures. Tests that were still running count
// as failed: a crash or a timeout leaves them without a result.
func (r *report) endPackage(pkg string, passed bool) {
	tests := r.packages[pkg]
	delete(r.packages, pkg)
	var failed []*test
	for _, name := range slices.Sorted(maps.Keys(tests))[1:] {
		t := tests[name]
		if r.verbose {
			fmt.Fprint(r.out, t.output.String())
		}
		if !passed && !slices.Contains([]string{"pass", "skip", "pause"}, t.state) {
			failed = slices.DeleteFunc(failed, func(parent *test) bool { return strings.HasPrefix(name, parent.name+"/") })
			failed = append(failed, t)
			r.failures.WriteString(t.output.String())
		}
		if t.state == "skip" {
			r.skipped.add(t)
		}

		t.output.Reset()
		if !strings.Contains(name, "/") {
			r.ended = append(r.ended, t)
		}
	}
	own := tests[""].output.String()
	r.ranTests = r.ranTests || !strings.Contains(own, "[no tests to run]")
	if strings.Contains(own, harness.SuiteSkipped) {
		r.skippedSuites = append(r.skippedSuites, pkg)
	}
	if !passed {
		r.failures.WriteString(own)
		if r.failed = append(r.failed, failed...); len(failed) == 0 {
			r.failed = append(r.failed, tests[""])
		}
	}
	if !r.verbose { // the last line has the result
		own = own[strings.LastIndex(strings.TrimSuffix(own, "\n"), "\n")+1:]
	}
	fmt.Fprint(r.out, own)
}

func (r *report) printSlowest() {
	if len(r.ended) == 0 {
		return
	}
	slices.SortStableFunc(r.ended, func(a, b *test) int { return cmp.Compare(b.seconds, a.seconds) })
	fmt.Fprintln(r.out, "The slowest tests:")
	for _, t := range r.ended[:min(len(r.ended), slowestShown)] {
		fmt.Fprintf(r.out, "%7.1f s  %s %s\n", t.seconds, t.pkg, t.name)
	}
}

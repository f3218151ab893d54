// Command report runs `go test` with its arguments. It prints a line for each package that has
// tests, the output of the tests that failed (with -v, of all), and a list of the slowest tests.
//
//	go run ./tests/report -shuffle=on ./agent/...
package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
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
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	summarize(events, os.Stdout, slices.Contains(args, "-v"))
	return cmd.Wait()
}

// event is a line of `go test -json`; see `go doc test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// test is a top-level test with its subtests or, without a name, the rest of a package.
type test struct {
	pkg, name string
	output    strings.Builder
	seconds   float64
	passed    bool // or was skipped
}

type report struct {
	out      io.Writer
	verbose  bool
	packages map[string]map[string]*test // those that haven't ended
	ended    []*test
	failed   []string
}

// summarize reads events to their end, and writes the report.
func summarize(in io.Reader, out io.Writer, verbose bool) {
	r := &report{out: out, verbose: verbose, packages: map[string]map[string]*test{}}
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
	for _, name := range r.failed {
		fmt.Fprintln(out, "Failed:", name)
	}
}

func (r *report) add(e event) {
	if e.Package == "" { // what the compiler or the go command says
		fmt.Fprint(r.out, e.Output)
		return
	}
	pkg := strings.TrimPrefix(e.Package, module)
	name, _, isSubtest := strings.Cut(e.Test, "/")
	if r.packages[pkg] == nil {
		r.packages[pkg] = map[string]*test{"": {pkg: pkg}}
	}
	t := r.packages[pkg][name]
	if t == nil {
		t = &test{pkg: pkg, name: name}
		r.packages[pkg][name] = t
	}
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			t.output.WriteString(e.Output)
		}
	case "pass", "fail", "skip":
		t.seconds = max(t.seconds, e.Elapsed) // a test's own time lacks that of its parallel subtests
		if !isSubtest {
			t.passed = e.Action != "fail"
		}
		if e.Test == "" && e.Action == "skip" { // it has no tests
			delete(r.packages, pkg)
		} else if e.Test == "" {
			r.endPackage(pkg, t.passed)
		}
	}
}

// endPackage prints a package's result. If it failed, that includes each test that didn't pass: a
// panic or a timeout leaves tests without a result.
func (r *report) endPackage(pkg string, passed bool) {
	tests, failedBefore := r.packages[pkg], len(r.failed)
	delete(r.packages, pkg)
	for _, name := range slices.Sorted(maps.Keys(tests))[1:] {
		t := tests[name]
		failed := !passed && !t.passed
		if failed || r.verbose {
			fmt.Fprint(r.out, t.output.String())
		}
		if failed {
			r.failed = append(r.failed, pkg+" "+name)
		}
		t.output.Reset()
		r.ended = append(r.ended, t)
	}
	own := tests[""].output.String()
	switch {
	case passed && !r.verbose: // the last line has the result
		own = own[strings.LastIndex(strings.TrimSuffix(own, "\n"), "\n")+1:]
	case !passed && len(r.failed) == failedBefore:
		r.failed = append(r.failed, pkg)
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

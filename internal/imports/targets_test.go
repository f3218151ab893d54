package imports_test

import (
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// expand returns the words of an expression of the Makefile.
func expand(t *testing.T, expression string) []string {
	t.Helper()
	if _, err := os.Stat(filepath.Join(root, "Makefile")); err != nil { // Go's test cache doesn't see what make reads
		t.Fatal(err)
	}

	out := harness.Command(t, time.Minute, root, []string{"MAKEFLAGS="},
		"make", "--silent", "--eval", "expand: ; $(info "+expression+")", "expand")
	if out.Code != 0 {
		t.Fatalf("expand %s: got the exit code %d, want 0\n%s", expression, out.Code, out.Stderr)
	}
	line, _, _ := strings.Cut(out.Stdout, "\n")
	return strings.Fields(line)
}

// makePackages returns the directories of the packages in an expression of the Makefile.
func makePackages(t *testing.T, expression string) []string {
	t.Helper()
	return packagesIn(expand(t, expression))
}

// packagesIn returns the directories of the packages among the arguments of go test.
func packagesIn(args []string) []string {
	var dirs []string
	for _, word := range args {
		if strings.HasPrefix(word, "./") {
			dirs = append(dirs, filepath.Clean(strings.TrimSuffix(word, "/...")))
		}
	}
	return dirs
}

// part is the selection of tests that a part of `make faults` runs.
type part struct {
	dirs      []string
	run, skip *regexp.Regexp // nil if the part lacks the flag
}

// parts returns the parts that run long forms.
func parts(t *testing.T) []part {
	var all []part
	const separator = "PART"
	words := expand(t, "$(foreach part,$(filter-out race,$(PARTS)),"+separator+" $(part.$(part)))")
	for _, text := range strings.Split(strings.Join(words, " "), separator)[1:] {
		args := strings.Fields(text)
		all = append(all, part{dirs: packagesIn(args), run: patternOf(args, "-run"), skip: patternOf(args, "-skip")})
	}
	return all
}

// patternOf returns the regular expression that follows a flag, or nil.
func patternOf(args []string, flag string) *regexp.Regexp {
	i := slices.Index(args, flag)
	if i < 0 {
		return nil
	}
	return regexp.MustCompile(strings.Trim(args[i+1], "'"))
}

func (p part) selects(dir, test string) bool {
	wanted := p.run == nil || p.run.MatchString(test)
	skipped := p.skip != nil && p.skip.MatchString(test)
	return slices.Contains(p.dirs, dir) && wanted && !skipped
}

// testsOf returns the names of the tests in a file.
func testsOf(f file) []string {
	var names []string
	for _, declaration := range f.ast.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok || function.Recv != nil {
			continue
		}

		if name := function.Name.Name; strings.HasPrefix(name, "Test") && name != "TestMain" {
			names = append(names, name)
		}
	}
	return names
}

// A long form, or a test of a suite that CI omits, is never tested unless a part of `make faults` selects it.
func TestTargets_longForms(t *testing.T) {
	all := parts(t)
	outsideCI := makePackages(t, "$(PROGRAMS:%=./tests/%) ./tests/network")
	for _, f := range parse(t) {
		hasLongForm := slices.Contains(f.imports, module+"/tests/form")
		needsPart := hasLongForm || slices.Contains(outsideCI, f.dir)
		if !f.test || !needsPart {
			continue
		}

		if !slices.ContainsFunc(all, func(p part) bool { return slices.Contains(p.dirs, f.dir) }) {
			t.Errorf("%s has a long form, so a part of make faults must run ./%s", f.path, f.dir)
		}
		for _, test := range testsOf(f) {
			if !slices.ContainsFunc(all, func(p part) bool { return p.selects(f.dir, test) }) {
				t.Errorf("a part of make faults must select %s of %s", test, f.path)
			}
		}
	}
}

// Only tests/form reads the variable, so that TestTargets_longForms knows every long form.
func TestTargets_formIsShared(t *testing.T) {
	for _, f := range parse(t) {
		if within(f.dir, "tests/form") || within(f.dir, "internal/imports") {
			continue
		}

		text, err := os.ReadFile(filepath.Join(root, f.path))
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), `Getenv("AGENTOS_FAULTS")`) {
			t.Errorf("%s must use tests/form instead of reading AGENTOS_FAULTS", f.path)
		}
	}
}

// Each suite runs either in both `make test-all` and `go test ./...`, or in the target that it names when it skips.
func TestTargets_suites(t *testing.T) {
	declared := map[string]string{} // the target by directory
	for _, f := range parse(t) {
		if f.test && within(f.dir, "tests") && declared[f.dir] == "" {
			declared[f.dir] = suiteTarget(f)
		}
	}

	suitesOf := map[string]string{
		"make test-slow":    "$(SLOW:%=./tests/%)",
		"make test-clients": "$(CLIENTS:%=./tests/%)",
	}
	quick := makePackages(t, "$(SUITES)")
	for dir, target := range declared {
		inMakeTest := slices.ContainsFunc(quick, func(suite string) bool { return within(dir, suite) })
		if inMakeTest != (target == "") {
			t.Errorf("%s: got the Target %q, want one exactly if make test-all omits the suite", dir, target)
		}
		if target == "" {
			continue
		}

		expression := suitesOf[target]
		if part, isPart := strings.CutPrefix(target, "make faults PART="); isPart {
			expression = "$(if $(filter " + part + ",$(PARTS)),$(part." + part + "))"
		}
		if got := makePackages(t, expression); !slices.Contains(got, dir) {
			t.Errorf("%s: got the suites %v, want %s among them", target, got, dir)
		}
	}
}

// suiteTarget returns the Target of a harness.Suite that f declares, or "".
func suiteTarget(f file) string {
	for n := range ast.Preorder(f.ast) {
		literal, ok := n.(*ast.CompositeLit)
		if !ok || types.ExprString(literal.Type) != "harness.Suite" {
			continue
		}

		for _, element := range literal.Elts {
			if field, ok := element.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Target" {
				target, _ := strconv.Unquote(types.ExprString(field.Value))
				return target
			}
		}
	}
	return ""
}

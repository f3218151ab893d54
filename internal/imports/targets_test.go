package imports_test

import (
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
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
	var dirs []string
	for _, word := range expand(t, expression) {
		dirs = append(dirs, filepath.Clean(word))
	}
	return dirs
}

// partFolders returns the directories whose long form a part of `make faults` runs.
func partFolders(t *testing.T) []string {
	t.Helper()
	dirs := makePackages(t, "$(RANDOMIZED)")
	for _, part := range expand(t, "$(PARTS)") {
		dirs = append(dirs, "tests/"+part)
	}
	return dirs
}

// Every test runs in CI or in a part of `make faults`, and every long form runs in a part.
func TestTargets_longForms(t *testing.T) {
	t.Run("folders", everyFolderRuns)
	t.Run("mutants", everyMutantRuns)
	t.Run("in instalments", everyPartIsReached)
	t.Run("core and all", partsAreChosen)
}

func everyFolderRuns(t *testing.T) {
	inCI := makePackages(t, "$(PRODUCT) $(SUITES) $(CLIENTS) $(SLOW)")
	inParts := partFolders(t)
	for _, f := range parse(t) {
		if !f.test || slices.Contains(inParts, f.dir) {
			continue
		}

		if !slices.Contains(inCI, f.dir) {
			t.Errorf("CI or a part of make faults must run %s", f.path)
		}
		if slices.Contains(f.imports, module+"/tests/form") {
			t.Errorf("%s has a long form, so a part of make faults must run ./%s", f.path, f.dir)
		}
	}
}

// The Makefile searches the text for form.RequireMutants. A test that it misses would skip in every part.
func everyMutantRuns(t *testing.T) {
	tests := expand(t, "$(MUTANT_TESTS)")
	dirs := makePackages(t, "$(MUTANT_FOLDERS)")
	for _, f := range parse(t) {
		for _, name := range callersOf(f, "form.RequireMutants") {
			selected := slices.Contains(tests, name) && slices.Contains(dirs, f.dir)
			if !selected || !strings.HasPrefix(name, "Test") {
				t.Errorf("%s of %s must be a test that the part mutants selects; got %v in %v", name, f.path, tests, dirs)
			}
		}
	}
}

// callersOf returns the names of the functions in f that call another.
func callersOf(f file, callee string) []string {
	var names []string
	for _, declaration := range f.ast.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok {
			continue
		}

		for n := range ast.Preorder(function) {
			if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == callee {
				names = append(names, function.Name.Name)
			}
		}
	}
	return names
}

// With MINUTES, `make faults` stops between two parts, and its command continues with the next one.
func everyPartIsReached(t *testing.T) {
	var ran []string
	command := "make faults PART=cluster/history,fuzz,agent/document MINUTES=0"
	for round := 0; command != "" && round < 5; round++ {
		argv := append(strings.Fields(command), "MAKE=echo") // prints each part instead of running it
		out := harness.Command(t, time.Minute, root, []string{"MAKEFLAGS=", "FROM="}, argv...)
		if out.Code != 0 {
			t.Fatalf("%s: got the exit code %d, want 0\n%s", command, out.Code, out.Stderr)
		}

		_, part, _ := strings.Cut(out.Stdout, " faults/")
		part, _, _ = strings.Cut(part, "\n")
		ran = append(ran, part)

		_, command, _ = strings.Cut(out.Stdout, "To continue: ")
		command, _, _ = strings.Cut(command, "\n")
	}

	if want := []string{"cluster/history", "fuzz", "agent/document"}; !slices.Equal(ran, want) {
		t.Errorf("got the parts %q, want %q", ran, want)
	}
}

// Plain `make faults` runs only the core, and PART=all omits no part.
func partsAreChosen(t *testing.T) {
	for selection, want := range map[string][]string{
		"PART=":    {"lifecycle", "storage/replica", "kills", "cluster/upgrade"},
		"PART=all": expand(t, "$(PARTS)"),
	} {
		out := harness.Command(t, time.Minute, root, []string{"MAKEFLAGS=", "FROM=", "MINUTES="},
			"make", "faults", selection, "MAKE=echo") // prints each part instead of running it

		var got []string
		for word := range strings.FieldsSeq(out.Stdout) {
			if part, isPart := strings.CutPrefix(word, "faults/"); isPart {
				got = append(got, part)
			}
		}
		if out.Code != 0 || !slices.Equal(got, want) {
			t.Errorf("%s: got the parts %q and the exit code %d, want %q\n%s", selection, got, out.Code, want, out.Stderr)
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

	suitesOf := map[string][]string{
		"":                  makePackages(t, "$(SUITES)"),
		"make test-slow":    makePackages(t, "$(SLOW)"),
		"make test-clients": makePackages(t, "$(CLIENTS)"),
	}
	for dir, target := range declared {
		ownPart := "make faults PART=" + strings.TrimPrefix(dir, "tests/")
		if _, inCI := suitesOf[target]; !inCI && target != ownPart {
			t.Errorf(`%s: got the Target %q, want none, "make test-slow", "make test-clients" or %q`, dir, target, ownPart)
		}

		for other, suites := range suitesOf {
			if got, want := slices.Contains(suites, dir), other == target; got != want {
				t.Errorf("%s has the Target %q, but the Makefile's suites for %q are %v", dir, target, other, suites)
			}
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

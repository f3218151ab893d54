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

// makePackages returns the directories of the packages in an expression of the Makefile.
func makePackages(t *testing.T, expression string) []string {
	t.Helper()
	out := harness.Command(t, time.Minute, root, []string{"MAKEFLAGS="},
		"make", "--silent", "--eval", "expand: ; $(info "+expression+")", "expand")
	if out.Code != 0 {
		t.Fatalf("expand %s: got the exit code %d, want 0\n%s", expression, out.Code, out.Stderr)
	}

	var dirs []string
	for word := range strings.FieldsSeq(out.Stdout) {
		if strings.HasPrefix(word, "./") {
			dirs = append(dirs, filepath.Clean(strings.TrimSuffix(word, "/...")))
		}
	}
	return dirs
}

// A long form that no part of `make faults` runs is never tested.
func TestTargets_longForms(t *testing.T) {
	covered := makePackages(t, "$(foreach part,$(filter-out race,$(PARTS)),$(part.$(part)))")
	for _, f := range parse(t) {
		hasLongForm := f.test && slices.Contains(f.imports, module+"/tests/form")
		if hasLongForm && !slices.Contains(covered, f.dir) {
			t.Errorf("%s has a long form, so a part of make faults must run ./%s", f.path, f.dir)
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

// Each suite runs either in both `make test` and `go test ./...`, or in the target that it names when it skips.
func TestTargets_suites(t *testing.T) {
	declared := map[string]string{} // the target by directory
	for _, f := range parse(t) {
		if f.test && within(f.dir, "tests") && declared[f.dir] == "" {
			declared[f.dir] = suiteTarget(f)
		}
	}

	quick := makePackages(t, "$(SUITES)")
	for dir, target := range declared {
		inMakeTest := slices.ContainsFunc(quick, func(suite string) bool { return within(dir, suite) })
		if inMakeTest != (target == "") {
			t.Errorf("%s: got the Target %q, want one exactly if make test omits the suite", dir, target)
		}
		if target == "" {
			continue
		}

		expression := "$(SLOW:%=./tests/%)"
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

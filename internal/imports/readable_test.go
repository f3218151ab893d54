package imports_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "record the counts of TestReadable after code was improved or moved")

// baselinePath lists how often each file may still have a pattern. A file that isn't listed may have none.
const baselinePath = "testdata/readable.txt"

// pattern is a way to put several steps into one line.
type pattern struct {
	name    string
	matches func(ast.Node) bool
	rule    string
}

var patterns = []pattern{
	{"initialiser", hasUnrelatedInitialiser, "the initialiser of an if must only produce what its condition tests"},
	{"condition", isMixedCondition, "a condition that mixes && and || must name its parts, or put them in parentheses"},
}

// hasUnrelatedInitialiser reports whether n is an if statement whose initialiser is a bare call, an
// increment, a send, or an assignment of a value that the condition doesn't read.
func hasUnrelatedInitialiser(n ast.Node) bool {
	statement, ok := n.(*ast.IfStmt)
	if !ok || statement.Init == nil {
		return false
	}

	assignment, ok := statement.Init.(*ast.AssignStmt)
	if !ok {
		return true
	}

	tested := 0
	for _, target := range assignment.Lhs {
		if reads(statement.Cond, target) {
			tested++
		}
	}

	// One expression with several results, such as a call, is one step even if only one result is tested.
	return tested < len(assignment.Rhs)
}

// reads reports whether condition contains the expression target.
func reads(condition, target ast.Expr) bool {
	found := false
	ast.Inspect(condition, func(n ast.Node) bool {
		if expression, ok := n.(ast.Expr); ok && types.ExprString(expression) == types.ExprString(target) {
			found = true
		}

		selector, isSelector := n.(*ast.SelectorExpr)
		if isSelector && reads(selector.X, target) {
			found = true
		}
		return !isSelector // the name of a field is not a variable
	})
	return found
}

// isMixedCondition reports whether n is an || with an && operand that has no parentheses.
func isMixedCondition(n ast.Node) bool {
	or, ok := n.(*ast.BinaryExpr)
	if !ok || or.Op != token.LOR {
		return false
	}

	return isAnd(or.X) || isAnd(or.Y)
}

func isAnd(expression ast.Expr) bool {
	binary, ok := expression.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

// linesWith returns the numbers of the lines in which f has the pattern.
func (p pattern) linesWith(f file) []int {
	var lines []int
	for n := range ast.Preorder(f.ast) {
		if p.matches(n) {
			lines = append(lines, f.names.Position(n.Pos()).Line)
		}
	}
	return lines
}

// counts holds the occurrences of one pattern, by file.
type counts map[string]int

func (c counts) total() int {
	sum := 0
	for _, count := range c {
		sum += count
	}
	return sum
}

// TestReadable fails if a file has a pattern more often than the baseline allows, so that new code
// has one step per line without a pass over old files. With -update it records the present counts,
// unless a total has risen.
func TestReadable(t *testing.T) {
	baseline := readBaseline(t)
	present := map[string]counts{}
	for _, p := range patterns {
		allowed, found := baseline[p.name], counts{}
		for _, f := range parse(t) {
			lines := p.linesWith(f)
			if len(lines) > 0 {
				found[f.path] = len(lines)
			}
			if len(lines) > allowed[f.path] && !*update {
				t.Errorf("%s: %s: got %d exceptions, in the lines %v, want at most %d",
					f.path, p.rule, len(lines), lines, allowed[f.path])
			}
		}

		if *update && found.total() > allowed.total() {
			t.Errorf("%s: got %d exceptions in all files, want at most %d", p.rule, found.total(), allowed.total())
		}
		present[p.name] = found
	}

	if *update && !t.Failed() {
		writeBaseline(t, present)
	}
}

// readBaseline returns the allowed counts by the name of their pattern.
func readBaseline(t *testing.T) map[string]counts {
	t.Helper()
	text, err := os.ReadFile(baselinePath)
	if err != nil {
		t.Fatal(err)
	}

	baseline := map[string]counts{}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}

		var name, path string
		var count int
		if _, err := fmt.Sscan(line, &name, &path, &count); err != nil {
			t.Fatalf("%s: the line %q must have a pattern, a file and a count: %v", baselinePath, line, err)
		}
		if baseline[name] == nil {
			baseline[name] = counts{}
		}
		baseline[name][path] = count
	}
	return baseline
}

func writeBaseline(t *testing.T, baseline map[string]counts) {
	t.Helper()
	var text strings.Builder
	text.WriteString("# Written by: go test ./internal/imports -run Readable -update\n")
	for _, p := range patterns {
		for _, path := range slices.Sorted(maps.Keys(baseline[p.name])) {
			fmt.Fprintln(&text, p.name, path, baseline[p.name][path])
		}
	}

	if err := os.WriteFile(baselinePath, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// A pattern that never matched would let every file pass.
func TestReadable_patterns(t *testing.T) {
	for statement, want := range map[string]string{
		"if err := f(); err != nil {}":                 "",
		"if value, ok := m[key]; ok {}":                "",
		"if s.count += n; s.count > limit {}":          "",
		"if f(); err != nil {}":                        "initialiser",
		"if count++; count > limit {}":                 "initialiser",
		"if done <- true; err != nil {}":               "initialiser",
		"if _ = f(); err != nil {}":                    "initialiser",
		"if a.count, b.ok = n, true; err != nil {}":    "initialiser",
		"if a.count = n; b.count > 0 {}":               "initialiser",
		"if count = n; b.count > 0 {}":                 "initialiser",
		"if ok, s.seen = f(), true; ok {}":             "initialiser",
		"if a, b := f(), g(); a < b {}":                "",
		"if ok {} else if names[0] = a; err != nil {}": "initialiser",
		"if a && b && c {}":                            "",
		"if (a && b) || c {}":                          "",
		"if a && (b || c) {}":                          "",
		"if a && b || c {}":                            "condition",
		"ok = a || b || c && d":                        "condition",
	} {
		f := file{names: token.NewFileSet()}
		var err error
		f.ast, err = parser.ParseFile(f.names, "", "package p; func f() { "+statement+" }", 0)
		if err != nil {
			t.Fatal(err)
		}

		got := ""
		for _, p := range patterns {
			if len(p.linesWith(f)) > 0 {
				got += p.name
			}
		}
		if got != want {
			t.Errorf("%s: got the pattern %q, want %q", statement, got, want)
		}
	}
}

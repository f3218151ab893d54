package imports_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// generous is the shortest deadline whose expiry may fail a suite's short form.
const generous = 30 * time.Second

// A busy machine stalls a test for many seconds. The suites have no virtual time, so their short forms
// must not fail because something took a few seconds. Only durations that are written out are found.
func TestSuites_generousDeadlines(t *testing.T) {
	inCI := makePackages(t, "$(SUITES) $(CLIENTS) $(SLOW)")
	for _, f := range parse(t) {
		if !strings.HasPrefix(f.dir, "tests/") || !slices.Contains(inCI, f.dir) {
			continue
		}

		for _, bound := range shortBounds(f.ast) {
			t.Errorf("%s: the limit in %s must be at least %v, or apply only if form.Long()",
				f.names.Position(bound.Pos()), types.ExprString(bound), generous)
		}
	}
}

func TestShortBounds(t *testing.T) {
	for body, want := range map[string]int{
		`if took > 8*time.Second { t.Error() }`:                              1,
		`if err != nil || time.Since(began) >= time.Second { t.Fatalf("") }`: 1,
		`if !harness.Poll(500*time.Millisecond, tick, done) { t.Fatal() }`:   1,
		`if !harness.Poll(30*time.Second, time.Second, done) { t.Fatal() }`:  0,
		`if harness.Poll(time.Second, tick, happens) { t.Fatal() }`:          0,
		`if took < time.Second { t.Error() }`:                                0,
		`if took > time.Second { t.Log() }`:                                  0,
		`if took > form.Pick(time.Minute, time.Second) { t.Error() }`:        0,
		`if form.Long() && took > time.Second { t.Error() }`:                 0,
		`if form.Long() { if took > time.Second { t.Error() } }`:             0,
		`form.RequireLong(t); if took > time.Second { t.Error() }`:           0,
	} {
		tree, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() { "+body+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(shortBounds(tree)); got != want {
			t.Errorf("%s: got %d bounds, want %d", body, got, want)
		}
	}
}

// shortBounds returns the conditions that fail a short form if something takes a few seconds.
func shortBounds(tree *ast.File) (bounds []ast.Expr) {
	ast.Inspect(tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return !callsAny(n, "form.RequireLong", "form.RequireMutants")
		case *ast.IfStmt:
			if callsAny(n.Cond, "form.Long") {
				return false
			}
			if callsAny(n.Body, "t.Error", "t.Errorf", "t.Fatal", "t.Fatalf") {
				bounds = append(bounds, boundsIn(n.Cond)...)
			}
		}
		return true
	})
	return bounds
}

// boundsIn returns the parts of a condition that become true when a few seconds have passed.
func boundsIn(condition ast.Expr) []ast.Expr {
	switch e := ast.Unparen(condition).(type) {
	case *ast.BinaryExpr:
		if e.Op == token.LAND || e.Op == token.LOR {
			return append(boundsIn(e.X), boundsIn(e.Y)...)
		}

		exceeds := e.Op == token.GTR || e.Op == token.GEQ
		if exceeds && isShortDuration(e.Y) {
			return []ast.Expr{e}
		}
	case *ast.UnaryExpr:
		call, isCall := e.X.(*ast.CallExpr)
		isPoll := isCall && types.ExprString(call.Fun) == "harness.Poll"
		if isPoll && isShortDuration(call.Args[0]) {
			return []ast.Expr{e}
		}
	}
	return nil
}

// isShortDuration reports whether e is a duration like 5*time.Second that isn't generous.
func isShortDuration(e ast.Expr) bool {
	count := 1
	if product, ok := e.(*ast.BinaryExpr); ok && product.Op == token.MUL {
		factor, err := strconv.Atoi(types.ExprString(product.X))
		if err != nil {
			return false
		}

		count = factor
		e = product.Y
	}

	units := map[string]time.Duration{"time.Millisecond": time.Millisecond, "time.Second": time.Second}
	unit, isDuration := units[types.ExprString(e)]
	return isDuration && time.Duration(count)*unit < generous
}

// callsAny reports whether a node contains a call of one of the callees.
func callsAny(node ast.Node, callees ...string) bool {
	for n := range ast.Preorder(node) {
		if call, ok := n.(*ast.CallExpr); ok && slices.Contains(callees, types.ExprString(call.Fun)) {
			return true
		}
	}
	return false
}

package imports_test

import (
	"go/ast"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// storeVersionText matches a store version in a comment, a message or a help text.
var storeVersionText = regexp.MustCompile(`(?i)\bstores?\s+(?:(?:up to|below|above|from|of|at)\s+)?version\s+(\d+)`)

// Raising the floor must leave no gate and no mention of a version that every store has.
func TestFloor_NoOldVersions(t *testing.T) {
	floor := readFloor(t)

	for _, f := range parse(t) {
		if f.test || within(f.path, "tests") || within(f.path, "node/internal/migrate") {
			continue
		}

		for _, version := range namedStoreVersions(f.ast) {
			if version <= floor {
				t.Errorf("%s: got store version %d, want only versions above the floor, %d", f.path, version, floor)
			}
		}
	}
}

// readFloor reads feature.Floor from the source, because this package must not import that one.
func readFloor(t *testing.T) int {
	t.Helper()
	source, err := os.ReadFile(root + "/storage/feature/feature.go")
	if err != nil {
		t.Fatal(err)
	}

	match := regexp.MustCompile(`(?m)^const Floor = (\d+)$`).FindSubmatch(source)
	if match == nil {
		t.Fatal("got no constant Floor in package feature, want one")
	}
	floor, _ := strconv.Atoi(string(match[1])) // it has only digits
	return floor
}

// namedStoreVersions returns the store versions in a file's texts and in its constants of type Feature.
func namedStoreVersions(tree *ast.File) (versions []int) {
	var texts, numbers []string
	for _, comment := range tree.Comments {
		texts = append(texts, comment.Text())
	}

	for n := range ast.Preorder(tree) {
		switch n := n.(type) {
		case *ast.BasicLit:
			texts = append(texts, n.Value)
		case *ast.ValueSpec:
			if !isNamed(n.Type, "Feature") {
				continue
			}
			for _, value := range n.Values {
				if literal, ok := value.(*ast.BasicLit); ok {
					numbers = append(numbers, literal.Value)
				}
			}
		}
	}

	for _, text := range texts {
		for _, match := range storeVersionText.FindAllStringSubmatch(text, -1) {
			numbers = append(numbers, match[1])
		}
	}
	for _, number := range numbers {
		if version, err := strconv.Atoi(number); err == nil {
			versions = append(versions, version)
		}
	}
	return versions
}

// A gate that only compares the result of Require with nil takes a failed read for an old store.
func TestFloor_GatesKeepErrors(t *testing.T) {
	for _, f := range parse(t) {
		if f.test || !slices.Contains(f.imports, module+"/storage/feature") {
			continue
		}

		for n := range ast.Preorder(f.ast) {
			comparison, ok := n.(*ast.BinaryExpr)
			if !ok {
				continue
			}
			if call, ok := comparison.X.(*ast.CallExpr); ok && isNamed(call.Fun, "Require") {
				t.Errorf("%s: got a comparison of Require's error, want the error returned unless it is "+
					"fault.UnsupportedCapability", f.names.Position(n.Pos()))
			}
		}
	}
}

// isNamed reports whether an expression is name, with or without a qualifier.
func isNamed(e ast.Expr, name string) bool {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		e = selector.Sel
	}

	ident, ok := e.(*ast.Ident)
	return ok && ident.Name == name
}

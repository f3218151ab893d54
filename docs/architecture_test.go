package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestArchitecture_functions fails when a function that architecture.md names has been renamed,
// moved or deleted. The text of each link to a Go file must name a function of that file.
func TestArchitecture_functions(t *testing.T) {
	page, err := os.ReadFile("architecture.md")
	if err != nil {
		t.Fatal(err)
	}

	goLink := regexp.MustCompile(`\[([^\]]+)\]\(([^)]+\.go)\)`)
	links := goLink.FindAllStringSubmatch(string(page), -1)
	if len(links) == 0 {
		t.Fatal("docs/architecture.md: got no links to Go files, want at least one")
	}

	for _, link := range links {
		want := strings.Trim(link[1], "`")
		path := link[2]

		got, err := declaredFunctions(path)
		if err != nil {
			t.Errorf("docs/architecture.md names %s: %v", want, err)
		} else if !slices.Contains(got, want) {
			t.Errorf("docs/architecture.md links to %s: got the functions %v, want %s among them", path, got, want)
		}
	}
}

// declaredFunctions lists the functions of a Go file as package.Function or package.Type.Method.
func declaredFunctions(path string) ([]string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, decl := range file.Decls {
		function, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}

		qualifier := file.Name.Name
		if function.Recv != nil {
			receiver := types.ExprString(function.Recv.List[0].Type)
			receiver, _, _ = strings.Cut(receiver, "[") // drop the type parameters
			qualifier += "." + strings.TrimPrefix(receiver, "*")
		}
		names = append(names, qualifier+"."+function.Name.Name)
	}

	return names, nil
}

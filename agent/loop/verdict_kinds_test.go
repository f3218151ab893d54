package loop_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/payload"
)

// This file finds the kinds of errors in the source, so that TestVerdicts can't lack one. A kind is a code, or
// the constant value of a detail by which a verdict may be decided.

// errorSources are the files whose errors can end a model call, a tool call or a run that a target has.
func errorSources() []string {
	return []string{
		"agent/loop/*.go", "agent/tool/*.go", "agent/tool/rest/*.go", "agent/toolauth/personal.go", "agent/internal/a2a/*.go",
		"agent/run/*.go", "agent/run/internal/state/limit.go", "peer/forward/follow.go",
		"model/*.go", "model/route/*.go", "model/provider/transport/*.go", "model/ratelimit/*.go", "internal/mcp/*.go",
		"tenancy/quota/*.go", "tenancy/budget/reserve.go", "tenancy/internal/spending/*.go",
	}
}

// constantSources are further files with the constants that those errors use.
func constantSources() []string {
	return []string{"agent/*.go", "agent/payload/*.go", "internal/fault/*.go", "model/outputlimit/*.go"}
}

func decisiveDetails() []string { return []string{"reason", "service", "limit", payload.DetailCause} }

// kindsOf returns the kinds that an error is of.
func kindsOf(e *payload.Error) []string {
	kinds := []string{"code " + string(e.Code)}
	for _, name := range decisiveDetails() {
		if value, ok := e.Details[name]; ok {
			kinds = append(kinds, fmt.Sprint(name, " ", value))
		}
	}
	return kinds
}

// source is a set of parsed files, with their string constants by name.
type source struct {
	positions *token.FileSet
	constants map[string]string
}

func (s *source) parse(t *testing.T, patterns []string) (files []*ast.File) {
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(filepath.Join("..", "..", pattern))
		if len(paths) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}

		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}

			file, err := parser.ParseFile(s.positions, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}

			s.addConstants(file)
			files = append(files, file)
		}
	}
	return files
}

func (s *source) addConstants(file *ast.File) {
	for _, spec := range constantSpecs(file) {
		for i, value := range spec.Values {
			if literal, ok := value.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				s.constants[file.Name.Name+"."+spec.Names[i].Name], _ = strconv.Unquote(literal.Value)
			}
		}
	}
}

func constantSpecs(file *ast.File) (specs []*ast.ValueSpec) {
	for _, decl := range file.Decls {
		if group, ok := decl.(*ast.GenDecl); ok && group.Tok == token.CONST {
			for _, spec := range group.Specs {
				specs = append(specs, spec.(*ast.ValueSpec))
			}
		}
	}
	return specs
}

// value returns the value of a string constant in a file, or "".
func (s *source) value(file *ast.File, expr ast.Expr) string {
	switch x := expr.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(x.Value)
		return text
	case *ast.Ident:
		return s.constants[file.Name.Name+"."+x.Name]
	case *ast.SelectorExpr:
		return s.constants[fmt.Sprint(x.X, ".", x.Sel.Name)]
	case *ast.CallExpr:
		if fmt.Sprint(x.Fun) == "string" {
			return s.value(file, x.Args[0])
		}
	}
	return ""
}

// kindAt returns the kind that a call of fault.New or of With creates, or "".
func (s *source) kindAt(file *ast.File, call *ast.CallExpr) string {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) < 2 {
		return ""
	}

	first := s.value(file, call.Args[0])
	second := s.value(file, call.Args[1])

	switch {
	case fmt.Sprint(method.X, ".", method.Sel.Name) == "fault.New" && first != "":
		return "code " + first
	case method.Sel.Name == "With" && slices.Contains(decisiveDetails(), first) && second != "":
		return first + " " + second
	}
	return ""
}

// kindsInSource returns each kind of error with one place that creates it.
func kindsInSource(t *testing.T) map[string]token.Position {
	s := &source{positions: token.NewFileSet(), constants: make(map[string]string)}
	s.parse(t, constantSources())

	kinds := make(map[string]token.Position)
	for _, file := range s.parse(t, errorSources()) {
		for node := range ast.Preorder(file) {
			if call, ok := node.(*ast.CallExpr); ok {
				kinds[s.kindAt(file, call)] = s.positions.Position(call.Pos())
			}
		}

		maps.Copy(kinds, s.providerKinds(file))
	}

	delete(kinds, "")
	return kinds
}

// providerKinds returns the values of transport.Kind if the file declares them.
func (s *source) providerKinds(file *ast.File) map[string]token.Position {
	kinds := make(map[string]token.Position)

	for _, decl := range file.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST || file.Name.Name != "transport" {
			continue
		}
		if first := group.Specs[0].(*ast.ValueSpec); fmt.Sprint(first.Type) != "Kind" {
			continue
		}

		for i, spec := range group.Specs {
			kinds[fmt.Sprint("transport.Kind ", i)] = s.positions.Position(spec.Pos())
		}
	}
	return kinds
}

// An error without a row would get its four verdicts by accident.
func TestVerdicts_EveryKind(t *testing.T) {
	missing := kindsInSource(t)
	for _, want := range []string{"code timeout", "service worker", "reason empty_answer", "limit budget", "transport.Kind 1"} {
		if _, found := missing[want]; !found {
			t.Errorf("the search of the source hasn't found the kind %q", want)
		}
	}

	for _, row := range verdictRows(t) {
		delete(missing, row.providerKind)
		for _, kind := range slices.Concat(kindsOf(row.err), kindsOf(row.endAtSeller())) {
			delete(missing, kind)
		}
	}

	for _, kind := range slices.Sorted(maps.Keys(missing)) {
		t.Errorf("%s: the kind %q has no row in verdictRows", missing[kind], kind)
	}
}

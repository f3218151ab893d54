package imports_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// maxAPIFiles limits the source files of package api, which has no handlers but its probes and pages.
const maxAPIFiles = 30

// handlerPackage is a package below api/internal that gets services.
type handlerPackage struct {
	name string
	// imports are the other packages of this table that it may import.
	imports []string
	// only is set if callers from outside the organisation reach the package. It lists all of the
	// package's services, so that a new service is a decision.
	only []string
}

var handlerPackages = []handlerPackage{
	{name: "warnings"},
	{name: "runs", imports: []string{"warnings"}},
	{name: "models", imports: []string{"warnings"}},
	{name: "admin", imports: []string{"warnings"}},
	{name: "peerings", imports: []string{"warnings", "capabilities"}},
	{name: "joining", only: []string{"Joins"}},
	{name: "capabilities", only: []string{
		"Info", "Common", "Store", "Tenants", "Catalog", "Models", "Routes", "Seller", "OfferHealth", "Introductions",
		"TenantModels", "NameInstance", "Members", "Nodes", "CAs", "Load", "RecordContact", "RecordActivity",
	}},
	{name: "federation", imports: []string{"runs"}, only: []string{
		"Executor", "RunQueries", "Events", "Seller", "OfferHealth", "Ledger", "Introductions", "Peerings", "Checks",
		"Received", "Runs", "Deletions",
	}},
}

// ownHandlers are the only handlers of package api, which can reach every service.
var ownHandlers = []string{"healthz", "readyz", "federationHealth", "readPage", "toDocs", "mcpMetadata"}

func TestAPI_HasNoHandlers(t *testing.T) {
	files := sourceOf(parse(t), "api")
	if len(files) > maxAPIFiles {
		t.Errorf("package api has %d source files, want at most %d", len(files), maxAPIFiles)
	}

	served := map[string]bool{}
	for _, f := range files {
		for n := range ast.Preorder(f.ast) {
			if s, ok := n.(*ast.SelectorExpr); ok && types.ExprString(s.X) == "(*call)" {
				served[s.Sel.Name] = true
			}
		}
	}

	got := slices.Sorted(maps.Keys(served))
	want := slices.Sorted(slices.Values(ownHandlers))
	if !slices.Equal(got, want) {
		t.Errorf("package api has the handlers %v, want %v; put a handler into a package below api/internal", got, want)
	}
}

// A service that a package gets without need is one more that a faulty handler can reach.
func TestHandlers_GetOnlyWhatTheyUse(t *testing.T) {
	all := parse(t)
	for _, p := range handlerPackages {
		for _, problem := range p.check(sourceOf(all, "api/internal/"+p.name)) {
			t.Error(problem)
		}
	}

	for _, f := range all {
		name, isBelow := strings.CutPrefix(f.dir, "api/internal/")
		if isBelow && !isHandlerPackage(name) && len(declaredServices(f.ast)) > 0 {
			t.Errorf("%s declares services: add its package to handlerPackages", f.path)
		}
	}
}

// A check that found nothing would pass TestHandlers_GetOnlyWhatTheyUse.
func TestHandlers_refuses(t *testing.T) {
	const declared = "type Services struct { Ledger, Store T; own T }\n"
	const usesBoth = declared + "func (h Handler) f() { h.services.Ledger.Serve() }\nfunc (s *Services) g() { _ = s.Store }"

	for name, c := range map[string]struct {
		source   string
		imported string
		only     []string
		problems int
	}{
		"all services in use":       {source: usesBoth, imported: "runs"},
		"unused services":           {source: declared + "func (h Handler) f() { _ = h.Store }", problems: 2},
		"a service beyond the list": {source: usesBoth, only: []string{"Ledger"}, problems: 1},
		"another package's import":  {source: usesBoth, imported: "admin", problems: 1},
		"no services":               {source: "", problems: 1},
	} {
		tree, err := parser.ParseFile(token.NewFileSet(), "", "package p\n"+c.source, 0)
		if err != nil {
			t.Fatal(err)
		}

		p := handlerPackage{name: "federation", imports: []string{"runs"}, only: c.only}
		got := p.check([]file{{ast: tree, imports: []string{path.Join(module, "api/internal", c.imported)}}})
		if len(got) != c.problems {
			t.Errorf("%s: got %q, want %d problems", name, got, c.problems)
		}
	}
}

// check compares the package's source files with its row of handlerPackages.
func (p handlerPackage) check(files []file) (problems []string) {
	var declared []string
	used := map[string]bool{}
	for _, f := range files {
		declared = append(declared, declaredServices(f.ast)...)
		markUsedServices(f.ast, used)

		for _, imported := range f.imports {
			other := strings.TrimPrefix(imported, module+"/api/internal/")
			if isHandlerPackage(other) && !slices.Contains(p.imports, other) {
				problems = append(problems, fmt.Sprintf("%s imports %s: ask for a function in Services instead", f.path, other))
			}
		}
	}

	if len(declared) == 0 {
		problems = append(problems, p.name+" declares no Services")
	}
	for _, service := range declared {
		if !used[service] {
			problems = append(problems, fmt.Sprintf("%s doesn't use Services.%s: remove the field", p.name, service))
		}
		if p.only != nil && !slices.Contains(p.only, service) {
			problems = append(problems, fmt.Sprintf("outsiders call %s, which must not get Services.%s", p.name, service))
		}
	}
	return problems
}

func isHandlerPackage(name string) bool {
	return slices.ContainsFunc(handlerPackages, func(p handlerPackage) bool { return p.name == name })
}

// sourceOf returns the files of the package in dir, without its tests.
func sourceOf(all []file, dir string) []file {
	return slices.DeleteFunc(slices.Clone(all), func(f file) bool { return f.test || f.dir != dir })
}

// declaredServices returns the exported fields of a file's struct Services.
func declaredServices(f *ast.File) (names []string) {
	for n := range ast.Preorder(f) {
		spec, ok := n.(*ast.TypeSpec)
		if !ok || spec.Name.Name != "Services" {
			continue
		}

		for _, field := range spec.Type.(*ast.StructType).Fields.List {
			for _, name := range field.Names {
				if name.IsExported() {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}

// markUsedServices marks what a file selects from a field named services, or from the receiver of a
// method of Services.
func markUsedServices(f *ast.File, used map[string]bool) {
	for _, decl := range f.Decls {
		receiver := ""
		if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv != nil && types.ExprString(fn.Recv.List[0].Type) == "*Services" {
			receiver = fn.Recv.List[0].Names[0].Name
		}

		for n := range ast.Preorder(decl) {
			s, ok := n.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			if from := types.ExprString(s.X); from == receiver || strings.HasSuffix(from, ".services") {
				used[s.Sel.Name] = true
			}
		}
	}
}

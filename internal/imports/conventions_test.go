package imports_test

import (
	"bytes"
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// loggers lists the functions of package zap that create a logger. One built outside of internal/zaplog redacts nothing.
var loggers = []string{"New", "NewProduction", "NewDevelopment", "NewExample", "NewProductionConfig", "NewDevelopmentConfig", "ReplaceGlobals", "Must", "L", "S"}

func TestLoggers(t *testing.T) {
	for _, f := range parse(t) {
		if f.test || !slices.Contains(f.imports, "go.uber.org/zap") {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && isZap(s) && slices.Contains(loggers, s.Sel.Name) && !within(f.dir, "internal/zaplog") {
				t.Errorf("%s uses zap.%s: take a logger through Options (zap.NewNop for none)", f.path, s.Sel.Name)
			}
			// The logger that a node hands out has the field stack_id already, and most readers of JSON take the last of two.
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 0 && f.dir != "node" {
				s, selects := call.Fun.(*ast.SelectorExpr)
				name, isText := call.Args[0].(*ast.BasicLit)
				if selects && isText && isZap(s) && name.Value == `"stack_id"` {
					t.Errorf("%s logs a second stack_id; call the other node member", f.path)
				}
			}
			return true
		})
	}
}

func isZap(s *ast.SelectorExpr) bool {
	pkg, ok := s.X.(*ast.Ident)
	return ok && pkg.Name == "zap"
}

func TestPackageComments(t *testing.T) {
	documented := map[string]bool{}
	for _, f := range parse(t) {
		if f.test {
			continue
		}
		begin := "Package " + f.ast.Name.Name + " "
		if f.ast.Name.Name == "main" {
			begin = "Command "
		}
		documented[f.dir] = documented[f.dir] || strings.HasPrefix(f.ast.Doc.Text(), begin)
	}
	for dir, ok := range documented {
		if !ok {
			t.Errorf("%s has no comment that begins with \"Package\" or \"Command\" and its name, and says what it is for", dir)
		}
	}
}

// What happens on import can't be tested, ordered or left out.
func TestNoInit(t *testing.T) {
	for _, f := range parse(t) {
		for _, decl := range f.ast.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && !f.test && fn.Recv == nil && fn.Name.Name == "init" {
				t.Errorf("%s has an init function", f.path)
			}
		}
	}
}

// The project builds and reads the same on every machine, so no file names a path or a registry of the one it was written on. The
// words are split here so that this file doesn't contain them.
func TestNoLocalPaths(t *testing.T) {
	var words [][]byte
	for _, w := range [][]string{{"/wo", "rk/main"}, {"/wo", "rk/shared"}, {"../sha", "red/"}, {"/ro", "ot/"}, {"/wo", "rk/.library"}, {"proxy.gol", "ang.org"}, {"registry.npm", "js.org"}} {
		words = append(words, []byte(strings.Join(w, "")))
	}
	err := walk(func(name string) error {
		if !slices.Contains([]string{".go", ".md", ".yaml", ".yml", ".json", ".txt", ".sh", ".mod", ".txtar", ""}, path.Ext(name)) {
			return nil
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil && !os.IsNotExist(err) {
			return err
		}
		for _, w := range words {
			if before, _, found := bytes.Cut(text, w); found {
				t.Errorf("%s:%d names %q", name, 1+bytes.Count(before, []byte("\n")), w)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

package imports_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const (
	module = "github.com/nexixai/agentos"
	root   = "../.."
)

// file is one parsed Go file of the module.
type file struct {
	path    string // relative to the module's directory, with slashes
	dir     string
	test    bool
	lines   int
	imports []string
	ast     *ast.File
	names   *token.FileSet // resolves the positions in ast
}

// parse returns all Go files of the module. The tests share them, and must not change them.
func parse(t *testing.T) []file {
	t.Helper()
	files, err := parsed()
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 100 {
		t.Fatalf("only %d Go files were found", len(files))
	}
	return files
}

var parsed = sync.OnceValues(func() (files []file, err error) {
	names := token.NewFileSet()
	err = walk(func(name string) error {
		if path.Ext(name) != ".go" || strings.Contains(name, "testdata/") {
			return nil
		}
		tree, err := parser.ParseFile(names, filepath.Join(root, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		f := file{path: name, dir: path.Dir(name), test: strings.HasSuffix(name, "_test.go"), ast: tree, names: names}
		f.lines = names.File(tree.Pos()).LineCount()
		for _, spec := range tree.Imports {
			if imported, err := strconv.Unquote(spec.Path.Value); err == nil {
				f.imports = append(f.imports, imported)
			}
		}
		files = append(files, f)
		return nil
	})
	return files, err
})

// walk calls visit for every file of the project, except for version control data, build output and runtime state.
func walk(visit func(name string) error) error {
	return fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case os.IsNotExist(err): // removed by another process in the meantime
			return nil
		case err != nil:
			return err
		case d.IsDir() && (name == ".git" || name == "bin" || name == "reports" || d.Name() == "node_modules" || strings.HasPrefix(d.Name(), ".agentos")):
			return fs.SkipDir
		case d.Type().IsRegular():
			return visit(name)
		}
		return nil
	})
}

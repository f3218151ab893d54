package stable

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
)

// StoreCommands returns each store command of a node, and each JSON member of its arguments and its
// result. A member of a cluster sends these to a leader that may be of another release. The lines
// have no Go names, so types may be renamed and moved.
func StoreCommands(root string) ([]string, error) {
	all, from, err := compile(root)
	if err != nil {
		return nil, err
	}
	var lines []string
	for path, pkg := range all {
		if !strings.HasPrefix(path, module) || path == module+"storage/storagetest" || !mentions(pkg, "storage.Define") {
			continue
		}
		info, err := typeCheck(pkg, from)
		if err != nil {
			return nil, err
		}
		lines = append(lines, definitions(info)...)
	}
	return sorted(lines), nil
}

// mentions reports whether a source file of the package has the text.
func mentions(pkg compiled, text string) bool {
	return slices.ContainsFunc(pkg.GoFiles, func(name string) bool {
		source, err := os.ReadFile(filepath.Join(pkg.Dir, name))
		return err != nil || strings.Contains(string(source), text) // typeCheck reports the error
	})
}

func typeCheck(pkg compiled, from types.Importer) (*types.Info, error) {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(pkg.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	_, err := (&types.Config{Importer: from}).Check(pkg.ImportPath, positions, files, info)
	return info, err
}

// definitions describes the commands that a package defines: the calls that take a constant name and
// return a storage.Call. That includes the callers of a function that wraps storage.Define.
func definitions(info *types.Info) (lines []string) {
	for expr, result := range info.Types {
		call, isCall := expr.(*ast.CallExpr)
		handle, named := types.Unalias(result.Type).(*types.Named)
		if !isCall || !named || !strings.HasPrefix(handle.String(), module+"storage.Call[") {
			continue
		}
		for _, arg := range call.Args {
			if value := info.Types[arg].Value; value != nil && value.Kind() == constant.String {
				kind := constant.StringVal(value)
				lines = append(lines, kind)
				lines = append(lines, JSONShape(kind+" args", handle.TypeArgs().At(0))...)
				lines = append(lines, JSONShape(kind+" result", handle.TypeArgs().At(1))...)
			}
		}
	}
	return lines
}

// JSONShape returns a line for each value in the JSON encoding of t: its path and its JSON type.
func JSONShape(path string, t types.Type) []string {
	var s shape
	s.value(path, t)
	return s.lines
}

// shape is the state of a depth-first walk over a type.
type shape struct {
	lines     []string
	enclosing []*types.Struct
}

func (s *shape) add(path, jsonType string) {
	s.lines = append(s.lines, fmt.Sprintf("%s: %s", path, jsonType))
}

func (s *shape) value(path string, t types.Type) {
	if hasMethod(t, "MarshalJSON") || hasMethod(t, "MarshalText") {
		s.add(path, "own encoding")
		// Such a struct usually only adjusts the default encoding, as agent.Agent does.
		if fields, ok := pointee(t).Underlying().(*types.Struct); ok {
			s.members(path, fields)
		}
		return
	}
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		s.value(path, t.Elem())
	case *types.Basic:
		s.add(path, basicType(t))
	case *types.Slice:
		if types.Identical(t.Elem(), types.Typ[types.Byte]) {
			s.add(path, "base64")
		} else {
			s.value(path+"[]", t.Elem())
		}
	case *types.Array:
		s.value(path+"[]", t.Elem())
	case *types.Map:
		s.value(path+"{}", t.Elem())
	case *types.Struct:
		s.members(path, t)
	default:
		s.add(path, "any")
	}
}

// members follows the rules of encoding/json for names and embedded structs.
func (s *shape) members(path string, t *types.Struct) {
	if slices.Contains(s.enclosing, t) {
		s.add(path, "recursive")
		return
	}
	s.enclosing = append(s.enclosing, t)
	defer func() { s.enclosing = s.enclosing[:len(s.enclosing)-1] }()
	for i := range t.NumFields() {
		field, tag := t.Field(i), reflect.StructTag(t.Tag(i)).Get("json")
		name, _, _ := strings.Cut(tag, ",")
		inner, isStruct := pointee(field.Type()).Underlying().(*types.Struct)
		switch {
		case tag == "-":
		case field.Embedded() && isStruct && name == "":
			s.members(path, inner)
		case field.Exported() || field.Embedded() && isStruct:
			s.value(path+"."+cmp.Or(name, field.Name()), field.Type())
		}
	}
}

func pointee(t types.Type) types.Type {
	if p, ok := t.Underlying().(*types.Pointer); ok {
		return p.Elem()
	}
	return t
}

func hasMethod(t types.Type, name string) bool {
	method, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	return method != nil
}

func basicType(t *types.Basic) string {
	switch {
	case t.Info()&types.IsBoolean != 0:
		return "boolean"
	case t.Info()&types.IsString != 0:
		return "string"
	case t.Info()&types.IsInteger != 0:
		return "integer"
	}
	return "number"
}

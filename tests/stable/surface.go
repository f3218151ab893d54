package stable

import (
	"fmt"
	"go/token"
	"go/types"
	"strings"
)

// Surface returns what programs can use of the packages, a line each: their exported names, and
// every type of this module that is reachable from those, with its exported fields, methods and
// constants. from imports the packages of reachable types.
//
// Whatever may be added without breaking a program has a line of its own, such as a field of a
// struct. The methods of an interface share one line, so that adding a method changes it.
func Surface(packages []*types.Package, from types.Importer) ([]string, error) {
	s := surface{seen: map[types.Object]bool{}}
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			if o := pkg.Scope().Lookup(name); o.Exported() {
				s.enqueue(o)
			}
		}
	}
	for i := 0; i < len(s.queue); i++ {
		o := s.queue[i]
		name, isType := o.(*types.TypeName)
		if !isType {
			s.add(o, "%s %s", o.Name(), s.format(o.Type()))
			continue
		}
		s.describe(name)
		// Export data holds only those names of a dependency that the importing package mentions.
		pkg, err := from.Import(o.Pkg().Path())
		if err != nil {
			return nil, err
		}
		for _, name := range pkg.Scope().Names() {
			if c, ok := pkg.Scope().Lookup(name).(*types.Const); ok && c.Exported() && c.Type() == o.Type() {
				s.enqueue(c)
			}
		}
	}
	return sorted(s.lines), nil
}

// surface is the state of a breadth-first walk over declarations.
type surface struct {
	queue []types.Object
	seen  map[types.Object]bool
	lines []string
}

func (s *surface) enqueue(o types.Object) {
	if o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), module) && !s.seen[o] {
		s.seen[o] = true
		s.queue = append(s.queue, o)
	}
}

func (s *surface) add(o types.Object, format string, args ...any) {
	s.lines = append(s.lines, relative(o.Pkg())+": "+fmt.Sprintf(format, args...))
}

func relative(p *types.Package) string { return strings.TrimPrefix(p.Path(), module) }

// describe adds the lines of a type.
func (s *surface) describe(o *types.TypeName) {
	t := o.Type()
	if fields, ok := t.Underlying().(*types.Struct); ok {
		s.add(o, "type %s struct", o.Name())
		s.describeFields(o, fields)
	} else {
		s.add(o, "type %s %s", o.Name(), s.format(t.Underlying()))
	}
	if types.IsInterface(t) {
		return
	}
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if f := m.Obj(); f.Exported() {
			s.add(o, "method (%s) %s%s", o.Name(), f.Name(), strings.TrimPrefix(s.format(f.Type()), "func"))
		}
	}
}

// describeFields adds the exported fields, including those promoted from unexported structs.
func (s *surface) describeFields(o *types.TypeName, fields *types.Struct) {
	for f := range fields.Fields() {
		if f.Exported() {
			s.add(o, "type %s struct, %s %s", o.Name(), f.Name(), s.format(f.Type()))
		} else if inner, ok := f.Type().Underlying().(*types.Struct); ok && f.Embedded() {
			s.describeFields(o, inner)
		}
	}
}

// format returns t as text, and enqueues the types that it mentions.
func (s *surface) format(t types.Type) string {
	s.follow(t)
	return types.TypeString(unnamed(t), relative)
}

// follow enqueues the declared types that t mentions.
func (s *surface) follow(t types.Type) {
	switch t := t.(type) {
	case *types.Alias:
		s.enqueue(t.Obj())
	case *types.Named:
		s.enqueue(t.Obj())
		for arg := range t.TypeArgs().Types() {
			s.follow(arg)
		}
	case *types.Map:
		s.follow(t.Key())
		s.follow(t.Elem())
	case interface{ Elem() types.Type }: // pointers, slices, arrays and channels
		s.follow(t.Elem())
	case *types.Signature:
		s.follow(t.Params())
		s.follow(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			s.follow(v.Type())
		}
	case *types.Struct:
		for f := range t.Fields() {
			s.follow(f.Type())
		}
	case *types.Interface:
		for m := range t.Methods() {
			s.follow(m.Type())
		}
	}
}

// unnamed returns t without the names of parameters, which no caller sees.
func unnamed(t types.Type) types.Type {
	switch t := t.(type) {
	case *types.Signature:
		if t.TypeParams().Len() > 0 { // they can belong to one signature only
			return t
		}
		return types.NewSignatureType(nil, nil, nil, unnamedAll(t.Params()), unnamedAll(t.Results()), t.Variadic())
	case *types.Interface:
		var methods []*types.Func
		for m := range t.Methods() {
			methods = append(methods, types.NewFunc(token.NoPos, m.Pkg(), m.Name(), unnamed(m.Type()).(*types.Signature)))
		}
		return types.NewInterfaceType(methods, nil).Complete()
	}
	return t
}

func unnamedAll(vars *types.Tuple) *types.Tuple {
	var out []*types.Var
	for v := range vars.Variables() {
		out = append(out, types.NewParam(token.NoPos, v.Pkg(), "", unnamed(v.Type())))
	}
	return types.NewTuple(out...)
}

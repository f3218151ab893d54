package conformance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sort"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// Common is the name of the document that holds the components shared by the others.
const Common = "common"

// Names returns the names of the documents that have operations.
func Names() []string { return []string{"stack-a", "stack-b", "federation"} }

// Tree is the project's files, some of which may be replaced or added in memory, so that tests can introduce faults.
type Tree struct {
	Root string
	Over map[string]string // content by slash-separated path below Root
}

// Read returns the content of a file.
func (t Tree) Read(name string) ([]byte, error) {
	if text, ok := t.Over[name]; ok {
		return []byte(text), nil
	}
	return os.ReadFile(filepath.Join(t.Root, filepath.FromSlash(name)))
}

// With returns a copy of the tree in which the first occurrence of old in a file is replaced by text. It returns an error
// if there is none.
func (t Tree) With(name, old, text string) (Tree, error) {
	raw, err := t.Read(name)
	if err != nil {
		return t, err
	}
	if n := strings.Count(string(raw), old); n == 0 {
		return t, fmt.Errorf("%s does not hold %q", name, old)
	}
	return t.Put(name, strings.Replace(string(raw), old, text, 1)), nil
}

// Put returns a copy of the tree with the given content for a file.
func (t Tree) Put(name, text string) Tree {
	over := map[string]string{name: text}
	for k, v := range t.Over {
		if k != name {
			over[k] = v
		}
	}
	return Tree{Root: t.Root, Over: over}
}

// List returns the files below a directory, sorted, as paths relative to Root.
func (t Tree) List(dir string) ([]string, error) {
	seen := map[string]bool{}
	err := filepath.WalkDir(filepath.Join(t.Root, filepath.FromSlash(dir)), func(p string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		rel, err := filepath.Rel(t.Root, p)
		seen[filepath.ToSlash(rel)] = true
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	for name := range t.Over {
		if strings.HasPrefix(name, dir+"/") {
			seen[name] = true
		}
	}
	names := make([]string, 0, len(seen))
	for name := range seen {
		names = append(names, name)
	}
	sort.Strings(names)
	return names, err
}

// Document is an OpenAPI document.
type Document struct {
	Name string
	File string // relative to the root of the tree
	*openapi3.T
}

// Load reads a document and everything it refers to.
func Load(t Tree, name string) (*Document, error) { return LoadFrom(t, "docs/api", name) }

// LoadFrom is like Load, for a contract in another directory than docs/api.
func LoadFrom(t Tree, dir, name string) (*Document, error) {
	d := &Document{Name: name, File: path.Join(dir, name, "openapi.yaml")}
	if name == Common {
		d.File = path.Join(dir, "common.yaml")
	}
	l := openapi3.NewLoader()
	l.IsExternalRefsAllowed = true
	l.ReadFromURIFunc = func(_ *openapi3.Loader, u *url.URL) ([]byte, error) {
		if u.Scheme != "" {
			return nil, fmt.Errorf("%s refers to %s: a contract stands alone", d.File, u)
		}
		return t.Read(path.Clean(u.Path))
	}
	var err error
	if d.T, err = l.LoadFromURI(&url.URL{Path: d.File}); err != nil {
		return nil, fmt.Errorf("%s: %w", d.File, err)
	}
	return d, nil
}

// LoadAll reads all documents, including Common. It returns those it could read, and the errors of the others joined.
func LoadAll(t Tree) ([]*Document, error) {
	var docs []*Document
	var errs []error
	for _, name := range append(Names(), Common) {
		d, err := Load(t, name)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		docs = append(docs, d)
	}
	return docs, errors.Join(errs...)
}

// Strict makes the documents reject undocumented members of objects, except where they explicitly allow additional ones. A schema
// without a type accepts null, as OpenAPI 3.0.3 says; the library wants that marked. They reject a null that is never returned.
func Strict(docs []*Document) {
	no := false
	for _, d := range docs {
		d.schemas(func(_ string, s *openapi3.Schema) {
			ap := s.AdditionalProperties
			if ap.Has == nil && ap.Schema == nil && s.Type.Is("object") && len(s.OneOf)+len(s.AnyOf) == 0 {
				s.AdditionalProperties.Has = &no
			}
			if s.Type == nil && len(s.OneOf)+len(s.AnyOf)+len(s.AllOf) == 0 {
				s.Nullable = true
			}
			if neverReturnsNull(s) {
				s.Nullable = false
			}
		})
	}
}

// Valid reports what the library finds wrong with the document. The library takes an example in a file for null, so
// examples are left to Lint and Examples.
func (d *Document) Valid() error {
	return d.Validate(context.Background(), openapi3.DisableExamplesValidation(), openapi3.EnableSchemaFormatValidation())
}

// Operation is a method of a path.
type Operation struct {
	*openapi3.Operation
	Doc          *Document
	Method, Path string
	Item         *openapi3.PathItem
}

// Operations returns the document's operations, sorted by path and method.
func (d *Document) Operations() []*Operation {
	var out []*Operation
	for p, item := range d.Paths.Map() {
		for method, op := range item.Operations() {
			out = append(out, &Operation{Operation: op, Doc: d, Method: method, Path: p, Item: item})
		}
	}
	slices.SortFunc(out, func(a, b *Operation) int { return strings.Compare(a.Path+" "+a.Method, b.Path+" "+b.Method) })
	return out
}

// All returns the operations of all documents.
func All(docs []*Document) []*Operation {
	var out []*Operation
	for _, d := range docs {
		out = append(out, d.Operations()...)
	}
	return out
}

// Place identifies the operation in messages.
func (o *Operation) Place() string {
	return fmt.Sprintf("%s: %s (%s %s)", o.Doc.File, o.OperationID, o.Method, o.Path)
}

// Ext returns the value of an extension as text, or "" if there is none.
func (o *Operation) Ext(name string) string { return marked(o.Extensions, name) }

func marked(ext map[string]any, name string) string {
	s, _ := ext[name].(string)
	return s
}

// Planned reports whether the operation is not implemented yet.
func (o *Operation) Planned() bool { return o.Ext("x-agentos-status") == "planned" }

// Params returns the parameters of the operation and its path.
func (o *Operation) Params() []*openapi3.Parameter {
	var out []*openapi3.Parameter
	for _, list := range []openapi3.Parameters{o.Item.Parameters, o.Parameters} {
		for _, p := range list {
			if p.Value != nil {
				out = append(out, p.Value)
			}
		}
	}
	return out
}

// Body returns the schema of the operation's JSON request body, or nil if it has none.
func (o *Operation) Body() *openapi3.Schema {
	if o.RequestBody == nil || o.RequestBody.Value == nil {
		return nil
	}
	return jsonSchema(o.RequestBody.Value.Content)
}

func jsonSchema(c openapi3.Content) *openapi3.Schema {
	if m := c["application/json"]; m != nil && m.Schema != nil {
		return m.Schema.Value
	}
	return nil
}

// Schemes returns the names of the operation's security schemes, and whether the operation specifies security at all.
func (o *Operation) Schemes() (names []string, said bool) {
	if o.Security == nil {
		return nil, false
	}
	for _, req := range *o.Security {
		for name := range req {
			names = append(names, name)
		}
	}
	sort.Strings(names)
	return names, true
}

// Secured reports whether the operation requires a tenant's credentials.
func (o *Operation) Secured() bool {
	names, _ := o.Schemes()
	return slices.Contains(names, "bearer") || slices.Contains(names, "apiKey")
}

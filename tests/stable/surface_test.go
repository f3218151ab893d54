package stable_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/stable"
)

const (
	publicSource = `package public
import "github.com/nexixai/agentos/inner"
type Client struct{ options }
type options struct{ Retries int }
func (*Client) Delete(id string) error { return nil }
func (*Client) Tools() map[string][]*inner.Tool { return nil }
type Kind interface{ Call(func(inner.Page[inner.Auth])) }`
	innerSource = `package inner
type Tool struct{ Name string; Limits *Limits; hidden Unreachable }
type Limits struct{ Bytes int; Parent *Tool }
func (Limits) Exceeded() bool { return false }
type Page[T any] struct{ Items []T }
type Auth struct{ Role Role }
type Role string
const Admin Role = "admin"
type Unreachable struct{ Count int }`
)

// A change that breaks a program must remove a line from the surface, and no other change may.
func TestSurface(t *testing.T) {
	released := surfaceAfter(t, "", "")
	for name, c := range map[string]struct {
		old, new string
		breaks   bool
	}{
		"renamed method":             {"Delete(", "Remove(", true},
		"renamed promoted field":     {"Retries", "Attempts", true},
		"new method of an interface": {"interface{", "interface{ Close();", true},
		"field of a reachable type":  {"Name string", "Title string", true},
		"field two types away":       {"Bytes int", "Bytes int64", true},
		"method two types away":      {"Exceeded", "Reached", true},
		"field of a type argument":   {"Role Role", "Rank Role", true},
		"field of a generic type":    {"Items", "Values", true},
		"constant":                   {"Admin", "Owner", true},
		"new field":                  {"Name string", "Name, Title string", false},
		"renamed parameter":          {"id string", "key string", false},
		"unexported field":           {"hidden", "private", false},
		"unreachable type":           {"Count", "Total", false},
	} {
		now := surfaceAfter(t, c.old, c.new)
		lost := slices.DeleteFunc(slices.Clone(released), func(line string) bool { return slices.Contains(now, line) })
		if breaks := len(lost) > 0; breaks != c.breaks {
			t.Errorf("%s: breaks = %t, want %t; lost lines: %q", name, breaks, c.breaks, lost)
		}
	}
}

// packages imports type-checked packages by path.
type packages map[string]*types.Package

func (p packages) Import(path string) (*types.Package, error) { return p[path], nil }

// surfaceAfter returns the surface of the package "public" after a replacement in the sources.
func surfaceAfter(t *testing.T, old, replacement string) []string {
	t.Helper()
	checked, files := packages{}, token.NewFileSet()
	var last *types.Package
	for _, source := range []string{innerSource, publicSource} {
		file, err := parser.ParseFile(files, "", strings.Replace(source, old, replacement, 1), 0)
		if err != nil {
			t.Fatal(err)
		}
		path := "github.com/nexixai/agentos/" + file.Name.Name
		if last, err = (&types.Config{Importer: checked}).Check(path, files, []*ast.File{file}, nil); err != nil {
			t.Fatal(err)
		}
		checked[path] = last
	}
	lines, err := stable.Surface([]*types.Package{last}, checked)
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

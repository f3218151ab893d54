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

const argsSource = `package p
type args struct {
	common
	RunID  string 'json:"run_id,omitempty"'
	Count  int64
	Calls  []call 'json:"calls"'
	Labels map[string]*label
	Local  bool 'json:"-"'
	hidden int
}
type common struct{ Tenant string 'json:"tenant_id"' }
type call struct{ Input []byte; Children []call }
type label struct{ Weight float64; Own own }
type own struct{ Colour string }
func (own) MarshalJSON() {}`

// A change that a member of another release would misread must remove a line, and no other change may.
func TestJSONShape(t *testing.T) {
	shapeAfter := func(old, new string) []string {
		source := strings.ReplaceAll(strings.ReplaceAll(argsSource, old, new), "'", "`")
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, "p.go", source, 0)
		if err != nil {
			t.Fatal(err)
		}
		pkg, err := (&types.Config{}).Check("p", positions, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return stable.JSONShape("args", pkg.Scope().Lookup("args").Type())
	}
	released := shapeAfter("", "")
	for name, c := range map[string]struct {
		old, new string
		breaks   bool
	}{
		"renamed member":            {"run_id", "run", true},
		"renamed field without tag": {"Count", "Total", true},
		"member of an embedded one": {"tenant_id", "tenant", true},
		"member in a list":          {"Input", "Data", true},
		"member in a map":           {"Weight", "Mass", true},
		"field behind MarshalJSON":  {"Colour", "Hue", true},
		"another JSON type":         {"[]byte", "string", true},
		"no longer embedded":        {"\tcommon\n", "\tCommon common\n", true},
		"renamed field with a tag":  {"RunID", "ID", false},
		"renamed type":              {"label", "tag", false},
		"a pointer":                 {"int64", "*int32", false},
		"new member":                {"Count ", "Count, Total ", false},
		"field that isn't sent":     {"Local", "Own", false},
		"unexported field":          {"hidden", "private", false},
	} {
		now := shapeAfter(c.old, c.new)
		lost := slices.DeleteFunc(slices.Clone(released), func(line string) bool { return slices.Contains(now, line) })
		if breaks := len(lost) > 0; breaks != c.breaks {
			t.Errorf("%s: breaks = %t, want %t; lost lines: %q", name, breaks, c.breaks, lost)
		}
	}
}

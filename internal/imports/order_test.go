package imports_test

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"testing"
)

// An order lists all packages at and below a root. Each may import only those before it; tests may
// import any of them.
type order struct {
	root     string
	packages []string // relative to root; "." is root itself
}

var orders = []order{
	{"agent/document", []string{
		"internal/inline", "internal/passage", "internal/symbol", "internal/tree", "internal/credential", // what formats share
		"internal/csv", "internal/webpage", "internal/markdown", "internal/email", "internal/office", "internal/pdf",
		".", "cellformat",
	}},
	{"agent/run", []string{
		".", "partner", "internal/trail", "internal/allowance", "internal/state", "internal/note", "internal/byprincipal",
		"internal/partnerturn", "internal/repeat", "internal/resolution", "placeholder", "history", "query", "service",
		"toolqueue", "chat", "resume", "replay", // the local path
		"outbound", "inbound", "facts", "retention", "erasure", "deletion", "trend", "reconcile", "wiring",
	}},
	{"api/internal", []string{
		"apidocs", "runbooks", "draft", "impact", "offerhealth", "callable", "reply", "request", "warnings",
		"runs", "models", "capabilities", "peerings", "admin", "joining", "federation", // the handlers
	}},
	{"cmd/agentos", []string{
		"internal/gitignore", "internal/cafile", "internal/logins", "internal/apiurls", "internal/guesses", "internal/prompt",
		"internal/fleet", "internal/production", "internal/edit", "internal/outfile", "internal/machine",
		"internal/userconfig", "internal/terminal", "internal/listprint", "internal/cli",
		"internal/apply", "internal/replay", "internal/documents", "internal/runs",
		"internal/agents", "internal/models", "internal/exportdir", "internal/tenantimport", "internal/tenants",
		"internal/peers", "internal/install", "internal/cluster",
		"internal/alertmanager", "internal/deploy", ".",
	}},
}

// maxLines limits the source of a package in an order, so that none becomes the place for everything.
const maxLines = 5500

// index returns the position of the package in dir, or -1 if it isn't listed.
func (o order) index(dir string) int {
	return slices.IndexFunc(o.packages, func(p string) bool { return path.Join(o.root, p) == dir })
}

// sharedOrder returns the order whose root contains both directories.
func sharedOrder(dir, imported string) (order, bool) {
	for _, o := range orders {
		if within(dir, o.root) && within(imported, o.root) {
			return o, true
		}
	}
	return order{}, false
}

// direction returns why a package in dir must not import imported, or "". Both are below the root.
func (o order) direction(dir, imported string, test bool) string {
	switch from, to := o.index(dir), o.index(imported); {
	case test:
	case from < 0 || to < 0:
		return "one of the two is missing from the order of " + o.root
	case to > from:
		return fmt.Sprintf("it comes later in the order of %s; move the declaration, or declare an interface in %s", o.root, dir)
	}
	return ""
}

// check compares the order with the source lines of the module's packages, by directory.
func (o order) check(lines map[string]int) (problems []string) {
	for _, dir := range slices.Sorted(maps.Keys(lines)) {
		switch {
		case !within(dir, o.root):
		case o.index(dir) < 0:
			problems = append(problems, fmt.Sprintf("%s is missing from the order of %s", dir, o.root))
		case lines[dir] > maxLines:
			problems = append(problems, fmt.Sprintf("%s has %d source lines, more than %d: split it", dir, lines[dir], maxLines))
		}
	}
	for _, p := range o.packages {
		if dir := path.Join(o.root, p); lines[dir] == 0 {
			problems = append(problems, dir+" has no source: remove it from the order")
		}
	}
	return problems
}

// TestOrders checks the size of ordered packages, and that none escapes its order by not being listed.
func TestOrders(t *testing.T) {
	lines := map[string]int{}
	for _, f := range parse(t) {
		if !f.test {
			lines[f.dir] += f.lines
		}
	}
	for _, o := range orders {
		for _, problem := range o.check(lines) {
			t.Error(problem)
		}
	}
}

// A check that found nothing would pass TestOrders.
func TestOrders_refuses(t *testing.T) {
	o := order{"a", []string{".", "b"}}
	for name, c := range map[string]struct {
		lines    map[string]int
		problems int
	}{
		"as listed":             {map[string]int{"a": 1, "a/b": maxLines, "ab": maxLines + 1}, 0},
		"too many lines":        {map[string]int{"a": 1, "a/b": maxLines + 1}, 1},
		"an unlisted package":   {map[string]int{"a": 1, "a/b": 1, "a/b/c": 1}, 1},
		"a package that's gone": {map[string]int{"a": 1}, 1},
	} {
		if got := o.check(c.lines); len(got) != c.problems {
			t.Errorf("%s: %q, want %d problems", name, got, c.problems)
		}
	}
}

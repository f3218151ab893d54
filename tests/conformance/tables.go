package conformance

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// Tables returns the differences between the tables of the appendix and the documents: error codes, event types, the
// defaults of a run, and operations with their scopes.
func Tables(t Tree, file string, docs []*Document) []string {
	raw, err := t.Read(file)
	if err != nil {
		return []string{err.Error()}
	}
	a := &appendix{file: file, docs: docs, rows: map[string][][]string{}}
	a.read(string(raw))
	a.codes()
	a.events()
	a.defaults()
	a.calls()
	return a.found
}

// appendix holds the tables of a page.
type appendix struct {
	file  string
	docs  []*Document
	rows  map[string][][]string // the cells of each row, by the heading above the table
	found []string
}

func (a *appendix) add(format string, args ...any) {
	a.found = append(a.found, a.file+": "+fmt.Sprintf(format, args...))
}

func (a *appendix) read(text string) {
	heading, fenced := "", false
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case strings.HasPrefix(line, "```"):
			fenced = !fenced
		case fenced:
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimLeft(line, "# ")
		case strings.HasPrefix(line, "| ") && strings.HasSuffix(line, "|"):
			cells := strings.Split(strings.ReplaceAll(strings.Trim(line, "|"), `\|`, "/"), "|")
			a.rows[heading] = append(a.rows[heading], cells)
		}
	}
}

var quoted = regexp.MustCompile("`([^`]+)`")

// words returns the texts in backquotes in a cell.
func words(cell string) (out []string) {
	for _, m := range quoted.FindAllStringSubmatch(cell, -1) {
		out = append(out, m[1])
	}
	return out
}

// same reports the entries that only one of the two sides has.
func (a *appendix) same(what string, table, documents []string) {
	for _, v := range table {
		if !slices.Contains(documents, v) {
			a.add("%s %s is in no document", what, v)
		}
	}
	for _, v := range documents {
		if !slices.Contains(table, v) {
			a.add("%s %s is in the documents, and in no table", what, v)
		}
	}
}

var codeSaid = regexp.MustCompile("`([a-z_]+)`:")

// codes compares error codes and the status that the documents assign to each.
func (a *appendix) codes() {
	var documented, table []string
	for _, d := range a.docs {
		if d.Name == Common {
			for _, v := range d.Components.Schemas["ErrorCode"].Value.Enum {
				if v != "step_limit" { // occurs in runs only
					documented = append(documented, fmt.Sprint(v))
				}
			}
		}
	}
	statuses := map[string]string{"method_not_allowed": "405"} // concerns a path, not an operation
	for _, o := range All(a.docs) {
		for status, ref := range o.Responses.Map() {
			if status < "400" || ref.Value.Description == nil {
				continue
			}
			for _, m := range codeSaid.FindAllStringSubmatch(*ref.Value.Description, -1) {
				statuses[m[1]] = status
			}
		}
	}
	for _, row := range a.rows["Codes"] {
		if name := words(row[0]); len(name) == 1 && len(row) > 2 {
			table = append(table, name[0])
			status, retryable := strings.TrimSpace(row[1]), strings.TrimSpace(row[2])
			if status != statuses[name[0]] || status != strconv.Itoa(codes()[name[0]]) {
				a.add("the code %s has the status %s, and %s in the documents", name[0], status, statuses[name[0]])
			}
			if want := slices.Contains(retried(), name[0]); want != (retryable == "yes") {
				a.add("the code %s says %q of retryable", name[0], retryable)
			}
		}
	}
	a.same("the code", table, documented)
}

// events compares event types.
func (a *appendix) events() {
	var documented, table []string
	for _, d := range a.docs {
		d.schemas(func(_ string, s *openapi3.Schema) {
			if p := s.Properties["type"]; p != nil && s.Properties["payload"] != nil {
				for _, v := range p.Value.Enum {
					if name := fmt.Sprint(v); !slices.Contains(documented, name) {
						documented = append(documented, name)
					}
				}
			}
		})
	}
	for _, row := range a.rows["Event types"] {
		if name := words(row[0]); len(name) > 0 {
			table = append(table, name[0])
		}
	}
	a.same("the event type", table, documented)
}

// defaults compares the default values for creating a run.
func (a *appendix) defaults() {
	for _, d := range a.docs {
		create := d.named("RunCreate")
		if create == nil {
			continue
		}
		for _, row := range a.rows["Run create"] {
			name, value := words(row[0]), strings.Trim(strings.TrimSpace(row[1]), "`")
			if len(name) != 1 || value == "–" {
				continue
			}
			s := create
			for part := range strings.SplitSeq(name[0], ".") {
				if s == nil || s.Properties[part] == nil {
					s = nil
					break
				}
				s = s.Properties[part].Value
			}
			if s == nil {
				a.add("%s has a default and is in no document", name[0])
			} else if got := fmt.Sprint(defaultOf(s)); got != value {
				a.add("%s is %s when left out, and %s in the documents", name[0], value, got)
			}
		}
	}
}

// calls compares the paths and scopes of operations.
func (a *appendix) calls() {
	listed := map[string]bool{}
	for _, heading := range []string{"Calls of Stack A", "Calls of Stack B", "Calls of federation", "7 Admin"} {
		for _, row := range a.rows[heading] {
			var scopes []string
			for _, w := range words(strings.Join(row, " ")) {
				if scope.MatchString(w) {
					scopes = append(scopes, w)
				}
			}
			for _, o := range a.operations(row[0]) {
				listed[o.Method+" "+o.Path] = true
				if s := o.Ext("x-agentos-scope"); s != "" && s != AnyScope && !slices.Contains(scopes, s) || s == "" && len(scopes) > 0 && o.Secured() {
					a.add("%s %s has the scopes %v, and %q in the documents", o.Method, o.Path, scopes, s)
				}
			}
		}
	}
	for _, o := range All(a.docs) {
		if !listed[o.Method+" "+o.Path] && !o.Planned() && o.Path != "/docs/" && !strings.HasPrefix(o.Path, "/openapi/") {
			a.add("%s %s is in the documents, and in no table", o.Method, o.Path)
		}
	}
}

var (
	scope  = regexp.MustCompile(`^[a-z]+:[a-z]+$`)
	method = regexp.MustCompile(`^(GET|PUT|POST|PATCH|DELETE)( |$)`)
)

// operations returns the operations that a cell lists, in a notation like "`GET`, `PUT /v1/a/{b}`; `POST …/{b}:c`, `:d`".
func (a *appendix) operations(cell string) (out []*Operation) {
	var methods []string
	open, last := false, "" // whether the methods still lack a path, and the previous path
	for _, w := range words(cell) {
		if m := method.FindStringSubmatch(w); m != nil {
			if !open {
				methods = nil
			}
			methods, open = append(methods, m[1]), true
			w = strings.TrimSpace(w[len(m[1]):])
		}
		w, _, _ = strings.Cut(w, "?")
		if w == "" || w == "/" || !strings.HasPrefix(w, "/") && !strings.HasPrefix(w, ":") && !strings.HasPrefix(w, "…") {
			continue
		}
		open = false
		if verb, ok := strings.CutPrefix(w, ":"); ok {
			w = last[:strings.LastIndex(last, ":")+1] + verb
		}
		for _, m := range methods {
			o := a.operation(m, w, last)
			if o == nil {
				a.add("%s %s is in no document", m, w)
				continue
			}
			out, w = append(out, o), o.Path
		}
		last = w
	}
	return out
}

// operation returns the operation with the given method and path. If the path begins with "…", it returns the one whose
// path is most similar to the previous path.
func (a *appendix) operation(method, path, before string) (best *Operation) {
	most := -1
	end, short := strings.CutPrefix(path, "…")
	for _, o := range All(a.docs) {
		switch {
		case o.Method != method:
		case o.Path == path:
			return o
		case short && strings.HasSuffix(o.Path, end):
			n := 0
			for n < len(o.Path) && n < len(before) && o.Path[n] == before[n] {
				n++
			}
			if n > most || n == most && len(o.Path) < len(best.Path) {
				best, most = o, n
			}
		}
	}
	return best
}

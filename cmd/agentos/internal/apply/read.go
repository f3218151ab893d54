package apply

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/strictjson"
)

// maxObject is the size of the largest body that a node takes, in bytes.
const maxObject = 1 << 20

// maxProblems is how many mistakes in the files are reported at once.
const maxProblems = 20

// object is a document of the input.
type object struct {
	name
	kind     *kind
	file     string // "-" for standard input
	document objectfile.Document
	// definition has no members that the node sets. After resolve, it has the values of its references.
	definition members
	status     string   // what the document says, if the node sets it
	hidden     []field  // the URLs that come from a variable or a file
	warnings   []string // about the document
	prunes     bool     // it is a grant, whose put may withdraw offers

	// These are set for a record of a tenant's export, which has no document.
	line   int
	set    string // its own managed_by
	paused bool   // it is a new schedule, which must not start
}

// at returns the file and line of a member, whose path may begin with the noun.
func (o *object) at(path string) string {
	if o.line > 0 {
		return fmt.Sprintf("%s:%d", cli.Escape(o.file), o.line)
	}
	return fmt.Sprintf("%s:%d", cli.Escape(cli.SourceName(o.file)), o.document.Line(strings.TrimPrefix(path, o.noun+".")))
}

// errorAt returns an error about one of o's members.
func (o *object) errorAt(path, format string, args ...any) error {
	return fmt.Errorf("%s: %s", o.at(path), cli.Escape(fmt.Sprintf(format, args...)))
}

// fieldOf returns the field that an error names, or "".
func fieldOf(err error) string {
	field, _ := fault.Of(err).Details["field"].(string)
	return field
}

// reader reads documents, and collects the mistakes in them.
type reader struct {
	a *cli.App
	// unwrapped, if set, is the kind of a document that no noun wraps.
	unwrapped *kind
	seen      map[string]bool // real paths
	objects   []*object
	problems  []error
}

// readObjects reads files, directories and standard input, and returns the objects in the order in
// which they are put.
func readObjects(a *cli.App, paths []string) ([]*object, error) {
	r := &reader{a: a, seen: make(map[string]bool)}
	r.readAll(paths...)
	first := make(map[name]*object)
	for _, o := range r.objects {
		key := o.name
		if o.noun == nounTool {
			key.id = agent.ToolName(o.id)
		}
		switch other, invalid := first[key], o.checkID(); {
		case invalid != nil:
			r.report(invalid)
		case other == nil:
			first[key] = o
			r.report(o.resolve(a))
		case other.id == o.id:
			r.report(o.errorAt(o.kind.IDField, "%s is also defined at %s", o.name, other.at(o.kind.IDField)))
		default:
			r.report(o.errorAt(o.kind.IDField, "tool id %s conflicts with %s at %s: both map to the same tool name for models",
				o.id, other.id, other.at(o.kind.IDField)))
		}
	}
	slices.SortStableFunc(r.objects, func(x, y *object) int { return slices.Index(kinds, x.kind) - slices.Index(kinds, y.kind) })
	return r.objects, r.err()
}

func (r *reader) report(err error) {
	if err != nil {
		r.problems = append(r.problems, err)
	}
}

func (r *reader) err() error {
	if more := len(r.problems) - maxProblems; more > 0 {
		r.problems = append(r.problems[:maxProblems], fmt.Errorf("and %d more", more))
	}
	if len(r.problems) == 0 {
		return nil
	}
	return cli.UsageError("%s", errors.Join(r.problems...))
}

// notAnObject is the error for a document that defines no known kind.
type notAnObject struct {
	error
	file string // its real path
}

// readAll reads paths. A file that a document names as a source, such as a schema, needs no object.
func (r *reader) readAll(paths ...string) {
	for _, path := range paths {
		r.readPath(path)
	}
	sources := make(map[string]bool)
	for _, o := range r.objects {
		_, _ = rewrite(o.definition, func(f *field) error {
			if f.isSource() {
				sources[realPath(decoded[source](f.value).file(filepath.Dir(o.file)))] = true
			}
			return nil
		})
	}
	r.problems = slices.DeleteFunc(r.problems, func(err error) bool {
		other, ok := errors.AsType[notAnObject](err)
		return ok && sources[other.file]
	})
}

// readPath reads a file, or the YAML and JSON files in and below a directory, except for hidden ones.
// It follows links, because prune would delete the objects behind one that it skipped.
func (r *reader) readPath(path string) {
	resolved := realPath(path)
	if r.seen[resolved] {
		return
	}
	r.seen[resolved] = true
	if path == "-" || !isDir(path) {
		r.readFile(path)
		return
	}
	entries, err := os.ReadDir(path)
	r.report(err)
	for _, e := range entries {
		below := filepath.Join(path, e.Name())
		document := slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(below)))
		if _, err := os.Stat(below); strings.HasPrefix(e.Name(), ".") {
			continue
		} else if document || isDir(below) || err != nil && filepath.Ext(below) == "" { // a broken link to a directory
			r.readPath(below)
		}
	}
}

func realPath(path string) string {
	path, _ = filepath.Abs(path)
	resolved, _ := filepath.EvalSymlinks(path) // which fails for standard input, or a pipe
	return cmp.Or(resolved, path)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (r *reader) readFile(file string) {
	text, err := r.a.ReadRequestFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("no such file or directory: %s", cli.Escape(file))
	}
	if err != nil {
		r.report(err)
		return
	}
	documents, err := objectfile.Documents(text)
	if err != nil {
		r.report(fmt.Errorf("%s: %w", cli.Escape(cli.SourceName(file)), err))
	}
	for _, d := range documents {
		o := &object{file: file, document: d}
		if err := o.unwrap(r.unwrapped); err != nil && o.kind == nil {
			r.report(notAnObject{err, realPath(file)})
		} else if err != nil {
			r.report(err)
		} else {
			r.objects = append(r.objects, o)
		}
	}
}

// unwrap finds the object's kind, and reads its members.
func (o *object) unwrap(unwrapped *kind) error {
	const form = "each document must define one ruleset, tool, agent, route, schedule, webhook or grant, such as \"agent: {agent_id: …}\""
	names := slices.DeleteFunc(o.document.Names(), func(name string) bool { // "get" prints these too
		return name == "tenant_id" || name == "correlation_id" || name == "warnings" || name == "login_status" ||
			name == "non_redacting_rulesets"
	})
	unknown := slices.IndexFunc(names, func(name string) bool { return kindOf(name) == nil })
	switch {
	case unwrapped != nil && !slices.ContainsFunc(names, func(name string) bool { return kindOf(name) != nil }):
		o.kind = unwrapped
	case len(names) == 0:
		return o.errorAt("", "empty document; %s", form)
	case unknown >= 0:
		return o.errorAt(names[unknown], "unknown kind %q; %s", names[unknown], form)
	case len(names) > 1:
		return o.errorAt(names[1], "multiple objects in one document; separate them with a --- line")
	default:
		inner, ok := o.document.Member(names[0])
		if !ok {
			return o.errorAt(names[0], "%s has no fields; %s", names[0], form)
		}
		o.kind, o.document = kindOf(names[0]), inner
	}
	raw, err := o.document.JSON(o.kind.typ)
	if err != nil {
		return fmt.Errorf("%s: %w", cli.Escape(cli.SourceName(o.file)), err)
	}
	if len(raw) > maxObject {
		return o.errorAt("", "the %s is larger than %d MiB", o.kind.Noun, maxObject>>20)
	}
	all := parseMembers(raw)
	o.name, o.definition = name{o.kind.Noun, all.text(o.kind.IDField)}, o.kind.definition(all)
	if o.warnings, err = o.document.CheckTexts(); err != nil {
		return fmt.Errorf("%s: %w", cli.Escape(cli.SourceName(o.file)), err)
	}
	for _, m := range all {
		f, text := field{value: m.value}, decoded[string](m.value)
		switch {
		case o.definition.find(m.name) != nil:
		case f.isSource(), text != "" && (m.name == "secret" || m.name == "name" && text != agent.ToolName(o.id)):
			o.warnings = append(o.warnings, "The field "+m.name+" is ignored in a definition; the node sets it.")
		case m.name == "status":
			o.status = text
		}
	}
	return nil
}

// check refuses unknown members, and values of the wrong type. The node reports those in a tool's config.
func (o *object) check() error {
	if err := strictjson.DecodeKnown(o.definition.encode(), reflect.New(o.kind.typ).Interface()); err != nil {
		return o.explain(err)
	}
	for _, part := range []struct {
		name string
		into any
	}{{"run_request", new(runRequest)}, {"run_defaults", new(agent.RunDefaults)}} {
		if m := o.definition.find(part.name); m != nil {
			if err := strictjson.DecodeKnown(m.value, part.into); err != nil {
				return o.explain(strictjson.Within(part.name, err))
			}
		}
	}
	if o.definition.find("hosted_by") != nil {
		return o.errorAt("hosted_by", "another organisation hosts %s; apply the route that leads there instead", o.id)
	}
	return nil
}

// explain returns an error of package strictjson with its file and line.
func (o *object) explain(err error) error {
	return o.errorAt(fieldOf(err), "%v", objectfile.Explain(err))
}

package conformance

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/oasdiff/oasdiff/checker"
	"github.com/oasdiff/oasdiff/diff"
)

// releasedDir holds a directory for each released contract, with the same layout as docs/api.
const releasedDir = "docs/api/released"

// Releases returns the directories of the released contracts.
func Releases(t Tree) ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(t.Root, filepath.FromSlash(releasedDir)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var dirs []string
	for _, e := range entries {
		if e.IsDir() {
			dirs = append(dirs, path.Join(releasedDir, e.Name()))
		}
	}
	return dirs, err
}

// Release copies the documents to the directory of their version and returns its path. It returns an error if that would
// break a contract that is already there.
func Release(t Tree) (string, error) {
	common, err := Load(t, Common)
	if err != nil {
		return "", err
	}
	dir := path.Join(releasedDir, "v"+common.Info.Version)
	dirs, err := Releases(t)
	if err != nil {
		return "", err
	}
	if slices.Contains(dirs, dir) {
		if found := Breaks(t, dir); len(found) > 0 {
			return "", fmt.Errorf("%s can't be brought up to date: %v", dir, found)
		}
	}
	for _, name := range append(Names(), Common) {
		d, err := Load(t, name)
		if err != nil {
			return "", err
		}
		raw, err := t.Read(d.File)
		if err != nil {
			return "", err
		}
		rel, err := filepath.Rel("docs/api", d.File)
		if err != nil {
			return "", err
		}
		to := filepath.Join(t.Root, filepath.FromSlash(dir), rel)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return "", err
		}
		if err := os.WriteFile(to, raw, 0o644); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// Breaks returns the incompatible changes from the contract in dir to the current documents. Planned operations are not
// part of a contract.
func Breaks(t Tree, dir string) (found []string) {
	for _, name := range Names() {
		old, err := LoadFrom(t, dir, name)
		if err != nil {
			found = append(found, err.Error())
			continue
		}
		now, err := Load(t, name)
		if err != nil {
			found = append(found, err.Error())
			continue
		}
		found = append(found, breaks(old, now)...)
	}

	changelog, err := t.Read("CHANGELOG.md")
	if err != nil { // so nothing is announced
		return found
	}
	return slices.DeleteFunc(found, func(change string) bool { return isAnnounced(string(changelog), change) })
}

// allowedChange matches a change of a request's default or range, with its operation and its field.
var allowedChange = regexp.MustCompile(
	"^[^ ]+: (\\w+) [^`]+(?:`query` request parameter )?`(?:[^`]*/)?([^`]+)`.*" +
		"\\[request-(?:property|parameter)-(default-value-changed|default-value-removed|pattern-changed)]$")

// isAnnounced reports whether a change is of a kind that /v1 allows where users gain, and the table
// "Changed fields" in the changelog's section "Unreleased" has a row with its operation and its field.
func isAnnounced(changelog, change string) bool {
	match := allowedChange.FindStringSubmatch(strings.ReplaceAll(change, "/items`", "`"))
	if match == nil {
		return false
	}

	_, section, _ := strings.Cut(changelog, "\n## Unreleased\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, section, _ = strings.Cut(section, "\n### Changed fields\n")
	section, _, _ = strings.Cut(section, "\n### ")

	for row := range strings.Lines(section) {
		if strings.Contains(row, "`"+match[1]+"`") && strings.Contains(row, "`"+match[2]+"`") {
			return true
		}
	}
	return false
}

// breaks compares two versions of a document. It modifies both.
func breaks(old, now *Document) []string {
	for _, d := range []*Document{old, now} {
		d.dropPlanned()
		d.inlineEvents()
		d.schemas(func(_ string, s *openapi3.Schema) {
			s.Default = defaultOf(s)
			if neverReturnsNull(s) { // Strict holds the responses to that
				s.Nullable = false
			}
			if s.Type == nil && len(s.Enum)+len(s.OneOf)+len(s.AnyOf)+len(s.AllOf) == 0 {
				s.Nullable = true // without a type, nullable has no meaning and null is valid (OpenAPI 3.0.3, Schema Object)
			}
		})
	}
	found := old.rightsOf(now)
	report, err := diff.Get(diff.NewConfig(), old.T, now.T)
	if err != nil {
		return append(found, fmt.Sprintf("%s: %v", now.File, err))
	}
	config := checker.NewConfig(checker.GetAllChecks(), checker.WithSeverityLevels(severities()))
	for _, c := range checker.CheckBackwardCompatibilityUntilLevel(config, report, checker.WARN) {
		where := c.GetOperationId()
		if c.GetPath() != "" {
			where += " (" + c.GetOperation() + " " + c.GetPath() + ")"
		}
		found = append(found, fmt.Sprintf("%s: %s: %s [%s]", now.File, or(where, c.GetSection()), c.GetUncolorizedText(checker.NewDefaultLocalizer()), c.GetId()))
	}
	return found
}

// defaultOf returns a schema's default, also one that generated clients must not send.
func defaultOf(s *openapi3.Schema) any {
	if hidden, ok := s.Extensions["x-agentos-default"]; ok {
		return hidden
	}
	return s.Default
}

// severities returns where this project rates a change differently from the library. /v1 is additive only: nothing may be
// removed, even if it is deprecated, including defaults and errors. Clients must expect new values and new alternatives
// in responses.
func severities() map[string]checker.Level {
	levels := map[string]checker.Level{}
	for _, id := range []string{
		checker.ResponseOptionalPropertyRemovedId, checker.ResponseRequiredPropertyRemovedWithDeprecationId, checker.OptionalResponseHeaderRemovedId,
		checker.APIOperationIdRemovedId, checker.APIPathRemovedWithDeprecationId, checker.APIRemovedWithDeprecationId,
		checker.RequestParameterRemovedWithDeprecationId, checker.RequestPropertyRemovedWithDeprecationId,
		// An omitted member or parameter must keep its meaning.
		checker.RequestPropertyDefaultValueChangedId, checker.RequestPropertyDefaultValueRemovedId, checker.RequestBodyDefaultValueChangedId,
		checker.RequestBodyDefaultValueRemovedId, checker.RequestParameterDefaultValueChangedId, checker.RequestParameterDefaultValueRemovedId,
		// Clients would get another response or code instead of the removed one, or one that is undocumented.
		checker.ResponseNonSuccessStatusRemovedId, checker.ResponsePropertyEnumValueRemovedId, checker.ResponseMediaTypeEnumValueRemovedId,
	} {
		levels[id] = checker.ERR
	}
	for _, id := range []string{
		checker.ResponsePropertyEnumValueAddedId, checker.ResponseMediaTypeEnumValueAddedId, checker.ResponseBodyOneOfAddedId,
		checker.ResponsePropertyOneOfAddedId, checker.ResponseBodyAnyOfAddedId, checker.ResponsePropertyAnyOfAddedId,
	} {
		levels[id] = checker.INFO
	}
	return levels
}

// dropPlanned removes the operations that are not implemented yet.
func (d *Document) dropPlanned() {
	for _, o := range d.Operations() {
		if o.Planned() {
			o.Item.SetOperation(o.Method, nil)
			if len(o.Item.Operations()) == 0 {
				d.Paths.Delete(o.Path)
			}
		}
	}
}

// inlineEvents replaces the schema of each event stream with that of its events, so that they are compared.
func (d *Document) inlineEvents() {
	for _, o := range d.Operations() {
		for _, ref := range o.Responses.Map() {
			if m := ref.Value.Content["text/event-stream"]; m != nil {
				if s := d.event(m); s != nil {
					m.Schema = openapi3.NewSchemaRef("", s)
				}
			}
		}
	}
}

// rightsOf returns the operations that now require another scope or are served by another listener.
func (d *Document) rightsOf(now *Document) (found []string) {
	for _, o := range d.Operations() {
		item := now.Paths.Value(o.Path)
		if item == nil || item.GetOperation(o.Method) == nil {
			continue // the library reports this
		}
		op := &Operation{Operation: item.GetOperation(o.Method), Doc: now, Method: o.Method, Path: o.Path, Item: item}
		for _, name := range []string{"x-agentos-scope", "x-agentos-door"} {
			if op.Ext(name) != o.Ext(name) {
				found = append(found, fmt.Sprintf("%s: %s was %q and is %q", op.Place(), name, o.Ext(name), op.Ext(name)))
			}
		}
	}
	return found
}

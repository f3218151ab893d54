package tool

import (
	"fmt"
	"strings"
)

// nullable is the title by which compile recognises a subschema that also accepts null.
const nullable = "nullable"

// annotations are keywords that restrict nothing. People write them in many forms, some of which metaschemas reject.
var annotations = []string{"title", "description", "default", "example", "examples", "deprecated", "readOnly", "writeOnly", "$comment"}

// The keywords that contain subschemas: as their value or in a list, or as the members of an object.
var (
	withSubschema  = []string{"allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "prefixItems", "additionalItems", "unevaluatedItems", "contains", "additionalProperties", "unevaluatedProperties", "propertyNames", "contentSchema"}
	withSubschemas = []string{"properties", "patternProperties", "dependentSchemas", "dependencies", "definitions", "$defs"}
)

// adapter translates forms that the schema library doesn't know: those of OpenAPI 3.0, and those of older drafts in a schema that
// doesn't name its draft. It changes the decoded schema that inputs are checked against; models get the schema as it was written.
type adapter struct {
	booleanLimits bool // exclusiveMinimum is a boolean, as in draft 4
	latest        bool // the schema doesn't name its draft
	// places holds the path of the first subschema with each reference.
	places map[string]string
	count  int // of subschemas
}

// adapt translates a whole schema. It returns a note if the schema names a dialect that is unknown, and is checked as the latest
// draft instead.
func (a *adapter) adapt(doc any) (note string) {
	root, ok := doc.(map[string]any)
	if !ok {
		return ""
	}
	dialect, named := root["$schema"].(string)
	if named && !knownDraft(dialect) {
		delete(root, "$schema")
		named = false
		note, _ = CutText(fmt.Sprintf("input_schema.$schema is not checked: the dialect %s is unsupported, so draft 2020-12 is used",
			dialect), 300)
	}
	a.booleanLimits, a.latest = strings.Contains(dialect, "draft-04"), !named
	a.schema(root, "")
	return note
}

// place returns the path of the reference that leads to an address.
func (a *adapter) place(address string) string {
	place, longest := "a reference", ""
	for ref, at := range a.places {
		if strings.HasSuffix(address, ref) && len(ref) > len(longest) {
			place, longest = at+"/$ref", ref
		}
	}
	return place
}

func knownDraft(dialect string) bool {
	_, draft, _ := strings.Cut(strings.TrimSuffix(dialect, "#"), "://json-schema.org/")
	switch draft {
	case "schema", "draft/2020-12/schema", "draft/2019-09/schema", "draft-07/schema", "draft-06/schema", "draft-04/schema":
		return true
	}
	return false
}

func (a *adapter) schema(v any, at string) {
	s, ok := v.(map[string]any)
	if !ok {
		return
	}
	a.count++
	if ref, ok := s["$ref"].(string); ok && a.places[ref] == "" {
		a.places[ref] = at
	}
	for _, name := range annotations {
		delete(s, name)
	}
	if s["nullable"] == true {
		s["title"] = nullable
	}
	if !a.booleanLimits {
		exclusive(s, "minimum", "exclusiveMinimum")
		exclusive(s, "maximum", "exclusiveMaximum")
	}
	if list, tuple := s["items"].([]any); tuple && a.latest {
		s["prefixItems"] = list
		delete(s, "items")
		if rest, has := s["additionalItems"]; has {
			s["items"] = rest
			delete(s, "additionalItems")
		}
	}
	for _, name := range withSubschema {
		if list, ok := s[name].([]any); ok {
			for i, sub := range list {
				a.schema(sub, fmt.Sprintf("%s/%s/%d", at, name, i))
			}
			continue
		}
		a.schema(s[name], at+"/"+name)
	}
	for _, name := range withSubschemas {
		members, _ := s[name].(map[string]any)
		for member, sub := range members {
			a.schema(sub, at+"/"+name+"/"+member)
		}
	}
}

// exclusive replaces a boolean that makes a limit exclusive by the number that later drafts have.
func exclusive(s map[string]any, limit, name string) {
	on, boolean := s[name].(bool)
	if !boolean {
		return
	}
	delete(s, name)
	if value, has := s[limit]; has && on {
		s[name] = value
		delete(s, limit)
	}
}

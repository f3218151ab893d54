package tool

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/nexixai/agentos/internal/fault"
)

// self is the address under which the schema library knows the schema that it compiles.
const self = "urn:agentos:input-schema"

// maxSubschemas limits the time for compiling a schema, which grows with the square of their number.
const maxSubschemas = 3000

// nothingElse refuses to load external references: tenants may read neither files nor URLs through a schema.
type nothingElse struct{}

// Load implements jsonschema.URLLoader.
func (nothingElse) Load(string) (any, error) {
	return nil, errors.New("external schema references are not supported")
}

// compile compiles a schema. What is valid, but beyond this node, is left out of the checks and described in unchecked.
func compile(raw json.RawMessage) (compiled *schema, err error) {
	defer func() {
		if p := recover(); p != nil {
			compiled, err = nil, fault.Invalid("tool.input_schema", "Failed to compile the JSON Schema.").Because(fmt.Errorf("panic: %v", p))
		}
	}()
	doc, err := decode(raw)
	if err != nil {
		return nil, fault.Invalid("tool.input_schema", "The schema is invalid: %s.", err)
	}
	s := &schema{patterns: make(map[string]*pattern)}
	a := adapter{places: make(map[string]string)}
	if note := a.adapt(doc); note != "" {
		s.unchecked = append(s.unchecked, note)
	}
	if a.count > maxSubschemas {
		yes := true
		s.root = &jsonschema.Schema{Bool: &yes}
		s.unchecked = []string{fmt.Sprintf("input_schema is not checked: it has more than %d subschemas", maxSubschemas)}
		return s, nil
	}
	compiler := jsonschema.NewCompiler()
	compiler.UseLoader(nothingElse{})
	compiler.UseRegexpEngine(s.pattern)
	if err := compiler.AddResource(self, doc); err != nil {
		return nil, a.explain(err)
	}
	if s.root, err = compiler.Compile(self); err != nil {
		return nil, a.explain(err)
	}
	for _, sub := range subschemas(s.root) {
		if sub.Title == nullable {
			acceptNull(sub)
		}
	}
	s.relax()
	s.useless = usable(s.root)
	for _, sub := range subschemas(s.root) {
		s.meter(sub)
	}
	return s, nil
}

// explain returns the error for a schema that the library refused, with the place and the reason.
func (a *adapter) explain(err error) error {
	why := strings.ReplaceAll(err.Error(), self, "")
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		why = reasons(invalid.Err)
	} else if away, ok := errors.AsType[*jsonschema.LoadURLError](err); ok {
		why = fmt.Sprintf("%s refers to %s, but external schema references are not supported",
			a.place(away.URL), strings.TrimPrefix(away.URL, self))
	} else if lost, ok := errors.AsType[*jsonschema.JSONPointerNotFoundError](err); ok {
		why = fmt.Sprintf("%s refers to %s, which the schema doesn't contain", a.place(lost.URL), strings.TrimPrefix(lost.URL, self))
	}
	why, _ = CutText(why, 600)
	return fault.Invalid("tool.input_schema", "The schema is not a valid JSON Schema: %s.", why).Because(err)
}

// subschemas returns root and everything below it, each once.
func subschemas(root *jsonschema.Schema) []*jsonschema.Schema {
	all := []*jsonschema.Schema{root}
	seen := map[*jsonschema.Schema]bool{nil: true, root: true}
	for i := 0; i < len(all); i++ {
		for _, child := range children(all[i]) {
			if !seen[child] {
				seen[child] = true
				all = append(all, child)
			}
		}
	}
	return all
}

func children(s *jsonschema.Schema) []*jsonschema.Schema {
	out := []*jsonschema.Schema{
		s.Ref, s.Not, s.If, s.Then, s.Else, s.PropertyNames, s.UnevaluatedProperties, s.Contains, s.Items2020,
		s.UnevaluatedItems, s.ContentSchema,
	}
	for _, list := range [][]*jsonschema.Schema{s.AllOf, s.AnyOf, s.OneOf, s.PrefixItems} {
		out = append(out, list...)
	}
	for _, sub := range s.Properties {
		out = append(out, sub)
	}
	for _, sub := range s.PatternProperties {
		out = append(out, sub)
	}
	for _, sub := range s.DependentSchemas {
		out = append(out, sub)
	}
	loose := []any{s.AdditionalProperties, s.AdditionalItems, s.Items}
	for _, sub := range s.Dependencies {
		loose = append(loose, sub)
	}
	for _, sub := range loose {
		switch sub := sub.(type) {
		case *jsonschema.Schema:
			out = append(out, sub)
		case []*jsonschema.Schema:
			out = append(out, sub...)
		}
	}
	return out
}

// acceptNull makes s accept null in addition to what it accepts.
func acceptNull(s *jsonschema.Schema) {
	var null jsonschema.Types
	null.Add("null")
	former := *s
	former.Title = ""
	*s = jsonschema.Schema{DraftVersion: s.DraftVersion, Location: s.Location, If: &jsonschema.Schema{Types: &null}, Else: &former}
}

// relax removes what can't be checked from the compiled schema. A schema that contains such a part accepts too much. Where that would
// make another schema accept too little, as under "not", it removes that part too.
func (s *schema) relax() {
	all := subschemas(s.root)
	var weak []*jsonschema.Schema
	dynamic := false
	for _, sub := range all {
		if sub.DynamicRef != nil || sub.RecursiveRef != nil {
			s.note(sub, "$dynamicRef", "only $ref is supported")
			sub.DynamicRef, sub.RecursiveRef = nil, nil
			dynamic = true
			weak = append(weak, sub)
		}
		if s.omit(sub) {
			weak = append(weak, sub)
		}
	}
	if len(weak) == 0 {
		return
	}
	parents := make(map[*jsonschema.Schema][]*jsonschema.Schema)
	for _, sub := range all {
		for _, child := range children(sub) {
			parents[child] = append(parents[child], sub)
		}
	}
	is := make(map[*jsonschema.Schema]bool)
	for len(weak) > 0 {
		sub := weak[len(weak)-1]
		weak = weak[:len(weak)-1]
		if !is[sub] {
			is[sub] = true
			weak = append(weak, parents[sub]...)
		}
	}
	const why = "it depends on a subschema that is not checked"
	for sub := range is {
		if is[sub.Not] {
			s.note(sub, "not", why)
			sub.Not = nil
		}
		if is[sub.If] {
			s.note(sub, "if", why)
			sub.If, sub.Then, sub.Else = nil, nil, nil
		}
		if is[sub.Contains] && sub.MaxContains != nil {
			s.note(sub, "maxContains", why)
			sub.MaxContains = nil
		}
		if slices.ContainsFunc(sub.OneOf, func(option *jsonschema.Schema) bool { return is[option] }) {
			s.note(sub, "oneOf", "multiple matches are accepted, because it depends on a subschema that is not checked")
			sub.AllOf = append(sub.AllOf, &jsonschema.Schema{DraftVersion: sub.DraftVersion, Location: sub.Location, AnyOf: sub.OneOf})
			sub.OneOf = nil
		}
		if dynamic && (sub.UnevaluatedProperties != nil || sub.UnevaluatedItems != nil) {
			s.note(sub, "unevaluated…", why)
			sub.UnevaluatedProperties, sub.UnevaluatedItems = nil, nil
		}
	}
	slices.Sort(s.unchecked)
}

// note describes a keyword that is not checked.
func (s *schema) note(sub *jsonschema.Schema, keyword, why string) {
	s.unchecked = append(s.unchecked, placeOf(sub)+"."+keyword+" is not checked: "+why)
}

// omit removes from one subschema what can't be checked, and reports whether there was anything.
func (s *schema) omit(sub *jsonschema.Schema) bool {
	before := len(s.unchecked)
	if p, ok := sub.Pattern.(*pattern); ok && p.re == nil {
		s.note(sub, "pattern", p.why)
		sub.Pattern = nil
	}
	for re := range sub.PatternProperties {
		if p, ok := re.(*pattern); ok && p.re == nil {
			s.note(sub, "patternProperties", p.why)
			yes := true
			sub.PatternProperties[re] = &jsonschema.Schema{Bool: &yes}
		}
	}
	return len(s.unchecked) > before
}

// placeOf returns the path of a subschema in a tool's definition.
func placeOf(sub *jsonschema.Schema) string {
	_, pointer, _ := strings.Cut(sub.Location, "#")
	if plain, err := url.PathUnescape(pointer); err == nil {
		pointer = plain
	}
	return "input_schema" + strings.NewReplacer("/", ".", "~1", "/", "~0", "~").Replace(pointer)
}

// meter makes a subschema consume fuel when it is entered. It does so through the format check, which is the first thing that the
// library does with a value of the right type.
func (s *schema) meter(sub *jsonschema.Schema) {
	format := sub.Format
	metered := &jsonschema.Format{Name: "metered", Validate: func(v any) error {
		cost := 1
		switch v := v.(type) {
		case []any:
			cost += len(v)
		case map[string]any:
			cost += len(v)
		}
		s.burn(cost)
		if format != nil {
			return format.Validate(v)
		}
		return nil
	}}
	if format != nil {
		metered.Name = format.Name
	}
	sub.Format = metered
}

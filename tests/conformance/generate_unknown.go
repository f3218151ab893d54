package conformance

import (
	"maps"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// UnknownName is a member that no schema has. It sorts behind every known name.
const UnknownName = "zz_unknown"

// Probe is a body that has UnknownName in one object, beside one documented member of that object.
type Probe struct {
	// Path locates the unknown member, and Member the documented member, if there is one.
	Path, Member string
	Body         string
	// Free says that the object takes any name.
	Free bool
}

// Probes returns a probe for each member of each object that a request's schema defines, at any depth. The
// rest of each body is as in the sample. returned may be nil. It is the schema of a response that programs
// send back, whose members count as documented.
func Probes(request, returned *openapi3.Schema, sample any) []Probe {
	var p prober
	p.walk(place{schema: request, returned: returned, sample: sample, embed: func(whole any) any { return whole }})
	return p.found
}

// place is one value within a body.
type place struct {
	path             string
	schema, returned *openapi3.Schema
	sample           any
	// embed returns the whole body for a replacement of the value.
	embed func(any) any
}

type prober struct {
	found []Probe
	// within are the schemas around the current schema, which end the walk of a recursive schema.
	within []*openapi3.Schema
}

func (p *prober) walk(at place) {
	s := at.schema
	if slices.Contains(p.within, s) {
		return
	}
	p.within = append(p.within, s)
	defer func() { p.within = p.within[:len(p.within)-1] }()

	options := slices.Concat(s.OneOf, s.AnyOf, s.AllOf)
	for _, option := range options {
		alternative := at
		alternative.schema = option.Value
		if len(CheckValue(option.Value, at.sample)) > 0 {
			alternative.sample = nil
		}
		p.walk(alternative)
	}

	switch values := s.AdditionalProperties.Schema; {
	case s.Items != nil:
		p.walk(at.firstItem())
	case values != nil:
		embed := func(v any) any { return at.embed(map[string]any{"k": v}) }
		p.walk(place{path: at.pathOf("k"), schema: values.Value, embed: embed})
	case s.Type.Is("object") && len(options) == 0:
		p.object(at)
	}
}

func (at place) pathOf(name string) string { return strings.TrimPrefix(at.path+"."+name, ".") }

func (at place) firstItem() place {
	item := place{path: at.path + "[0]", schema: at.schema.Items.Value, embed: func(v any) any { return at.embed([]any{v}) }}
	if list, _ := at.sample.([]any); len(list) > 0 {
		item.sample = list[0]
	}
	if at.returned != nil && at.returned.Items != nil {
		item.returned = at.returned.Items.Value
	}
	return item
}

func (p *prober) object(at place) {
	base, isObject := at.sample.(map[string]any)
	if !isObject {
		base = requiredMembers(at.schema)
	}
	with := func(name string, v any) map[string]any {
		changed := maps.Clone(base)
		changed[name] = v
		return changed
	}

	free := at.schema.AdditionalProperties.Has != nil && *at.schema.AdditionalProperties.Has
	p.found = append(p.found, Probe{Path: at.pathOf(UnknownName), Body: encode(at.embed(with(UnknownName, 1))), Free: free})
	if free {
		return
	}

	var returned openapi3.Schemas
	if at.returned != nil {
		returned = at.returned.Properties
	}

	for _, name := range slices.Concat(sorted(at.schema.Properties), sorted(returned)) {
		both := with(name, base[name])
		both[UnknownName] = 1
		p.found = append(p.found, Probe{Path: at.pathOf(UnknownName), Member: at.pathOf(name), Body: encode(at.embed(both))})
	}

	for _, name := range sorted(at.schema.Properties) {
		member := place{path: at.pathOf(name), schema: at.schema.Properties[name].Value, sample: base[name]}
		member.embed = func(v any) any { return at.embed(with(name, v)) }
		if ref := returned[name]; ref != nil {
			member.returned = ref.Value
		}
		p.walk(member)
	}
}

package conformance

import (
	"slices"

	"github.com/getkin/kin-openapi/openapi3"
)

// IsContainer reports whether a schema is a list or a map. A generated Java client sends those empty
// if its program hasn't set them, unless they are nullable.
func IsContainer(s *openapi3.Schema) bool {
	isMap := s.Type.Is("object") && len(s.Properties) == 0
	return isMap || s.Type.Is("array")
}

// EmptyIsOmitted reports whether a list or a map is declared to mean the same empty and omitted.
func EmptyIsOmitted(s *openapi3.Schema) bool {
	return marked(s.Extensions, "x-agentos-empty") == "omitted"
}

// neverReturnsNull reports whether a schema is nullable only for requests and generated clients.
func neverReturnsNull(s *openapi3.Schema) bool {
	return marked(s.Extensions, "x-agentos-null") == "never-returned"
}

// emptyContainers checks that a generated client can leave each optional list and map of a request unset.
func (l *lint) emptyContainers(d *Document) {
	w := &walker{seen: map[*openapi3.Schema]bool{}}
	w.visit = func(at string, s *openapi3.Schema) {
		for _, name := range sorted(s.Properties) {
			property := s.Properties[name].Value
			if property != nil && IsContainer(property) && !slices.Contains(s.Required, name) {
				l.optionalContainer(at+"/properties/"+escape(name), property)
			}
		}
	}

	for _, o := range d.Operations() {
		w.body(o.Place()+": requestBody", o.RequestBody)
	}
}

func (l *lint) optionalContainer(at string, s *openapi3.Schema) {
	refusesEmpty := s.MinItems > 0 || s.MinProps > 0
	switch {
	case EmptyIsOmitted(s) && refusesEmpty:
		l.add("%s: a list or map with x-agentos-empty must accept the empty value", at)
	case !EmptyIsOmitted(s) && !s.Nullable:
		l.add("%s: an optional list or map must be nullable, or have x-agentos-empty: omitted if empty means the same as omitted", at)
	}
}

package conformance

import (
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// generatable checks for valid constructs on which openapi-python-client fails. It prints at most a
// warning, and generates a client that lacks operations or can't be imported.
func (l *lint) generatable(d *Document) {
	d.schemas(func(at string, s *openapi3.Schema) {
		if s.Type.Is("boolean") && s.Nullable && len(s.Enum) > 0 {
			l.add("%s: %s: a nullable boolean must have no enum; describe the value that is refused", d.File, at)
		}
	})

	if d.Components == nil {
		return
	}

	for _, name := range sorted(d.Components.Schemas) {
		ref := d.Components.Schemas[name]
		if ref.Ref != "" || ref.Value == nil {
			continue
		}

		if name == "Response" && ref.Value.Title == "" {
			l.add("%s: /components/schemas/Response must have a title, because clients have a class of that name", d.File)
		}

		for _, property := range sorted(ref.Value.Properties) {
			inline := inlineObject(ref.Value.Properties[property])
			if inline == nil {
				continue
			}

			at := d.File + ": /components/schemas/" + name + "/properties/" + escape(property)
			if ref.Value.Nullable {
				l.add("%s: an object in a named, nullable schema must have a name of its own", at)
			}

			class := name + upperCamelCase(property)
			collides := l.names(d, class) && inline == ref.Value.Properties[property].Value
			if collides && inline.Title == "" {
				l.add("%s: the object must have a title, because its class would collide with %s", at, class)
			}
		}
	}
}

// names reports whether a document, or the common one that is served as a part of it, has a schema
// with the name.
func (l *lint) names(d *Document, name string) bool {
	for _, other := range l.docs {
		served := other == d || other.Name == Common
		if served && other.named(name) != nil {
			return true
		}
	}
	return false
}

// inlineObject returns an object that is written out in place, also as the items of an array or as
// an alternative. It returns nil if there is none.
func inlineObject(ref *openapi3.SchemaRef) *openapi3.Schema {
	if ref == nil || ref.Ref != "" || ref.Value == nil {
		return nil
	}

	if ref.Value.Type.Is("object") {
		return ref.Value
	}

	for _, inner := range slices.Concat(ref.Value.OneOf, ref.Value.AnyOf, openapi3.SchemaRefs{ref.Value.Items}) {
		if found := inlineObject(inner); found != nil {
			return found
		}
	}
	return nil
}

// upperCamelCase turns input_schema into InputSchema.
func upperCamelCase(snake string) string {
	var out strings.Builder
	for word := range strings.FieldsFuncSeq(snake, func(r rune) bool { return r == '_' }) {
		out.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return out.String()
}

package apply

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// fieldType says which sources a place in a definition takes.
type fieldType int

const (
	plainField  fieldType = iota // none
	textField                    // from_file
	schemaField                  // from_file
	urlField                     // from_file and from_env
	secretField                  // from_file and from_env; agent.Redact masks these
	subschema                    // none
	schemaNames                  // an object in a schema whose keys are names, not keywords
	literal                      // from_file is an ordinary key
	userData                     // from_file is an ordinary key, but probably a mistake
)

// member returns the type of the member called key, at path, of a field of type t.
func (t fieldType) member(path, key string) fieldType {
	in := func(s string, list ...string) bool { return slices.Contains(list, s) }
	switch inSchema := t == schemaField || t == subschema; {
	case t == literal, t == userData:
		return t
	case path == "bind", inSchema && in(key, "const", "default", "enum", "example", "examples"):
		return literal
	case inSchema && in(key, "properties", "patternProperties", "$defs", "definitions", "dependencies",
		"dependentRequired", "dependentSchemas"):
		return schemaNames
	case inSchema, t == schemaNames:
		return subschema
	case in(path, "url", "config.url", "config.oauth.issuer", "config.oauth.token_url"):
		return urlField
	case in(path, "config.signing_secret", "config.oauth.client_secret", "config.oauth.private_key", "config.headers."+key),
		path == "event.secret":
		return secretField
	case path == "event.when", in(key, "input_schema", "output_schema", "auto_approve"):
		return schemaField
	case in(path, "instructions", "description", "run_request.input.text", "config.card_key"):
		return textField
	case in(key, "labels", "metadata"), path == "run_request.input.value":
		return userData
	}
	return plainField
}

// field is a value at any depth of a definition.
type field struct {
	path  string
	typ   fieldType
	value json.RawMessage
}

// isSource reports whether the value has the form of a source. A schema's property that is called
// from_file doesn't, because its value is a schema.
func (f *field) isSource() bool {
	return f.typ != literal && slices.ContainsFunc(parseMembers(f.value), func(m member) bool {
		return (m.name == "from_file" || m.name == "from_env") && (m.value[0] == '"' || f.typ == schemaField)
	})
}

// walk calls visit, which may replace the value, for f and then for all that the value contains.
func (f *field) walk(visit func(*field) error) error {
	if err := visit(f); err != nil {
		return err
	}
	if all := parseMembers(f.value); all != nil {
		for i, m := range all {
			path := strings.TrimPrefix(f.path+"."+m.name, ".")
			inner := field{path, f.typ.member(path, m.name), m.value}
			if err := inner.walk(visit); err != nil {
				return err
			}
			all[i].value = inner.value
		}
		f.value = all.encode()
	} else if items := decoded[[]json.RawMessage](f.value); items != nil {
		for i := range items {
			inner := field{fmt.Sprintf("%s[%d]", f.path, i), f.typ.member("", ""), items[i]}
			if err := inner.walk(visit); err != nil {
				return err
			}
			items[i] = inner.value
		}
		f.value = rawjson.MustMarshal(items)
	}
	return nil
}

// rewrite returns a definition with the values that visit has replaced.
func rewrite(definition members, visit func(*field) error) (members, error) {
	root := field{value: definition.encode()}
	err := root.walk(visit)
	return parseMembers(root.value), err
}

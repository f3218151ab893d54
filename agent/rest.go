package agent

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/internal/rawjson"
)

// KindREST is the kind of tools that offer the operations of a REST API.
const KindREST = "rest"

// maxOperationsSize is the room that a config has for operations, in bytes.
const maxOperationsSize = 512 << 10

// IsServer reports whether t offers tools instead of being one: it is an MCP server or a REST API. A
// program's own kind rest is neither, and never has offers.
func (t *Tool) IsServer() bool {
	return t.Server == "" && (t.Kind == mcp || t.Kind == KindREST && len(t.Offers)+len(t.LeftOut) > 0)
}

// isREST reports whether t is of the built-in kind rest; kinds are those that the program has added.
func (t *Tool) isREST(kinds []string) bool {
	return t.Kind == KindREST && !slices.Contains(kinds, KindREST)
}

// operation is what an offered tool's config has of its operation. The rest is in the Offer.
type operation struct {
	Name      string          `json:"name"`
	Method    string          `json:"method"`
	Path      string          `json:"path"`
	Encoding  string          `json:"encoding,omitempty"`
	Arguments json.RawMessage `json:"arguments,omitempty"`
}

// safe reports whether the operation only reads (RFC 9110, section 9.2.1).
func (o operation) safe() bool { return o.Method == http.MethodGet || o.Method == http.MethodHead }

// operations returns the operations among the members of t's config, by name, and the paths that
// each method can reach.
func (t *Tool) operations(config map[string]json.RawMessage) (map[string]operation, map[string][]string) {
	var list []operation // the kind refuses unknown fields, so none differs from these only in case
	if t.Kind != KindREST || json.Unmarshal(config["operations"], &list) != nil {
		return nil, nil
	}
	byName, paths := make(map[string]operation, len(list)), make(map[string][]string)
	for _, o := range list {
		byName[o.Name], paths[o.Method] = o, append(paths[o.Method], o.Path)
	}
	paths[http.MethodHead] = append(paths[http.MethodHead], paths[http.MethodGet]...)
	return byName, paths
}

// CheckedSchema returns the schema that a call's input must match. It is the input schema, except
// that a REST operation with unchecked_body accepts any body.
func (t *Tool) CheckedSchema() json.RawMessage { return t.withUncheckedBody(t.InputSchema) }

// CallerSchema is CheckedSchema for the input of an agent that stands for t, which has the
// arguments of ModelSchema.
func (t *Tool) CallerSchema() json.RawMessage { return t.withUncheckedBody(t.ModelSchema()) }

func (t *Tool) withUncheckedBody(schema json.RawMessage) json.RawMessage {
	if t.Kind != KindREST || t.Server == "" {
		return schema
	}

	var config struct {
		UncheckedBody bool `json:"unchecked_body"`
	}
	if json.Unmarshal(t.Config, &config) != nil || !config.UncheckedBody {
		return schema
	}

	// References into the body's schema follow it to its new place.
	schema = bytes.ReplaceAll(schema, []byte(`"#/properties/body/`), []byte(`"#/properties/body/anyOf/0/`))
	return editProperty(schema, "body", func(body json.RawMessage) json.RawMessage {
		const before, after = `{"anyOf":[`, `,{}]}` // a buyer's model still sees the fields
		if len(schema)+len(before+after) > maxSchema {
			return json.RawMessage("{}")
		}
		return json.RawMessage(before + string(body) + after)
	})
}

// editProperty returns a schema in which edit has replaced the schema of a property, if it exists.
func editProperty(schema json.RawMessage, name string, edit func(json.RawMessage) json.RawMessage) json.RawMessage {
	return editMember(schema, "properties", func(properties json.RawMessage) json.RawMessage {
		return editMember(properties, name, edit)
	})
}

func editMember(object json.RawMessage, name string, edit func(json.RawMessage) json.RawMessage) json.RawMessage {
	members, err := rawjson.Members(object)
	if err != nil {
		return object
	}

	for i, m := range members {
		if m.Name == name {
			members[i].Value = edit(m.Value)
		}
	}
	return rawjson.Object(members)
}

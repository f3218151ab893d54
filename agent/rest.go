package agent

import (
	"encoding/json"
	"net/http"
	"slices"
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
	Name     string `json:"name"`
	Method   string `json:"method"`
	Path     string `json:"path"`
	Encoding string `json:"encoding,omitempty"`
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

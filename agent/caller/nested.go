package caller

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// HasNested reports whether the schema of an argument has a property with the name, in any case and
// at any depth. Such a property can't be bound. If the argument has too many references, or one that
// isn't a JSON Pointer, all of the schema's definitions count.
func HasNested(schema json.RawMessage, argument, name string) bool {
	pending, followed := []json.RawMessage{Properties(schema)[argument]}, make(map[string]bool)
	for i := 0; i < len(pending); i++ {
		var items []json.RawMessage
		members, err := rawjson.Members(pending[i])
		if err != nil && json.Unmarshal(pending[i], &items) == nil {
			pending = append(pending, items...)
		}
		for property := range Properties(pending[i]) {
			if strings.EqualFold(property, name) {
				return true
			}
		}
		for _, m := range members {
			var ref string
			if m.Name != "$ref" || json.Unmarshal(m.Value, &ref) != nil {
				pending = append(pending, m.Value)
				continue
			}
			refs := []string{ref}
			if len(followed) >= maxRefs || !strings.HasPrefix(ref, "#/") {
				refs = []string{"#/$defs", "#/definitions"}
			}
			for _, ref := range refs {
				if !followed[ref] {
					followed[ref], pending = true, append(pending, ResolveRef(schema, ref))
				}
			}
		}
	}
	return false
}

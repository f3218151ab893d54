package agent

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// anyCaseFields returns the fields of a kind's config, or of its member oauth, that releases have
// read in any letter case. The list is closed: other fields must not begin to take effect.
func anyCaseFields(of string) []string {
	switch of {
	case "http":
		return []string{"timeout_ms"}
	case "worker":
		return []string{"queue", "timeout_ms"}
	case mcp:
		return []string{"url", "headers", "oauth", "queue", "timeout_ms"}
	case mcp + "/oauth":
		return []string{"grant", "client_id", "client_secret", "private_key", "scopes", "issuer"}
	case KindA2A:
		return []string{
			"url", "headers", "allowed_hosts", "card_key", "max_data_classification", "region", "per_call_usd", "timeout_ms",
		}
	case KindSearch:
		return []string{"namespace", "mode", "limit"}
	}
	return nil
}

// NormalizeCase corrects the letter case of fields in t's config, and returns a warning for each.
// It is applied to tools that are put or read, so that checks, masking and calls see the same fields.
func (t *Tool) NormalizeCase() (warnings []string) {
	t.Config, warnings = normalizeCase(t.Config, t.Kind, "tool.config.")
	return warnings
}

func normalizeCase(object json.RawMessage, of, path string) (_ json.RawMessage, warnings []string) {
	fields := anyCaseFields(of)
	if fields == nil {
		return object, nil
	}
	members, _ := rawjson.Members(object) // anything else than an object is refused elsewhere
	var kept []rawjson.Member
	position := make(map[string]int)
	for _, m := range members {
		i := slices.IndexFunc(fields, func(f string) bool { return strings.EqualFold(f, m.Name) })
		if i < 0 || m.Name != fields[i] && fields[i] == "timeout_ms" && json.Unmarshal(m.Value, new(int64)) != nil {
			kept = append(kept, m)
			continue
		}
		name := fields[i]
		if m.Name != name {
			warnings = append(warnings, fmt.Sprintf("%s%s is read as %s; write it in lower case.", path, m.Name, name))
		}
		value, inner := normalizeCase(m.Value, of+"/"+name, path+name+".")
		warnings = append(warnings, inner...)
		if at, twice := position[name]; !twice {
			position[name], kept = len(kept), append(kept, rawjson.Member{Name: name, Value: value})
		} else if string(value) != "null" { // the last one counts, as in encoding/json
			kept[at].Value = value
		}
	}
	if len(warnings) == 0 {
		return object, nil
	}
	return rawjson.Object(kept), warnings
}

// Package jsondiff lists the members in which two JSON objects differ, without revealing secrets.
package jsondiff

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/approval"
)

// A Value is JSON in two forms. Both are nil for a value that doesn't exist.
type Value struct {
	// Whole is what is compared. Shown is the same with its secrets masked; changes quote only this.
	Whole, Shown json.RawMessage
}

// A Change is a member that differs.
type Change struct {
	// Member is the path of the member, with dots between its parts.
	Member string `json:"member"`
	// Before and After are left out if the member is missing or null, or if it is a secret.
	Before json.RawMessage `json:"before,omitempty"`
	After  json.RawMessage `json:"after,omitempty"`
	Secret bool            `json:"secret,omitempty"`
}

// Compare returns the changes from one object to another, ordered by member. It descends into
// objects, and compares lists as a whole. The order of members counts only in a JSON Schema (a member
// whose name ends in "_schema"), because models follow it. The top-level members in skip are ignored.
func Compare(before, after Value, skip []string) []Change {
	changes := []Change{}
	var walk func(path string, before, after Value)
	walk = func(path string, before, after Value) {
		old, now := before.members(), after.members()
		schema := strings.HasSuffix(path, "_schema")
		if old == nil || now == nil || schema || len(old)+len(now) == 0 {
			if !equal(before.Whole, after.Whole, schema) {
				changes = append(changes, change(path, before, after))
			}
			return
		}
		names := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(now))
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if path != "" {
				walk(path+"."+name, old[name], now[name])
			} else if !slices.Contains(skip, name) {
				walk(name, old[name], now[name])
			}
		}
	}
	walk("", before, after)
	return changes
}

func change(path string, before, after Value) Change {
	if before.masked() || after.masked() {
		return Change{Member: path, Secret: true}
	}
	return Change{Member: path, Before: before.Shown, After: after.Shown}
}

func (v Value) masked() bool { return !approval.SameInput(v.Whole, v.Shown) }

// members returns the members of an object that aren't null, none of a missing value, and nil for
// any other value.
func (v Value) members() map[string]Value {
	members := make(map[string]Value)
	if v.Whole == nil {
		return members
	}
	var whole, shown map[string]json.RawMessage
	if json.Unmarshal(v.Whole, &whole) != nil {
		return nil
	}
	_ = json.Unmarshal(v.Shown, &shown) // what isn't there counts as a secret
	for name, raw := range whole {
		if string(raw) != "null" {
			members[name] = Value{raw, shown[name]}
		}
	}
	return members
}

func equal(a, b json.RawMessage, ordered bool) bool {
	if same := approval.SameInput(a, b); !same || !ordered {
		return same
	}
	return bytes.Equal(normalized(a), normalized(b))
}

// normalized returns raw without white space and optional escapes, with its members in their order.
func normalized(raw json.RawMessage) []byte {
	v := jsontext.Value(bytes.Clone(raw))
	if v.Format(jsontext.CanonicalizeRawFloats(true)) != nil {
		return raw
	}
	return v
}

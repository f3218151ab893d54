package extrabody

import (
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

const (
	maxBytes = 16 << 10
	maxDepth = 16
)

// Check returns an extra body in compact form, or nil if it has no members. An error names the
// member at fault below field, and never quotes a value.
func Check(field string, raw json.RawMessage) (json.RawMessage, error) {
	if len(raw) == 0 {
		return nil, nil
	}

	compact, err := jsontext.AppendFormat(nil, raw)
	switch {
	case err != nil:
		return nil, fault.Invalid(field, "extra_body must be valid JSON without duplicate names.")
	case string(compact) == "null" || string(compact) == "{}":
		return nil, nil
	case compact[0] != '{':
		return nil, fault.Invalid(field, "extra_body must be a JSON object.")
	case len(compact) > maxBytes || rawjson.Deeper(compact, maxDepth):
		return nil, fault.Invalid(field, "extra_body must be at most %d bytes long and %d levels deep.", maxBytes, maxDepth)
	}

	for _, p := range paths(nil, compact) {
		if what := p.forbidden(); what != "" {
			return nil, fault.Invalid(field+"."+p.String(), "extra_body must not set %s; remove %q.", what, p)
		}
	}
	return compact, nil
}

// Warnings returns what an operator should know about a model's extra body, which Check has returned.
func Warnings(model string, extra json.RawMessage) (warnings []string) {
	all := paths(nil, extra)
	for _, rule := range []struct {
		applies func(path) bool
		advice  string
	}{
		{path.isReserved, "Only the node sets such fields, so these values are never sent."},
		{path.isWrapped, "Most servers ignore or refuse an extra_body within extra_body; move its fields up one level."},
		{path.isShared, "Where a call has its own value, that one is sent instead."},
		{path.isPriced, "This can change the provider's price; set the model's price with 'agentos models prices'."},
		{path.isCredential, "This looks like a credential, but is stored unencrypted and shown to platform administrators."},
	} {
		var found []string
		for _, p := range all {
			if rule.applies(p) {
				found = append(found, fmt.Sprintf("%q", p))
			}
		}

		if len(found) > 0 {
			warnings = append(warnings, fmt.Sprintf("The extra_body of %s sets %s. %s", model, fault.Enumerate(found), rule.advice))
		}
	}
	return warnings
}

// path is the name of a member, after those of the members around it.
type path []string

// paths returns the paths of the members in value at any depth, also within arrays.
func paths(parent path, value json.RawMessage) (all []path) {
	var items []json.RawMessage
	_ = json.Unmarshal(value, &items) // only an array has any
	for _, item := range items {
		all = append(all, paths(parent, item)...)
	}

	members, _ := rawjson.Members(value) // only an object has any
	for _, m := range members {
		p := append(slices.Clone(parent), m.Name)
		all = append(all, p)
		if !opaque.has(m.Name) {
			all = append(all, paths(p, m.Value)...)
		}
	}
	return all
}

// String returns the path for a message.
func (p path) String() string { return fmt.Sprintf("%.200s", strings.Join(p, ".")) }

func (p path) name() string { return p[len(p)-1] }

// forbidden returns what the member sets if it must not, and otherwise "".
func (p path) forbidden() string {
	for _, r := range refused {
		if r.has(p.name()) {
			return r.what
		}
	}
	return ""
}

func (p path) isReserved() bool { return len(p) == 1 && reserved.has(p.name()) }

// isWrapped reports whether the member is in a second extra_body, which only Gemini's own fields need.
func (p path) isWrapped() bool {
	return len(p) == 2 && sameName(p[0], "extra_body") && p.name() != "google"
}

func (p path) isPriced() bool {
	return priced.has(p.name()) || slices.Equal(p, path{"reasoning", "mode"})
}

func (p path) isCredential() bool { return credentials.has(p.name()) }

func (p path) isShared() bool {
	for _, parent := range p[:len(p)-1] {
		if !groups.has(parent) {
			return false
		}
	}
	return shared.has(p.name())
}

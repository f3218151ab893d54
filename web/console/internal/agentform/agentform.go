// Package agentform maps an agent's definition to the fields of a form, and back.
//
// The definition stays the source of truth. Apply changes only the fields that were edited, so whatever
// the form doesn't show, or shows only approximately, survives. The node validates the result.
package agentform

import (
	"encoding/json"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// A Field is named after its place in the definition.
type Field struct {
	Name string
	// Label and Default describe a limit, in the form's unit.
	Label, Default string

	kind kind
	unit float64 // of a number: how many of the definition's units make one of the form's
}

type kind int

const (
	oneLine kind = iota
	text
	list
	number
)

var fields = []Field{
	{Name: "name"},
	{Name: "description"},
	{Name: "instructions", kind: text},
	{Name: "model_ref"},
	{Name: "policy_id"},
	{Name: "tool_ids", kind: list},
	{"run_defaults.max_steps", "Steps", "30", number, 1},
	{"run_defaults.timeout_ms", "Time (seconds)", "180", number, 1000},
	{"run_defaults.max_wait_ms", "Extra wait (minutes)", "0", number, 60_000},
	{"run_defaults.max_cost_usd", "Cost (USD)", "no limit", number, 1},
	{"run_defaults.max_tokens", "Tokens", "no limit", number, 1},
}

// Limits returns the fields that limit a run.
func Limits() []Field {
	return slices.DeleteFunc(slices.Clone(fields), func(f Field) bool { return f.kind != number })
}

// Values returns the form's fields for a definition.
func Values(definition json.RawMessage) url.Values {
	values := make(url.Values)
	for _, f := range fields {
		values[f.Name] = f.decode(get(definition, f.Name))
	}
	return values
}

// Others returns the names of the fields that a definition sets and the form doesn't show.
func Others(definition json.RawMessage) []string { return others(definition, "") }

func others(object json.RawMessage, prefix string) (names []string) {
	members, _ := rawjson.Members(object)
	for _, m := range members {
		switch name, value := prefix+m.Name, string(m.Value); {
		case name == "run_defaults":
			names = append(names, others(m.Value, name+".")...)
		case value == "null", value == `""`, name == "status" && value == `"active"`:
		case !slices.ContainsFunc(fields, func(f Field) bool { return f.Name == name }):
			names = append(names, name)
		}
	}
	return names
}

// Apply returns the definition with the edits of a form that began with its Values.
func Apply(definition json.RawMessage, form url.Values) json.RawMessage {
	for _, f := range fields {
		shown, sent := f.decode(get(definition, f.Name)), slices.Clone(form[f.Name])
		for i := range sent {
			sent[i] = f.normalize(sent[i])
		}
		if !slices.Equal(shown, sent) && (sent != nil || f.kind == list) { // browsers omit unchecked boxes
			definition = set(definition, f.Name, f.encode(sent))
		}
	}
	return definition
}

// normalize treats line ends as browsers do.
func (f Field) normalize(value string) string {
	end := " "
	if f.kind == text {
		end = "\n"
	}
	return strings.NewReplacer("\r\n", end, "\r", end, "\n", end, "\x00", "\ufffd").Replace(value)
}

func (f Field) decode(raw json.RawMessage) (values []string) {
	var n float64
	switch {
	case f.kind == list:
		_ = json.Unmarshal(raw, &values) // the node refuses anything else
		return values
	case raw == nil || string(raw) == "null":
		return []string{""}
	case f.kind == number && json.Unmarshal(raw, &n) == nil:
		return []string{strconv.FormatFloat(n/f.unit, 'f', -1, 64)}
	}
	return []string{f.normalize(rawjson.TextOrRaw(raw))}
}

// grouped matches a number whose point may separate thousands.
var grouped = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)

// encode returns nil for an empty field. What should be a number and isn't stays a string, for the node
// to refuse.
func (f Field) encode(values []string) json.RawMessage {
	if f.kind == list {
		return rawjson.MustMarshal(append([]string{}, values...))
	}
	trimmed := strings.TrimSpace(values[0])
	if trimmed == "" {
		return nil
	}
	n, err := strconv.ParseFloat(trimmed, 64)
	if f.unit > 1 {
		n = math.Round(n * f.unit)
	}
	if f.kind == number && err == nil && !math.IsNaN(n) && !math.IsInf(n, 0) && !grouped.MatchString(trimmed) {
		return rawjson.MustMarshal(n)
	}
	return rawjson.Quote(values[0])
}

// get returns the value at a dotted path, or nil.
func get(value json.RawMessage, path string) json.RawMessage {
	for name := range strings.SplitSeq(path, ".") {
		var object map[string]json.RawMessage
		_ = json.Unmarshal(value, &object) // other values have no fields
		value = object[name]
	}
	return value
}

// set replaces the value at a dotted path, or removes it for nil. The other fields keep their order.
func set(object json.RawMessage, path string, value json.RawMessage) json.RawMessage {
	name, rest, nested := strings.Cut(path, ".")
	if nested {
		value = set(get(object, name), rest, value)
	}
	members, _ := rawjson.Members(object)
	switch i := slices.IndexFunc(members, func(m rawjson.Member) bool { return m.Name == name }); {
	case i >= 0 && value == nil:
		members = slices.Delete(members, i, i+1)
	case i >= 0:
		members[i].Value = value
	case value != nil:
		members = append(members, rawjson.Member{Name: name, Value: value})
	}
	return rawjson.Object(members)
}

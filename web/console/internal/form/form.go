package form

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// Fields are those of one form.
type Fields []Field

// Values returns the values of the fields for a definition.
func (fields Fields) Values(definition json.RawMessage) url.Values {
	values := make(url.Values)
	for _, f := range fields {
		values[f.Name] = f.decode(Get(definition, f.Name))
	}
	return values
}

// Apply returns target with the edits of a form that began with the Values of shown. The error is
// about the first invalid field, whose text is in the result all the same.
func (fields Fields) Apply(shown, target json.RawMessage, form url.Values) (_ json.RawMessage, err error) {
	var emptied []string
	for _, f := range fields {
		sent := slices.Clone(form[f.Name])
		for i := range sent {
			sent[i] = f.normalize(sent[i])
		}
		if f.Kind == Checks && f.Required && sent == nil && err == nil { // browsers can't check that
			err = fault.Invalid(f.Name, "You must choose at least one option.")
		}
		absent := sent == nil && f.Kind != Checks && f.Kind != Flag // browsers omit unchecked boxes
		if absent || f.ReadOnly || slices.Equal(f.decode(Get(shown, f.Name)), sent) {
			continue
		}
		value, want := f.encode(sent)
		if want != "" && err == nil {
			err = fault.Invalid(f.Name, "%s must be %s.", f.Label, want)
		}
		if value == nil && f.Anchor {
			emptied = append(emptied, f.Name[:strings.LastIndexByte(f.Name, '.')])
		} else if value != nil || !f.secret() {
			target = Set(target, f.Name, value)
		}
	}
	for _, f := range fields {
		if f.Kind == Number && f.Required && Get(target, f.Name) == nil && err == nil { // it would pass for 0
			err = fault.Invalid(f.Name, "%s must not be empty.", f.Label)
		}
	}
	for _, item := range slices.Backward(emptied) { // removing one renumbers those after it
		target = Set(target, item, nil)
	}
	return target, err
}

// Others returns the names of the fields that a definition sets and the form doesn't show.
func (fields Fields) Others(definition json.RawMessage) []string {
	return fields.others(definition, "")
}

func (fields Fields) others(value json.RawMessage, prefix string) (names []string) {
	for _, m := range children(value) {
		switch name := prefix + m.Name; {
		case slices.ContainsFunc(fields, func(f Field) bool { return strings.HasPrefix(f.Name, name+".") }):
			names = append(names, fields.others(m.Value, name+".")...)
		case slices.Contains([]string{"null", `""`, "false", "{}"}, string(m.Value)):
		case !slices.ContainsFunc(fields, func(f Field) bool { return f.Name == name }):
			names = append(names, name)
		}
	}
	return names
}

// children returns the members of an object, or the items of a list by their numbers.
func children(value json.RawMessage) []rawjson.Member {
	members, err := rawjson.Members(value)
	if err == nil {
		return members
	}
	var items []json.RawMessage
	_ = json.Unmarshal(value, &items) // other values have no children
	for i, item := range items {
		members = append(members, rawjson.Member{Name: strconv.Itoa(i), Value: item})
	}
	return members
}

// Get returns the value at a dotted path, or nil.
func Get(value json.RawMessage, path string) json.RawMessage {
	for name := range strings.SplitSeq(path, ".") {
		members := children(value)
		i := slices.IndexFunc(members, func(m rawjson.Member) bool { return m.Name == name })
		if i < 0 {
			return nil
		}
		value = members[i].Value
	}
	return value
}

// GetText returns the text at a dotted path, or "".
func GetText(value json.RawMessage, path string) string { return Field{}.decode(Get(value, path))[0] }

// Set replaces the value at a dotted path, or removes it for nil. The other fields keep their order.
func Set(parent json.RawMessage, path string, value json.RawMessage) json.RawMessage {
	name, rest, nested := strings.Cut(path, ".")
	if nested {
		value = Set(Get(parent, name), rest, value)
	}
	members := children(parent)
	switch i := slices.IndexFunc(members, func(m rawjson.Member) bool { return m.Name == name }); {
	case i >= 0 && value == nil:
		members = slices.Delete(members, i, i+1)
	case i >= 0:
		members[i].Value = value
	case value != nil:
		members = append(members, rawjson.Member{Name: name, Value: value})
	}
	if _, err := strconv.Atoi(name); err != nil {
		return rawjson.Object(members)
	}
	items := make([]json.RawMessage, len(members))
	for i, m := range members {
		items[i] = m.Value
	}
	return rawjson.MustMarshal(items)
}

// View is the view of the template "fields".
type View struct {
	// Definition is what the form began with, and sends back as "text".
	Definition     string
	Main, Advanced []Input
	// Problem is an error that belongs to no field.
	Problem string
	// Unfolded says that an advanced field has a value or an error, or that Problem may be about it.
	Unfolded bool
}

// Input is a field with its values.
type Input struct {
	Field
	Values  []string
	Problem string
}

// Value returns the only value.
func (in Input) Value() string { return strings.Join(in.Values, "") }

// Has reports whether an option is chosen.
func (in Input) Has(o Option) bool { return slices.Contains(in.Values, o.Value) }

// View returns the form for a definition. After an error, sent has what was typed, and problem is
// shown at the field that wrong names, with or without the request's envelope.
func (fields Fields) View(definition json.RawMessage, sent url.Values, wrong, problem string) *View {
	var compact bytes.Buffer // indented, a large definition would exceed the size of a form
	_ = json.Compact(&compact, definition)
	v := &View{Definition: compact.String(), Problem: Reword(problem, wrong, fields)}
	refused := fields.named(wrong)
	for _, f := range fields {
		stored := Get(definition, f.Name)
		in := Input{Field: f, Values: f.decode(stored)}
		if f.Kind == Select || f.Kind == Checks {
			in.addOptions()
		}
		if f.secret() && stored != nil {
			in.Placeholder = "leave empty to keep the stored value"
		} else if sent != nil && !f.secret() && !f.ReadOnly {
			in.Values = sent[f.Name]
		}
		if refused != nil && refused.Name == f.Name {
			in.Problem, v.Problem = v.Problem, ""
		}
		if f.Advanced {
			hasValue := in.Value() != "" && in.Value() != f.Default
			hasSecret := f.secret() && stored != nil
			v.Unfolded = v.Unfolded || hasValue || hasSecret || in.Problem != ""
			v.Advanced = append(v.Advanced, in)
		} else {
			v.Main = append(v.Main, in)
		}
	}
	v.Unfolded = v.Unfolded || v.Problem != ""
	return v
}

// addOptions makes the stored values choices, so that an untouched form keeps them.
func (in *Input) addOptions() {
	known := make(map[string]bool)
	for _, o := range in.Options {
		known[o.Value] = true
	}
	in.Options = slices.Clip(in.Options)
	for _, value := range in.Values {
		if !known[value] {
			in.Options = append(in.Options, Option{value, cmp.Or(value, in.Placeholder, "the default")})
		}
	}
}

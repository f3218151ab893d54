package openai

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// object is a JSON object whose members are removed as they are read. Those left at the end are unknown, and ignored. All objects of a
// body share its first error, so that only the end of the decoding has to check it: what is read after an error has no meaning.
type object struct {
	path    string // "" for the body
	members map[string]json.RawMessage
	err     *error
	index   *strictjson.Index // of the body
}

// read decodes a body.
func read(body []byte) *object {
	index, err := strictjson.NewIndex(body)
	o := &object{err: &err, index: index}
	if err != nil {
		return o
	}
	return o.inner("", body)
}

// inner decodes an object that belongs to the same body. Members that are null count as absent.
func (o *object) inner(path string, raw []byte) *object {
	in := &object{path: path, err: o.err, index: o.index}
	if parts, ok := o.index.Parts(raw, '{'); ok {
		in.members = make(map[string]json.RawMessage, len(parts))
		for _, p := range parts {
			in.members[string(p.Name)] = p.Value
		}
	} else {
		o.decode(path, raw, &in.members)
	}
	if in.members == nil {
		if path == "" {
			path = "body"
		}
		o.record(fault.Invalid(path, "Expected an object, got null."))
	}
	maps.DeleteFunc(in.members, func(_ string, raw json.RawMessage) bool { return string(raw) == "null" })
	return in
}

func (o *object) record(err error) {
	if *o.err == nil {
		*o.err = err
	}
}

// fail records what is wrong with a member.
func (o *object) fail(member, format string, args ...any) {
	o.record(fault.Invalid(o.name(member), format, args...))
}

// decode decodes raw into v; an error names the field by its full path.
func (o *object) decode(path string, raw []byte, v any) {
	if text, ok := v.(*string); ok && raw[0] == '"' {
		*text = strictjson.Unquote(raw)
		return
	}
	if err := strictjson.Within(path, strictjson.Decode(raw, v)); err != nil {
		o.record(err)
	}
}

func (o *object) name(member string) string {
	if o.path == "" {
		return member
	}
	return o.path + "." + member
}

// take removes a member and returns its raw JSON.
func (o *object) take(member string) (json.RawMessage, bool) {
	raw, ok := o.members[member]
	delete(o.members, member)
	return raw, ok
}

// into removes a member and decodes it into v. It reports whether the member was present.
func (o *object) into(member string, v any) bool {
	raw, ok := o.take(member)
	if ok {
		o.decode(o.name(member), raw, v)
	}
	return ok
}

// object removes a member that has to be an object.
func (o *object) object(member string) *object {
	raw, ok := o.take(member)
	if !ok {
		o.fail(member, "%s is missing.", o.name(member))
		return &object{path: o.name(member), err: o.err, index: o.index}
	}
	return o.inner(o.name(member), raw)
}

// objects removes a member that is a list of objects.
func (o *object) objects(member string) []*object {
	var list []json.RawMessage
	if parts, ok := o.index.Parts(o.members[member], '['); ok {
		delete(o.members, member)
		for _, p := range parts {
			list = append(list, p.Value)
		}
	} else {
		o.into(member, &list)
	}
	objects := make([]*object, len(list))
	for i, raw := range list {
		objects[i] = o.inner(fmt.Sprintf("%s[%d]", o.name(member), i), raw)
	}
	return objects
}

// only rejects a member unless it is absent or has one of the harmless values, which change nothing.
func (o *object) only(member string, harmless ...string) {
	raw, ok := o.take(member)
	if ok && !slices.Contains(harmless, strings.Join(strings.Fields(string(raw)), "")) {
		o.fail(member, "%s can only be %s here; leave it out.", o.name(member), strings.Join(harmless, " or "))
	}
}

// bookkeeping are fields for a vendor's own records, which don't affect the answer.
var bookkeeping = []string{"user", "safety_identifier", "prompt_cache_key"}

// rest returns the names of the members that nobody has read, sorted.
func (o *object) rest() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o.members)), func(name string) bool { return slices.Contains(bookkeeping, name) })
}

// refuse rejects members that have a meaning which isn't supported here.
func (o *object) refuse(members ...string) {
	for _, m := range members {
		if _, given := o.members[m]; given {
			o.fail(m, "The field %s is not supported; leave it out.", o.name(m))
		}
	}
}

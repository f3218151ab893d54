package strictjson

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// An Object is a JSON object of a text that was scanned once. It suits large texts and formats whose
// members depend on each other. Members are removed as they are read, and those that are null count
// as absent. Raw values share memory with the text.
//
// All objects of a text share its first error, so a decoder only has to check Err at the end: what
// is read after an error has no meaning. They are not safe for concurrent use.
type Object struct {
	doc    *document
	parts  []part // the object itself, then its descendants; empty after an error
	parent *Object
	member string // of parent
	item   int    // position in member, or -1 if that isn't an array
}

// document is the state that the objects of one text share.
type document struct {
	err      error
	literals []Literal
}

// Read checks b like Decode, and returns its outermost value, which has to be an object.
func Read(b []byte) *Object {
	parts, err := index(b, indexDepth)
	o := &Object{doc: &document{err: err}, item: -1}
	if err == nil {
		o.open(parts)
	}
	return o
}

// open makes o the object that parts begins with.
func (o *Object) open(parts []part) {
	if first := parts[0].value[0]; first != '{' {
		got := kindOf(first)
		got = cmp.Or(got, "null")
		o.Record(fault.Invalid(o.Path(), "Expected an object, got %s.", got))
		return
	}
	o.parts = o.expand(parts, "")
}

// expand returns parts with all members or items of its first part, which is at member of o. It scans
// that part again if it was too deep or too large to be indexed.
func (o *Object) expand(parts []part, member string) []part {
	if parts[0].indexed {
		return parts
	}
	if o.doc.err != nil {
		return nil
	}
	parts, err := index(parts[0].value, 1)
	if err == nil && !parts[0].indexed {
		err = errTooMany()
	}
	if err != nil {
		o.Record(Within(o.Name(member), err))
		return nil
	}
	return parts
}

// Err returns the first error of the text.
func (o *Object) Err() error { return o.doc.err }

// Record records err, unless the text already has an error.
func (o *Object) Record(err error) {
	if o.doc.err == nil {
		o.doc.err = err
	}
}

// Fail records what is wrong with a member.
func (o *Object) Fail(member, format string, args ...any) {
	if o.doc.err == nil {
		o.doc.err = fault.Invalid(o.Name(member), format, args...)
	}
}

// Path returns the path of o, as in a.b[2]; that of the outermost object is "body".
func (o *Object) Path() string {
	switch {
	case o.parent == nil:
		return whole
	case o.item < 0:
		return o.parent.Name(o.member)
	}
	return o.parent.Name(o.member) + "[" + strconv.Itoa(o.item) + "]"
}

// Name returns the path of a member, or that of o if member is "".
func (o *Object) Name(member string) string {
	switch {
	case member == "":
		return o.Path()
	case o.parent == nil:
		return member
	}
	return o.Path() + "." + member
}

// find returns the position of an unread member in o.parts, or 0.
func (o *Object) find(member string) int {
	for i := 1; i < len(o.parts); i += 1 + int(o.parts[i].descendants) {
		if p := &o.parts[i]; !p.taken && string(p.name) == member {
			return i
		}
	}
	return 0
}

// take removes a member and returns it with its descendants, or nil.
func (o *Object) take(member string) []part {
	i := o.find(member)
	if i == 0 {
		return nil
	}
	o.parts[i].taken = true
	return subtree(o.parts, i)
}

// Peek returns the raw value of a member without removing it.
func (o *Object) Peek(member string) (raw []byte, ok bool) {
	if i := o.find(member); i > 0 {
		return o.parts[i].value, true
	}
	return nil, false
}

// Kind returns the first byte of a member's value, such as '"' or '[', or 0 if it is absent.
func (o *Object) Kind(member string) byte {
	if raw, ok := o.Peek(member); ok {
		return raw[0]
	}
	return 0
}

// Take removes a member and returns its raw value.
func (o *Object) Take(member string) (raw []byte, ok bool) {
	if parts := o.take(member); parts != nil {
		return parts[0].value, true
	}
	return nil, false
}

// Text removes a member that has to be a string, and returns its value, or "" if it is absent.
func (o *Object) Text(member string) string {
	raw, ok := o.Take(member)
	switch {
	case !ok:
		return ""
	case raw[0] != '"':
		o.Fail(member, "Expected a string, got %s.", kindOf(raw[0]))
		return ""
	}
	return o.doc.unquote(raw)
}

func (d *document) unquote(quoted []byte) string {
	text, replaced := unquote(quoted)
	if !replaced && len(text) >= minLiteral {
		d.literals = append(d.literals, Literal{Text: text, Quoted: quoted})
	}
	return text
}

// A Literal is a decoded string together with the JSON string that it came from.
type Literal struct {
	Text   string
	Quoted []byte
}

// minLiteral is the length from which passing a string on is cheaper than encoding it again.
const minLiteral = 512

// RequiredText is Text for a member that must not be missing or empty.
func (o *Object) RequiredText(member string) string {
	text := o.Text(member)
	if text == "" {
		o.Fail(member, "%s is missing.", o.Name(member))
	}
	return text
}

// Literals returns the long strings that have been read from any object of the text, so that they can
// be passed on as they came. It omits those in which half a surrogate pair was replaced.
func (o *Object) Literals() []Literal { return o.doc.literals }

// Into removes a member and decodes it into v. It reports whether the member was present.
func (o *Object) Into(member string, v any) bool {
	raw, ok := o.Take(member)
	if ok {
		o.Decode(member, raw, v)
	}
	return ok
}

// Decode decodes raw, which is the value of member, into v.
func (o *Object) Decode(member string, raw []byte, v any) {
	if text, ok := v.(*string); ok && raw[0] == '"' {
		*text = o.doc.unquote(raw)
	} else if flag, ok := v.(*bool); ok && (raw[0] == 't' || raw[0] == 'f') {
		*flag = raw[0] == 't'
	} else if err := Decode(raw, v); err != nil {
		o.Record(Within(o.Name(member), err))
	}
}

// Object removes a member that has to be present and an object.
func (o *Object) Object(member string) *Object {
	inner := &Object{doc: o.doc, parent: o, member: member, item: -1}
	if parts := o.take(member); parts != nil {
		inner.open(parts)
	} else {
		o.Fail(member, "%s is missing.", o.Name(member))
	}
	return inner
}

// Objects removes a member that has to be an array of objects, and returns its items. The sequence
// ends at the text's first error, so nothing is allocated for the items after an invalid one.
func (o *Object) Objects(member string) iter.Seq[*Object] {
	parts := o.array(member)
	o.take(member)
	return func(yield func(*Object) bool) {
		n := 0
		for i := 1; i < len(parts) && o.doc.err == nil; i += 1 + int(parts[i].descendants) {
			item := &Object{doc: o.doc, parent: o, member: member, item: n}
			item.open(subtree(parts, i))
			if o.doc.err != nil || !yield(item) {
				return
			}
			n++
		}
	}
}

// Len returns the number of items of a member that has to be an array, without removing it. It
// returns 0 if the member is absent.
func (o *Object) Len(member string) int { return children(o.array(member)) }

// array returns a member that has to be an array with all its items, or nil.
func (o *Object) array(member string) []part {
	i := o.find(member)
	if i == 0 || o.doc.err != nil {
		return nil
	}
	if first := o.parts[i].value[0]; first != '[' {
		o.Fail(member, "Expected an array, got %s.", kindOf(first))
		return nil
	}
	return o.expand(subtree(o.parts, i), member)
}

// Only removes a member, and rejects it unless it has one of the harmless values, which change nothing.
func (o *Object) Only(member string, harmless ...string) {
	raw, ok := o.Take(member)
	if !ok || slices.Contains(harmless, string(raw)) {
		return
	}
	if n, err := strconv.ParseFloat(string(raw), 64); err == nil && n == 0 && slices.Contains(harmless, "0") {
		return // however it is spelled
	}
	if !slices.Contains(harmless, strings.Join(strings.Fields(string(raw)), "")) {
		o.Fail(member, "%s must be %s, or be omitted.", o.Name(member), strings.Join(harmless, " or "))
	}
}

// Refuse rejects members that have a meaning which isn't supported here.
func (o *Object) Refuse(members ...string) {
	for _, m := range members {
		if o.find(m) > 0 {
			o.Fail(m, "The field %s is not supported; remove it.", o.Name(m))
		}
	}
}

// Instead rejects a member whose meaning another one has here.
func (o *Object) Instead(member, other string) {
	if o.find(member) > 0 {
		o.Fail(member, "The field %s is not supported by this endpoint; use %s.", o.Name(member), other)
	}
}

// Rest yields the names and raw values of the members that haven't been read, in the order of the text.
func (o *Object) Rest() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for i := 1; i < len(o.parts); i += 1 + int(o.parts[i].descendants) {
			if p := &o.parts[i]; !p.taken && !yield(string(p.name), p.value) {
				return
			}
		}
	}
}

// indexDepth is the nesting depth down to which one scan indexes objects and arrays.
const indexDepth = 7

// An index grows by copying up to smallIndex parts, or one part for each bytesPerPart of its text. A larger
// index is allocated once, which needs a second scan. That scan would slow down long prompts, whose index is small.
const (
	smallIndex   = 1024
	bytesPerPart = 128
)

// A part is a value of a scanned text. An index is a list of parts in the order of the text, so each
// object or array is followed by its descendants.
type part struct {
	name, value []byte // both may share memory with the text
	descendants int32
	indexed     bool // the descendants include all members or items
	taken       bool // an Object has read this member, or it is null
}

// index checks b like Valid, with the errors of Decode, and returns its parts down to a nesting
// depth, the outermost first.
func index(b []byte, depth int) ([]part, error) {
	s := scanners.Get().(*scanner)
	defer s.release()
	s.b, s.index, s.pending = b, make([]part, 1, min(8+len(b)/bytesPerPart, smallIndex)), true
	s.maxDepth = depth
	if err := s.scan(nil); err != nil {
		return nil, err
	}
	s.index[0].value = bytes.Trim(b, whitespace)
	return s.index, nil
}

// indexing returns the position in the index of the container that begins at depth, or -1 if its
// members or items aren't indexed.
func (s *scanner) indexing(depth int) int {
	if !s.pending || depth > s.maxDepth {
		s.pending = false
		return -1
	}
	return len(s.index) - 1
}

// addPart adds a part for the next member or item of the container at self, and returns self. If the
// index is full, it removes the container's descendants instead, and returns -1.
func (s *scanner) addPart(self int) int {
	if self >= 0 && len(s.index) > MaxMembers {
		s.index, self = s.index[:self+1], -1
	}
	s.pending = self >= 0
	if !s.pending {
		return self
	}

	if len(s.index) == cap(s.index) {
		size := 2 * len(s.index)
		if len(s.index) >= max(smallIndex, len(s.b)/bytesPerPart) {
			size = min(countValues(s.b), MaxMembers) + 1
		}
		s.index = slices.Grow(s.index, max(size-len(s.index), 1))
	}
	s.index = append(s.index, part{})
	return self
}

// countValues returns the number of values in b, up to its first error.
func countValues(b []byte) int {
	s := scanners.Get().(*scanner)
	defer s.release()
	s.b = b
	_ = s.scan(nil) // the scan that builds the index reports the error
	return s.values
}

// children returns the number of members or items of the container that parts begins with.
func children(parts []part) (n int) {
	for i := 1; i < len(parts); i += 1 + int(parts[i].descendants) {
		n++
	}
	return n
}

// subtree returns parts[i] and its descendants.
func subtree(parts []part, i int) []part { return parts[i : i+1+int(parts[i].descendants)] }

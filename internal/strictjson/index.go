package strictjson

import (
	"bytes"

	"github.com/go-json-experiment/json/jsontext"
)

// indexDepth is the nesting depth down to which an Index knows objects and arrays.
const indexDepth = 6

// An Index knows where the members and items of a checked text are. A decoder that works level by level
// uses it to read a large text once, instead of once for each level.
type Index struct {
	parts map[*byte][]Part // by the first byte of their object or array
	size  int
}

// A Part is a member of an object, or an item of an array. Both slices may share memory with the text.
type Part struct{ Name, Value []byte }

// NewIndex checks b like Valid, with the errors of Decode.
func NewIndex(b []byte) (*Index, error) {
	s := scanners.Get().(*scanner)
	defer s.release()
	index := &Index{parts: map[*byte][]Part{}}
	s.b, s.index = b, index
	return index, s.scan(nil)
}

// Parts returns the members or items of raw, which is a slice of the indexed text. ok is false unless raw
// begins with open, '{' or '[', and is in the index; Decode then reads it, or says what is wrong.
func (x *Index) Parts(raw []byte, open byte) (parts []Part, ok bool) {
	if raw = bytes.TrimLeft(raw, whitespace); len(raw) == 0 || raw[0] != open {
		return nil, false
	}
	parts, ok = x.parts[&raw[0]]
	return parts, ok
}

// take reports whether the index has room for another part.
func (x *Index) take() bool {
	x.size++
	return x.size <= MaxMembers
}

// Unquote returns the value of a valid JSON string.
func Unquote(quoted []byte) string {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	text, _ := jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted) // half a surrogate pair is replaced
	return string(text)
}

// Package rawjson works on JSON text where a round trip through Go values would change it: it keeps
// the order of an object's members, and doesn't escape HTML characters. Its tokens are for code
// that reads or edits JSON in place.
package rawjson

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"slices"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/strictjson"
)

// Marshal is json.Marshal without the escapes for HTML, which would also alter a json.RawMessage.
func Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}

// MustMarshal is Marshal for a value that can always be encoded. It panics for any other.
func MustMarshal(v any) []byte {
	raw, err := Marshal(v)
	if err != nil {
		panic("rawjson: " + err.Error())
	}
	return raw
}

// MustMarshalSized is MustMarshal for a large value of about size bytes. It allocates the result once.
func MustMarshalSized(size int, v any) []byte {
	b := bytes.NewBuffer(make([]byte, 0, size+size/4)) // the encoder grows a buffer that is nearly full
	if err := jsonv2.MarshalWrite(b, v, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false)); err != nil {
		panic("rawjson: " + err.Error())
	}
	return b.Bytes()
}

// TextOrRaw returns the text of a JSON string, and anything else as it is.
func TextOrRaw(raw []byte) string {
	var text string
	if len(raw) > 0 && raw[0] == '"' && json.Unmarshal(raw, &text) == nil {
		return text
	}
	return string(raw)
}

// Quote returns s as a JSON string.
func Quote(s string) []byte {
	raw, _ := Marshal(s) // a string can always be encoded
	return raw
}

// Member is a member of a JSON object.
type Member struct {
	Name  string
	Value json.RawMessage
}

// Members returns the members of a JSON object in their order.
func Members(raw []byte) (members []Member, err error) {
	err = EachMember(raw, func(name, value []byte) error {
		text := strictjson.Unquote(name)
		if !utf8.ValidString(text) {
			text = string([]rune(text)) // as encoding/json reads it, so that Object writes the same name each time
		}
		members = append(members, Member{Name: text, Value: bytes.Clone(value)})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return members, nil
}

// Object returns the JSON object with these members.
func Object(members []Member) json.RawMessage {
	b := []byte{'{'}
	for i, m := range members {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(append(b, Quote(m.Name)...), ':'), m.Value...)
	}
	return append(b, '}')
}

// MarshalAfter is Marshal for an object whose first member is encoded already. It doesn't read value, which
// must be compact JSON. rest must be encoded as an object with other members.
func MarshalAfter(name string, value []byte, rest any) ([]byte, error) {
	others, err := Marshal(rest)
	if err != nil {
		return nil, err
	}
	return slices.Concat([]byte("{"), Quote(name), []byte(":"), value, []byte(","), others[1:]), nil
}

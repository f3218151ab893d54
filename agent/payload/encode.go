package payload

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"strconv"
	"unicode/utf8"
)

// Encode returns the JSON of a payload, on a single line. It fails only if a json.RawMessage in it isn't JSON.
func Encode(payload any) (json.RawMessage, error) {
	// The form is that of encoding/json without the escapes for browsers, whose check of raw values is slow.
	return jsonv2.Marshal(payload, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false))
}

// Text is free text, from models or people. It is written by AppendString, whose length is known beforehand.
type Text string

// MarshalJSON implements json.Marshaler.
func (t Text) MarshalJSON() ([]byte, error) {
	return AppendString(make([]byte, 0, len(t)+2), string(t)), nil
}

// USD is an amount of money. It is written without an exponent.
type USD float64

// MarshalJSON implements json.Marshaler.
func (u USD) MarshalJSON() ([]byte, error) {
	return strconv.AppendFloat(nil, float64(u), 'f', -1, 64), nil
}

// List is written as an empty list when it is nil. Its texts, like those of Details, are safe in HTML.
type List[T any] []T

// MarshalJSON implements json.Marshaler.
func (l List[T]) MarshalJSON() ([]byte, error) {
	if l == nil {
		return []byte("[]"), nil
	}
	return json.Marshal([]T(l))
}

// Details are the details of an error. They are written as an empty object if they can't be encoded.
type Details map[string]any

// MarshalJSON implements json.Marshaler.
func (d Details) MarshalJSON() ([]byte, error) {
	raw, err := json.Marshal(map[string]any(d))
	if err != nil || len(d) == 0 {
		return []byte("{}"), nil
	}
	return raw, nil
}

// Fit returns as many elements of list as take less than limit bytes of JSON.
func Fit[T any](list []T, limit int) []T {
	size := 0
	for i := range list {
		raw, err := json.Marshal(&list[i])
		if size += len(raw) + 1; err != nil || size > limit {
			return list[:i]
		}
	}
	return list
}

const hexDigits = "0123456789abcdef"

// AppendString appends s as a JSON string. Invalid UTF-8 is replaced by U+FFFD.
func AppendString(b []byte, s string) []byte {
	b = append(b, '"')
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' && c < utf8.RuneSelf {
			i++
			continue
		}
		if c >= utf8.RuneSelf {
			r, size := utf8.DecodeRuneInString(s[i:])
			if r == utf8.RuneError && size == 1 {
				b = append(append(b, s[start:i]...), `\ufffd`...)
				start = i + 1
			}
			i += size
			continue
		}
		b = append(b, s[start:i]...)
		switch c {
		case '"', '\\':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, '\\', 'n')
		case '\r':
			b = append(b, '\\', 'r')
		case '\t':
			b = append(b, '\\', 't')
		default:
			b = append(b, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
		}
		i++
		start = i
	}
	return append(append(b, s[start:]...), '"')
}

// UnmarshalJSON implements json.Unmarshaler. The members are the writing node's own, so those of
// another implementation are ignored if they don't fit.
func (c *Context) UnmarshalJSON(b []byte) error {
	type plain Context
	if json.Unmarshal(b, (*plain)(c)) != nil {
		*c = Context{}
	}
	return nil
}

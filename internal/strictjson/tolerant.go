package strictjson

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"reflect"
	"strings"
)

// ErrExpansion means that a text would exceed MaxExpansion if it were decoded.
var ErrExpansion = errors.New("too many items are empty")

// The bytes that an object and any other token occupy if they are decoded into an interface.
const (
	anyObjectBytes = 320
	anyTokenBytes  = 16
)

// DecodeTolerant is encoding/json's Unmarshal with the limit MaxExpansion. It is for messages of other
// nodes in which a repeated name, or a field of another type, must not spoil the rest.
func DecodeTolerant(b []byte, v any) error {
	if err := CheckExpansion(b, reflect.TypeOf(v)); err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}

// CheckExpansion returns ErrExpansion if encoding/json would exceed MaxExpansion when it decodes b into a
// value of type t. It makes no other check.
func CheckExpansion(b []byte, t reflect.Type) error {
	const alwaysFits = 1 << 10
	if len(b) <= alwaysFits {
		return nil
	}

	m := sizeMeter{tokens: jsontext.NewDecoder(bytes.NewBuffer(b), unmarshalOptions)}
	_ = m.measure(shapeOf(t)) // encoding/json decodes nothing from a text with a syntax error
	if m.bytes > allowedItemBytes(b) {
		return ErrExpansion
	}
	return nil
}

// allowedItemBytes returns what the items of b's lists and maps may occupy.
func allowedItemBytes(b []byte) int { return freeItemBytes + MaxExpansion*len(b) }

// A sizeMeter adds up what the items of a text's lists and maps will occupy.
type sizeMeter struct {
	tokens *jsontext.Decoder
	bytes  int
}

// measure reads one value that is decoded into the shape t.
func (m *sizeMeter) measure(t *shape) error {
	kind := m.tokens.PeekKind()
	isContainer := kind == '{' || kind == '['
	if t == nil || !isContainer {
		return m.tokens.SkipValue()
	}
	if t.isAny && kind == '{' {
		m.bytes += anyObjectBytes
	}

	if _, err := m.tokens.ReadToken(); err != nil {
		return err
	}
	for m.tokens.PeekKind() != '}' && m.tokens.PeekKind() != ']' {
		if err := m.measureChild(t, kind); err != nil {
			return err
		}
	}
	_, err := m.tokens.ReadToken()
	return err
}

// measureChild reads one field or item of a container of this kind.
func (m *sizeMeter) measureChild(t *shape, kind jsontext.Kind) error {
	child := t.item()
	if kind == '{' {
		quoted, err := m.tokens.ReadValue()
		if err != nil {
			return err
		}
		child = t.foldedField(Unquote(quoted))
	}

	m.bytes += t.elemSize
	if t.isAny {
		m.bytes += anyTokenBytes
		child = t
	}
	return m.measure(child)
}

// foldedField returns the shape of a field's value as encoding/json finds it, whatever the case of its name.
func (t *shape) foldedField(name string) *shape {
	if t.isMap {
		return t.elem
	}
	for field, value := range t.fields {
		if strings.EqualFold(field, name) {
			return value
		}
	}
	return nil
}

package rawjson

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"iter"
	"sync"
)

// lenient makes the tokenizer accept what encoding/json accepts.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// tokenizer reads a text in place.
type tokenizer struct {
	input bytes.Buffer
	jsontext.Decoder
}

var tokenizers = sync.Pool{New: func() any { return new(tokenizer) }}

func newTokenizer(raw []byte) *tokenizer {
	t := tokenizers.Get().(*tokenizer)
	t.input = *bytes.NewBuffer(raw)
	t.Reset(&t.input, lenient...)
	return t
}

// release returns t to the pool without a reference to the text.
func (t *tokenizer) release() {
	t.input = bytes.Buffer{}
	t.Reset(&t.input)
	tokenizers.Put(t)
}

// value returns the position of the next value or member name.
func (t *tokenizer) value() (from, to int, err error) {
	v, err := t.ReadValue()
	to = int(t.InputOffset())
	return to - len(v), to, err
}

// Valid is json.Valid, but faster.
func Valid(raw []byte) bool {
	t := newTokenizer(raw)
	defer t.release()
	_, to, err := t.value()
	return err == nil && len(bytes.TrimLeft(raw[to:], " \t\r\n")) == 0
}

// A Token is a bracket, a member name or a scalar value.
type Token struct {
	// Kind is the bracket, '"' for a string, '0' for a number, or the first letter of true, false or null.
	Kind     byte
	Name     bool // the string is a member name
	From, To int  // its position in the text
	Depth    int  // the number of objects and arrays around it
}

// Tokens returns the tokens of the first value in raw. They end early at a syntax error.
func Tokens(raw []byte) iter.Seq[Token] {
	return func(yield func(Token) bool) {
		t := newTokenizer(raw)
		defer t.release()
		for {
			token := Token{Kind: byte(t.PeekKind()), Depth: t.StackDepth()}
			var err error
			switch token.Kind {
			case '{', '[', '}', ']':
				_, err = t.ReadToken()
				token.To = int(t.InputOffset())
				token.From, token.Depth = token.To-1, min(token.Depth, t.StackDepth())
			default:
				token.From, token.To, err = t.value()
				container, count := t.StackIndex(token.Depth)
				token.Name = container == '{' && count%2 == 1
			}
			if err != nil || !yield(token) || t.StackDepth() == 0 {
				return
			}
		}
	}
}

// Deeper reports whether the objects and arrays in raw are nested more than limit levels deep.
func Deeper(raw []byte, limit int) bool {
	if bytes.Count(raw, []byte("{"))+bytes.Count(raw, []byte("[")) <= limit {
		return false
	}
	for token := range Tokens(raw) {
		if token.Depth >= limit && (token.Kind == '{' || token.Kind == '[') {
			return true
		}
	}
	return false
}

// CountValues returns the number of objects, arrays and scalars in the first value of raw, up to a
// syntax error. Counting stops at limit + 1. A decoder's memory follows this number more than the
// length of the text: "{}," has three bytes, and may become a struct of hundreds.
func CountValues(raw []byte, limit int) int {
	count := 0
	for token := range Tokens(raw) {
		if token.Name || token.Kind == '}' || token.Kind == ']' {
			continue
		}

		count++
		if count > limit {
			break
		}
	}
	return count
}

// ErrNoObject means that a text doesn't begin with a valid JSON object.
var ErrNoObject = errors.New("rawjson: not a JSON object")

// EachMember calls visit for each member of the object with which raw begins, and stops at the first
// error. Both arguments are slices of raw; name has its quotes and escapes.
func EachMember(raw []byte, visit func(name, value []byte) error) error {
	t := newTokenizer(raw)
	defer t.release()
	if open, err := t.ReadToken(); err != nil || open.Kind() != '{' {
		return ErrNoObject
	}
	for t.PeekKind() != '}' {
		nameFrom, nameTo, err := t.value()
		if err != nil {
			return ErrNoObject
		}
		from, to, err := t.value()
		if err != nil {
			return ErrNoObject
		}
		if err := visit(raw[nameFrom:nameTo], raw[from:to]); err != nil {
			return err
		}
	}
	return nil
}

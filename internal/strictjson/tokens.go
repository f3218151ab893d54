package strictjson

import (
	"bytes"
	"encoding/json"
	"reflect"
	"time"
)

func (s *scanner) space() {
	for s.i < len(s.b) {
		switch s.b[s.i] {
		case ' ', '\t', '\n', '\r':
			s.i++
		default:
			return
		}
	}
}

// peek returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	if s.i < len(s.b) {
		return s.b[s.i]
	}
	return 0
}

// time scans a time, or null.
func (s *scanner) time() error {
	if s.peek() == 'n' {
		return s.literal("null")
	}
	wrong := s.fail("Expected a time such as 2006-01-02T15:04:05Z.")
	if s.peek() != '"' {
		return wrong
	}
	from := s.i
	if _, _, err := s.text(); err != nil {
		return err
	}
	if json.Unmarshal(s.b[from:s.i], new(time.Time)) != nil {
		return wrong
	}
	return nil
}

// ownNumber scans a value, and lets a number type with its own decoder judge it.
func (s *scanner) ownNumber(t reflect.Type, depth int) error {
	s.peek()
	from := s.i
	if err := s.value(nil, depth); err != nil {
		return err
	}
	if err := json.Unmarshal(s.b[from:s.i], reflect.New(t).Interface()); err != nil {
		return s.fail("The value is invalid: %v.", err)
	}
	return nil
}

func (s *scanner) literal(w string) error {
	if !bytes.HasPrefix(s.b[s.i:], []byte(w)) {
		return s.broken()
	}
	s.i += len(w)
	return nil
}

// number scans a number (RFC 8259, section 6).
func (s *scanner) number() error {
	if s.peek() == '-' {
		s.i++
	}
	if s.peek() == '0' {
		s.i++
	} else if !s.digits() {
		return s.broken()
	}
	if s.peek() == '.' {
		s.i++
		if !s.digits() {
			return s.broken()
		}
	}
	if c := s.peek(); c == 'e' || c == 'E' {
		s.i++
		if c := s.peek(); c == '+' || c == '-' {
			s.i++
		}
		if !s.digits() {
			return s.broken()
		}
	}
	return nil
}

func (s *scanner) digits() bool {
	from := s.i
	for s.i < len(s.b) && s.b[s.i]-'0' < 10 {
		s.i++
	}
	return s.i > from
}

// text scans a string and returns what is between its quotes. escaped reports whether that has to be unescaped.
func (s *scanner) text() (inside []byte, escaped bool, err error) {
	s.i++
	from := s.i
	for s.i < len(s.b) {
		switch c := s.b[s.i]; {
		case c == '"':
			inside = s.b[from:s.i]
			s.i++
			return inside, escaped, nil
		case c < ' ':
			return nil, false, s.broken()
		case c != '\\':
			s.i++
		default:
			escaped = true
			if !s.escape() {
				return nil, false, s.broken()
			}
		}
	}
	return nil, false, s.broken()
}

func (s *scanner) escape() bool {
	s.i++
	switch s.peek() {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		s.i++
		return true
	case 'u':
		for range 4 {
			s.i++
			if c := s.peek(); c-'0' > 9 && (c|0x20)-'a' > 5 {
				return false
			}
		}
		s.i++
		return true
	}
	return false
}

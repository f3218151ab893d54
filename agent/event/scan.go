package event

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// MaxEnvelope is the maximum size of an envelope in bytes: a payload of 256 KiB and the members around it.
const MaxEnvelope = 256<<10 + 8<<10

// maxDepth limits the nesting of untrusted JSON.
const maxDepth = 64

// View is an envelope parsed without copying: its slices point into the scanned bytes.
type View struct {
	// Sequence is 0 for a delta, which has none.
	Sequence                           uint64
	ID, Type, TenantID, AgentID, RunID []byte
	StepID, Time, Traceparent, SpanID  []byte
	Payload                            []byte // the object, verbatim
	hasSequence, hasStep               bool
}

// Scan parses an envelope, bare or wrapped as {"event":{…}}. It is meant for untrusted input, which must be valid JSON on a
// single line, no longer than MaxEnvelope and nested no deeper than 64. Known members must not be duplicated or misspelled, and
// all that the API contract requires must be present. Unknown members are ignored.
func Scan(b []byte) (View, error) {
	var v View
	switch {
	case len(b) > MaxEnvelope:
		return v, fmt.Errorf("event: the event is %d bytes, which exceeds the limit of %d", len(b), MaxEnvelope)
	case bytes.IndexByte(b, '\n') >= 0 || bytes.IndexByte(b, '\r') >= 0:
		return v, errors.New("event: the event's JSON must be on a single line")
	case !utf8.Valid(b):
		return v, errors.New("event: the event must be valid UTF-8")
	case rawjson.Deeper(b, 1+maxDepth):
		return v, errors.New("event: the event's JSON is nested too deeply")
	}
	if v, ok := scanCanonical(b); ok {
		return v, v.complete()
	}
	if !rawjson.Valid(b) {
		return v, errors.New("event: the event must be valid JSON")
	}
	inner, err := unwrap(b)
	if err != nil {
		return v, err
	}
	if err := v.scan(inner); err != nil {
		return v, err
	}
	return v, v.complete()
}

// ScanOwn is Scan for bytes that AppendEnvelope wrote: it trusts them to be valid JSON.
func ScanOwn(b []byte) (View, error) {
	if v, ok := scanCanonical(b); ok {
		return v, nil
	}
	var v View
	err := v.scan(bytes.TrimPrefix(b, []byte(`{"event":`)))
	return v, err
}

// typeOf returns the type of an envelope in the canonical form used in journals, without parsing the rest.
func typeOf(b []byte) Type {
	const key = `","type":"`
	_, rest, ok := bytes.Cut(b, []byte(key))
	if !ok {
		return ""
	}
	name, _, ok := bytes.Cut(rest, []byte{'"'})
	if !ok {
		return ""
	}
	return Type(name)
}

// Final reports whether the event ends its run.
func (v *View) Final() bool { return Type(v.Type).Final() }

// Envelope returns a copy of v that doesn't refer to the scanned bytes.
func (v *View) Envelope() Envelope {
	e := Envelope{
		ID: string(v.ID), Sequence: v.Sequence, Time: string(v.Time), Type: Type(v.Type),
		TenantID: string(v.TenantID), AgentID: string(v.AgentID), RunID: string(v.RunID),
		Trace:   Trace{Traceparent: string(v.Traceparent), SpanID: string(v.SpanID)},
		Payload: bytes.Clone(v.Payload),
	}
	if v.hasStep {
		step := string(v.StepID)
		e.StepID = &step
	}
	return e
}

func (v *View) complete() error {
	for _, f := range [...]struct {
		name  string
		value []byte
	}{{"type", v.Type}, {"tenant_id", v.TenantID}, {"agent_id", v.AgentID}, {"run_id", v.RunID}, {"time", v.Time}, {"payload", v.Payload}} {
		if len(f.value) == 0 {
			return fmt.Errorf("event: required field %s is missing", f.name)
		}
	}
	if len(v.ID) == 0 {
		return errors.New("event: required field event_id is missing")
	}
	if !v.hasSequence || v.Sequence == 0 {
		return errors.New("event: sequence must be 1 or more")
	}
	if v.Payload[0] != '{' {
		return errors.New("event: payload must be a JSON object")
	}
	return nil
}

// unwrap returns the event in {"event":{…}}, or else b.
func unwrap(b []byte) ([]byte, error) {
	inner, wrapped := b, false
	bare := false
	err := Members(b, func(key, value []byte) error {
		if !wrapped && !bare && string(key) == "event" && len(value) > 0 && value[0] == '{' {
			inner, wrapped = value, true
		} else if wrapped && bytes.EqualFold(key, []byte("event")) {
			return errTwice("event")
		}
		bare = bare || string(key) == "event_id"
		return nil
	})
	return inner, err
}

func (v *View) scan(inner []byte) error {
	var seen uint16
	return Members(inner, func(key, value []byte) error {
		at, err := memberOf(key)
		if err != nil || at < 0 {
			return err
		}
		if seen&(1<<at) != 0 {
			return errTwice(string(key))
		}
		seen |= 1 << at
		if err := v.set(at, value); err != nil {
			return fmt.Errorf("event: field %s: %s", key, strings.TrimPrefix(err.Error(), "event: "))
		}
		return nil
	})
}

// envelopeMembers lists the members of an event that Scan knows, in the order of the cases in take.
var envelopeMembers = [...]string{"event_id", "sequence", "time", "type", "tenant_id", "agent_id", "run_id", "step_id", "trace", "payload"}

func memberOf(key []byte) (int, error) {
	for i, name := range envelopeMembers {
		if string(key) == name {
			return i, nil
		}
	}
	if bytes.IndexByte(key, '\\') >= 0 {
		return -1, errors.New("event: field names must not contain escape sequences")
	}
	for _, name := range envelopeMembers {
		if bytes.EqualFold(key, []byte(name)) {
			return -1, fmt.Errorf("event: field %q must be spelled %q", key, name)
		}
	}
	return -1, nil
}

func (v *View) set(member int, value []byte) (err error) {
	switch member {
	case 0:
		v.ID, err = plainString(value)
	case 1:
		if string(value) == "null" {
			return nil
		}
		v.hasSequence = true
		v.Sequence, err = Uint(strictjson.Normalize(value, reflect.TypeFor[uint64]()))
		if err == nil && v.Sequence > maxSequence {
			err = fmt.Errorf("event: sequence number %d is too large", v.Sequence)
		}
	case 2:
		v.Time, err = plainString(value)
	case 3:
		v.Type, err = plainString(value)
	case 4:
		v.TenantID, err = plainString(value)
	case 5:
		v.AgentID, err = plainString(value)
	case 6:
		v.RunID, err = plainString(value)
	case 7:
		if string(value) != "null" {
			v.hasStep = true
			v.StepID, err = plainString(value)
		}
	case 8:
		return v.trace(value)
	case 9:
		v.Payload = value
	}
	return err
}

func (v *View) trace(value []byte) error {
	if string(value) == "null" {
		return nil
	}
	return Members(value, func(key, value []byte) (err error) {
		switch {
		case string(key) == "traceparent" && v.Traceparent == nil:
			v.Traceparent, err = plainString(value)
		case string(key) == "span_id" && v.SpanID == nil:
			v.SpanID, err = plainString(value)
		case bytes.IndexByte(key, '\\') >= 0, bytes.EqualFold(key, []byte("traceparent")), bytes.EqualFold(key, []byte("span_id")):
			err = errTwice(string(key))
		}
		return err
	})
}

func errTwice(name string) error {
	return fmt.Errorf("event: field %q is duplicated or misspelled", name)
}

// plainString returns the contents of a JSON string that can be written without escapes, as
// identifiers, times and types can.
func plainString(value []byte) ([]byte, error) {
	if len(value) < 2 || value[0] != '"' || value[len(value)-1] != '"' {
		return nil, errors.New("event: the value must be a string")
	}
	if bytes.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1], nil
	}
	text := strictjson.Unquote(value)
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == '"' || r == '\\' }) {
		return nil, errors.New("event: the value must not contain quotes, backslashes or control characters")
	}
	return []byte(text), nil
}

// Uint parses a JSON number that is a non-negative integer without a fraction or an exponent.
func Uint(value []byte) (uint64, error) {
	if len(value) == 0 || len(value) > 19 {
		return 0, errors.New("event: a numeric field must be a non-negative integer of at most 19 digits")
	}
	var n uint64
	for _, c := range value {
		if c < '0' || c > '9' {
			return 0, errors.New("event: a numeric field must be a non-negative integer of at most 19 digits")
		}
		n = n*10 + uint64(c-'0')
	}
	return n, nil
}

// Members calls visit for each member of the JSON object with which b begins, in order, until visit returns an error,
// which Members then returns. key is the text between the quotes, still escaped; value is the member's text without
// surrounding whitespace.
func Members(b []byte, visit func(key, value []byte) error) error {
	return rawjson.EachMember(b, func(name, value []byte) error { return visit(name[1:len(name)-1], value) })
}

package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/web/console/internal/form"
)

// misfit is why a definition can't be stored, and where that is in the text.
type misfit struct {
	Field, Message string
	Line           int    // from 1; 0 if it isn't known
	Text           string // the line
}

// definition writes a JSON object for people to edit, in the API's order and without some of its members. Hidden characters are written as
// escapes, so that people see them and the text still means the same.
func definition(raw json.RawMessage, without []string) string {
	members, err := rawjson.Members(raw)
	if err != nil {
		return pretty(raw)
	}
	members = slices.DeleteFunc(members, func(m rawjson.Member) bool { return slices.Contains(without, m.Name) })
	var indented bytes.Buffer
	if err := indent(&indented, rawjson.Object(members)); err != nil {
		return pretty(raw)
	}
	var b strings.Builder
	for _, r := range string(strictjson.Readable(indented.Bytes())) {
		switch {
		case r < ' ' || !hidden(r): // JSON has control characters only between its values
			b.WriteRune(r)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// unreadable returns what is wrong with a text that is no JSON object, or that has a member which the type of into doesn't have, or nil. The API
// leaves out what it doesn't know; somebody who has misspelt a limit would have none.
func unreadable(text, noun string, into any) *misfit {
	var object map[string]json.RawMessage
	err := json.Unmarshal([]byte(text), &object)
	if err == nil && object != nil {
		if f := fault.Of(strictjson.DecodeKnown([]byte(text), into)); f != nil && strictjson.IsUnknownField(f) {
			m := misfitOf(f, text, noun)
			known, _ := f.Details["known"].([]string)
			m.Message = "Unknown field. Valid fields: " + strings.Join(known, ", ") + "."
			field, _ := f.Details["field"].(string)
			if meant := strictjson.Nearest(field, known); meant != "" {
				m.Message += " Did you mean " + meant + "?"
			}
			return m
		}
		return nil
	}
	if wrong, ok := errors.AsType[*json.SyntaxError](err); ok {
		m := &misfit{Message: "Invalid JSON: " + wrong.Error() + "."}
		m.at(text, int(wrong.Offset))
		return m
	}
	return &misfit{Message: "The definition must be a JSON object: { … }."}
}

// misfitOf returns why the node refuses a definition, which it has got as the member noun.
func misfitOf(f *fault.Error, text, noun string) *misfit {
	field, _ := f.Details["field"].(string)
	m := &misfit{Field: strings.TrimPrefix(field, noun+"."), Message: form.WithoutPaths(f.Message)}
	if end := find(text, m.Field); end > 0 {
		m.at(text, end)
	}
	return m
}

// at sets the line that has the offset.
func (m *misfit) at(text string, offset int) {
	offset = min(max(offset, 1), len(text))
	begin := strings.LastIndexByte(text[:offset], '\n') + 1
	m.Line = strings.Count(text[:begin], "\n") + 1
	m.Text, _, _ = strings.Cut(text[begin:], "\n")
}

// find returns the offset behind the name of a field such as deny[0].pattern, or of the nearest one around it; 0 if there is none.
func find(text, field string) int {
	d := json.NewDecoder(strings.NewReader(text))
	found := 0
	for _, step := range strings.FieldsFunc(field, func(r rune) bool { return r == '.' || r == '[' || r == ']' }) {
		switch t, _ := d.Token(); t {
		case json.Delim('{'):
			if !seekMember(d, step) {
				return found
			}
		case json.Delim('['):
			n, err := strconv.Atoi(step)
			for ; err == nil && n > 0 && d.More(); n-- {
				err = d.Decode(new(json.RawMessage))
			}
			if err != nil || !d.More() {
				return found
			}
		default:
			return found
		}
		found = int(d.InputOffset())
		for found < len(text) && strings.IndexByte(", \t\r\n", text[found]) >= 0 { // what follows the item before
			found++
		}
	}
	return found
}

// seekMember reads an object up to the name of a member.
func seekMember(d *json.Decoder, name string) bool {
	for d.More() {
		if t, err := d.Token(); err != nil || t == name {
			return err == nil
		}
		if d.Decode(new(json.RawMessage)) != nil {
			return false
		}
	}
	return false
}

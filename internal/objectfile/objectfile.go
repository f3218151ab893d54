// Package objectfile reads objects that people write in JSON or YAML. What it reads is what the author sees: members stay in their
// order, numbers keep their digits, and a plain YAML scalar such as 2026-12-18 or 1.10 is text where the object has text.
package objectfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/textfile"
)

// maxJSON limits the size of converted YAML, whose aliases can stand for any amount of text.
const maxJSON = 16 << 20

// Decode decodes a JSON or YAML object into v, which must be a pointer. The object may be wrapped in a member called noun. A name
// that v doesn't have is an error, because in a text written by hand it is a typo.
func Decode(text []byte, noun string, v any) error {
	text, err := textfile.Decode(text)
	if err != nil {
		return err
	}
	if strictjson.Valid(text) {
		var whole map[string]json.RawMessage
		if json.Unmarshal(text, &whole) != nil || whole == nil {
			return errNoObject
		}
		if inner := whole[noun]; bytes.HasPrefix(inner, []byte("{")) {
			text = inner
		}
	} else if text, err = fromYAML(text, noun, reflect.TypeOf(v).Elem()); err != nil { // or JSON with a mistake, which has a line
		return err
	}
	return Explain(strictjson.DecodeKnown(text, v))
}

// Explain returns an error of package strictjson with the field that it is about.
func Explain(err error) error {
	invalid, ok := errors.AsType[*fault.Error](err)
	switch {
	case !ok:
		return err
	case strictjson.IsUnknownField(err):
		known, _ := invalid.Details["known"].([]string)
		field, _ := invalid.Details["field"].(string)
		if meant := strictjson.Nearest(field, known); meant != "" {
			return fmt.Errorf("unknown field %q; did you mean %s?", field, meant)
		}
		return fmt.Errorf("unknown field %q; valid fields are %s", field, strings.Join(known, ", "))
	}
	if want, got, ok := strings.Cut(strings.TrimPrefix(invalid.Message, "Expected "), ", got "); ok {
		return fmt.Errorf("invalid value for %v: got %s, expected %s", invalid.Details["field"], strings.TrimSuffix(got, "."), want)
	}
	return fmt.Errorf("%v: %s", invalid.Details["field"], invalid.Message)
}

var errNoObject = errors.New("not a valid JSON or YAML object")

// Unreadable returns the error for a text that is neither JSON nor YAML, with its cause, if there is one, and with the mistake that
// often is behind it.
func Unreadable(text []byte, cause error) error {
	err := errNoObject
	if cause != nil && strings.Contains(cause.Error(), "unknown anchor") { // its name may be a secret
		err = fmt.Errorf("%w: unknown YAML anchor; quote strings that begin with *", err)
	} else if cause != nil {
		err = fmt.Errorf("%w: %w", err, cause)
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		unindented := bytes.TrimLeft(line, " \t")
		switch {
		case bytes.HasPrefix(unindented, []byte("```")):
			return fmt.Errorf("%w; remove the Markdown code fence on line %d", err, number)
		case bytes.HasPrefix(unindented, []byte("//")):
			return fmt.Errorf("%w; line %d begins with //, which is not a valid comment (use # in YAML)", err, number)
		case bytes.Contains(line, []byte(":\u00a0")):
			return fmt.Errorf("%w; line %d has a no-break space after a colon (use a normal space)", err, number)
		case bytes.Contains(line[:len(line)-len(unindented)], []byte("\t")) && text[0] != '{':
			return fmt.Errorf("%w; line %d is indented with a tab, but YAML needs spaces", err, number)
		}
	}
	if number := unquoted(text, cause); number > 0 {
		return fmt.Errorf("%w; line %d has a string that needs quotes", err, number)
	}
	return err
}

// plainText matches a line whose value is meant as text, but which YAML reads otherwise without quotes: it has a colon before a space
// or begins with a character that YAML reserves.
var plainText = regexp.MustCompile("^\\s*(?:- +)?[^\\s:\"'#][^:]*: +(?:[@`%*&!]|[^\\s\"'|>\\[{#][^#]*:(?:\\s|$))")

// errorLine finds the line in an error of package yaml, which leaves out the first.
var errorLine = regexp.MustCompile(`^yaml: line (\d+):`)

// unquoted returns the number of the line that caused an error of package yaml because its text has no quotes, or 0.
func unquoted(text []byte, cause error) int {
	if cause == nil {
		return 0
	}
	at := 0
	if found := errorLine.FindStringSubmatch(cause.Error()); found != nil {
		at, _ = strconv.Atoi(found[1])
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if (at == 0 || at == number) && plainText.Match(line) {
			return number
		}
	}
	return 0
}

// fromYAML converts the only document of a YAML text to JSON. t is the type that the object is for.
func fromYAML(text []byte, noun string, t reflect.Type) ([]byte, error) {
	roots, err := yamlRoots(text)
	switch {
	case err != nil:
		return nil, err
	case len(roots) == 0:
		return nil, errors.New("the document is empty")
	case len(roots) > 1:
		return nil, fmt.Errorf("line %d begins a second YAML document; use one file per document", roots[1].Line)
	case roots[0].Kind != yaml.MappingNode:
		return nil, Unreadable(text, nil)
	}
	found := roots[0]
	for i := 0; i < len(found.Content); i += 2 {
		if inner := found.Content[i+1]; found.Content[i].Value == noun && inner.Kind == yaml.MappingNode {
			found = inner
			break
		}
	}
	var w writer
	if err := w.value(found, t, 1); err != nil {
		return nil, err
	}
	return w.Bytes(), nil
}

// writer writes YAML nodes as JSON.
type writer struct{ bytes.Buffer }

// value writes n. t is the Go type that the value is decoded into, or nil if that is unknown.
func (w *writer) value(n *yaml.Node, t reflect.Type, depth int) error {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case depth > strictjson.MaxDepth:
		return fmt.Errorf("line %d exceeds the maximum nesting depth of %d", n.Line, strictjson.MaxDepth)
	case n.Style&yaml.TaggedStyle != 0 && !strings.HasPrefix(n.ShortTag(), "!!"): // it may be a secret, so it isn't quoted
		return fmt.Errorf("line %d has a YAML tag, which is not supported; quote strings that begin with an exclamation mark", n.Line)
	case w.Len() > maxJSON:
		return fmt.Errorf("the document exceeds %d MiB after expanding YAML aliases", maxJSON>>20)
	}
	switch n.Kind {
	case yaml.AliasNode:
		return w.value(n.Alias, t, depth+1)
	case yaml.MappingNode:
		return w.object(n, t, depth)
	case yaml.SequenceNode:
		if t != nil && t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8 {
			t = t.Elem()
		} else {
			t = nil
		}
		w.WriteByte('[')
		for i, item := range n.Content {
			if i > 0 {
				w.WriteByte(',')
			}
			if err := w.value(item, t, depth+1); err != nil {
				return err
			}
		}
		w.WriteByte(']')
		return nil
	}
	return w.scalar(n, t)
}

func (w *writer) object(n *yaml.Node, t reflect.Type, depth int) error {
	members, err := merged(n, depth)
	if err != nil {
		return err
	}
	w.WriteByte('{')
	for i := 0; i < len(members); i += 2 {
		if i > 0 {
			w.WriteByte(',')
		}
		name := members[i]
		if name.Kind == yaml.AliasNode {
			name = name.Alias
		}
		if name.Kind != yaml.ScalarNode {
			return fmt.Errorf("line %d: a mapping key must be a string", name.Line)
		}
		if isBlankLimit(name.Value, members[i+1], t) {
			return fmt.Errorf("line %d: %s must not be blank; give it a value. Only an explicit null removes a limit",
				name.Line, name.Value)
		}
		w.Write(rawjson.Quote(name.Value))
		w.WriteByte(':')
		if err := w.value(members[i+1], member(t, name.Value), depth+1); err != nil {
			return err
		}
	}
	w.WriteByte('}')
	return nil
}

// merged returns the names and values of a mapping, with those that its "<<" members add.
func merged(n *yaml.Node, depth int) ([]*yaml.Node, error) {
	if depth > strictjson.MaxDepth {
		return nil, fmt.Errorf("line %d exceeds the maximum nesting depth of %d", n.Line, strictjson.MaxDepth)
	}
	var own, added []*yaml.Node
	for i := 0; i < len(n.Content); i += 2 {
		name, value := n.Content[i], n.Content[i+1]
		if name.ShortTag() != "!!merge" {
			own = append(own, name, value)
			continue
		}
		sources := []*yaml.Node{value}
		if value.Kind == yaml.SequenceNode {
			sources = value.Content
		}
		for _, source := range sources {
			if source.Kind == yaml.AliasNode {
				source = source.Alias
			}
			if source.Kind != yaml.MappingNode {
				return nil, fmt.Errorf("line %d: the value of a merge key (<<) must be a mapping", source.Line)
			}
			members, err := merged(source, depth+1)
			if err != nil {
				return nil, err
			}
			added = append(added, members...)
		}
	}
	has := make(map[string]bool)
	for i := 0; i < len(own); i += 2 {
		has[own[i].Value] = true
	}
	for i := 0; i < len(added); i += 2 {
		if !has[added[i].Value] {
			has[added[i].Value] = true
			own = append(own, added[i], added[i+1])
		}
	}
	return own, nil
}

// zeroPadded matches postal codes and the like, which YAML reads as octal numbers or without their zeros.
var zeroPadded = regexp.MustCompile(`^[-+]?0[0-9_]`)

func (w *writer) scalar(n *yaml.Node, t reflect.Type) error {
	tag := n.ShortTag()
	switch {
	case tag == "!!null":
		w.WriteString("null")
	case tag == "!!str" && t != nil && t.Kind() == reflect.Bool && n.Style == 0 && truth(n.Value) != "":
		w.WriteString(truth(n.Value))
	case tag == "!!str", tag == "!!timestamp" && t != reflect.TypeFor[time.Time](), t != nil && t.Kind() == reflect.String:
		w.Write(rawjson.Quote(n.Value))
	case (tag == "!!int" || tag == "!!float") && json.Valid([]byte(n.Value)):
		w.WriteString(n.Value)
	case (tag == "!!int" || tag == "!!float") && n.Style&yaml.TaggedStyle == 0 && zeroPadded.MatchString(n.Value):
		decimal, err := strconv.ParseInt(n.Value, 10, 64)
		if err != nil || t == nil || t.Kind() < reflect.Int || t.Kind() > reflect.Float64 {
			return fmt.Errorf("line %d: the number %s must not have a leading zero; remove the zero, or quote the value",
				n.Line, n.Value)
		}
		w.WriteString(strconv.FormatInt(decimal, 10))
	default:
		var v any
		if err := n.Decode(&v); err != nil {
			return fmt.Errorf("%w: %w", errNoObject, err)
		}
		raw, err := json.Marshal(v)
		if err != nil {
			return fmt.Errorf("line %d contains %s, which can't be represented in JSON", n.Line, n.Value)
		}
		w.Write(raw)
	}
	return nil
}

// truth returns true or false for the other words that YAML 1.1 has for them, or "".
func truth(word string) string {
	switch strings.ToLower(word) {
	case "yes", "on":
		return "true"
	case "no", "off":
		return "false"
	}
	return ""
}

// member returns the type of the member called name, or nil if t doesn't say.
func member(t reflect.Type, name string) reflect.Type {
	switch {
	case t == nil:
	case t.Kind() == reflect.Map:
		return t.Elem()
	case t.Kind() == reflect.Struct:
		for _, f := range reflect.VisibleFields(t) {
			if known, _, _ := strings.Cut(f.Tag.Get("json"), ","); known == name {
				return f.Type
			}
		}
	}
	return nil
}

package objectfile

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/internal/textfile"
)

// A Document is an object in a text. It knows the lines of its members.
type Document struct{ node *yaml.Node }

// Documents returns the objects in a text: YAML documents, or JSON objects one after the other.
func Documents(text []byte) ([]Document, error) {
	text, err := textfile.Decode(text)
	if err != nil {
		return nil, err
	}
	roots, err := jsonRoots(text)
	if err != nil {
		if roots, err = yamlRoots(text); err != nil {
			return nil, err
		}
	}
	documents := make([]Document, len(roots))
	for i, root := range roots {
		if root.Kind != yaml.MappingNode {
			return nil, fmt.Errorf("line %d: %w", root.Line, Unreadable(text, nil))
		}
		documents[i] = Document{root}
	}
	return documents, nil
}

// yamlRoots returns the documents of a YAML text that aren't empty.
func yamlRoots(text []byte) (roots []*yaml.Node, err error) {
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if err := d.Decode(&doc); errors.Is(err, io.EOF) {
			return roots, nil
		} else if err != nil {
			return nil, Unreadable(text, err)
		}
		if root := doc.Content[0]; root.ShortTag() != "!!null" { // what a "---" at the end leaves
			roots = append(roots, root)
		}
	}
}

// jsonRoots returns a sequence of JSON values as YAML nodes. A YAML parser would refuse some of JSON's escapes.
func jsonRoots(text []byte) (roots []*yaml.Node, err error) {
	d := jsontext.NewDecoder(bytes.NewReader(text))
	var open []*yaml.Node
	for line, offset := 1, int64(0); ; offset = d.InputOffset() {
		token, err := d.ReadToken()
		if err == io.EOF { // a text that ends within a value gives another error
			return roots, nil
		} else if err != nil {
			return nil, err
		}
		line += bytes.Count(text[offset:d.InputOffset()], []byte("\n"))
		if token.Kind() == '}' || token.Kind() == ']' {
			open = open[:len(open)-1]
			continue
		}
		n := nodeOf(token)
		if n.Line = line; len(open) == 0 {
			roots = append(roots, n)
		} else {
			open[len(open)-1].Content = append(open[len(open)-1].Content, n)
		}
		if n.Kind != yaml.ScalarNode {
			open = append(open, n)
		}
	}
}

// nodeOf returns the node that a JSON token is, or begins.
func nodeOf(token jsontext.Token) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: token.String()}
	switch token.Kind() {
	case '{':
		return &yaml.Node{Kind: yaml.MappingNode}
	case '[':
		return &yaml.Node{Kind: yaml.SequenceNode}
	case '"':
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	case '0':
		if n.Tag = "!!int"; strings.ContainsAny(n.Value, ".eE") {
			n.Tag = "!!float"
		}
	}
	return n
}

// Node returns d as it was parsed, for readers that convert only parts of it.
func (d Document) Node() *yaml.Node { return d.node }

// Names returns the names of d's members, in their order.
func (d Document) Names() (names []string) {
	for i := 0; i < len(d.node.Content); i += 2 {
		names = append(names, d.node.Content[i].Value)
	}
	return names
}

// Member returns a member of d, if it is an object.
func (d Document) Member(name string) (Document, bool) {
	for i := 0; i < len(d.node.Content); i += 2 {
		if value := d.node.Content[i+1]; d.node.Content[i].Value == name && value.Kind == yaml.MappingNode {
			return Document{value}, true
		}
	}
	return Document{}, false
}

// JSON returns d as JSON. t is the type that it is meant for, which decides what is text.
func (d Document) JSON(t reflect.Type) ([]byte, error) {
	var w writer
	err := w.value(d.node, t, 1)
	return w.Bytes(), err
}

// Line returns the line of the member at a path such as targets[0].weight. If there is none, it returns
// that of the nearest member above it, or of d itself.
func (d Document) Line(path string) int {
	n, line := d.node, d.node.Line
	for part := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '.' || r == '[' || r == ']' }) {
		at := -1
		if i, err := strconv.Atoi(part); err == nil && n.Kind == yaml.SequenceNode && i >= 0 && i < len(n.Content) {
			at, line = i, n.Content[i].Line
		}
		for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
			if n.Content[i].Value == part {
				at, line = i+1, n.Content[i].Line
			}
		}
		if at < 0 {
			break
		}
		n = n.Content[at]
	}
	return line
}

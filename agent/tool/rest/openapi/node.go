package openapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/textfile"
)

// Limits on a document, together with the files that it refers to.
const (
	// MaxSize is in bytes.
	MaxSize   = 32 << 20
	maxDepth  = 128
	maxValues = 3_000_000
	maxFiles  = 2000
	// maxChain limits how many references may lead to each other.
	maxChain = 32
)

// node is a JSON or YAML value. Its methods accept nil, which is an absent value.
type node struct {
	*yaml.Node
	file    string   // relative to the document's directory
	names   []string // of members, in their order
	members map[string]*node
	items   []*node
}

// get returns a member. Generators write null for an absent one, but a $ref that is null has lost its
// value to a YAML comment.
func (n *node) get(name string) *node {
	if n == nil || name != "$ref" && n.members[name].isNull() {
		return nil
	}
	return n.members[name]
}

func (n *node) is(kind yaml.Kind) bool { return n != nil && n.Kind == kind }

func (n *node) isNull() bool { return n.is(yaml.ScalarNode) && n.ShortTag() == "!!null" }

// text returns a scalar as it was written, and "" for null and any other value.
func (n *node) text() string {
	if !n.is(yaml.ScalarNode) || n.isNull() {
		return ""
	}
	return n.Value
}

// isTrue and isFalse also accept the booleans of YAML 1.1.
func (n *node) isTrue() bool {
	return slices.Contains([]string{"true", "yes", "on"}, strings.ToLower(n.text()))
}

func (n *node) isFalse() bool {
	return slices.Contains([]string{"false", "no", "off"}, strings.ToLower(n.text()))
}

func (n *node) list() []*node {
	if n == nil {
		return nil
	}
	return n.items
}

// texts returns the items of a list, or a single scalar, as they were written.
func (n *node) texts() (all []string) {
	if n.text() != "" {
		return []string{n.Value}
	}
	for _, item := range n.list() {
		all = append(all, item.Value)
	}
	return all
}

// all yields the members of an object.
func (n *node) all() iter.Seq2[string, *node] {
	return func(yield func(string, *node) bool) {
		for i := 0; n != nil && i < len(n.names); i++ {
			if !yield(n.names[i], n.members[n.names[i]]) {
				return
			}
		}
	}
}

func (n *node) set(name string, value *node) {
	if n.members[name] == nil {
		n.names = append(n.names, name)
	}
	n.members[name] = value
}

// scalar returns a scalar as JSON. Numbers keep their digits.
func (n *node) scalar() json.RawMessage {
	var number float64
	switch tag := n.ShortTag(); {
	case tag == "!!null":
		return json.RawMessage("null")
	case tag == "!!bool":
		return rawjson.MustMarshal(n.isTrue())
	case tag != "!!int" && tag != "!!float":
	case json.Valid([]byte(n.Value)):
		return json.RawMessage(n.Value)
	case n.Decode(&number) == nil:
		if raw, err := json.Marshal(number); err == nil {
			return raw
		}
	}
	return rawjson.Quote(n.Value)
}

// loader parses a document's files, each when it is first referred to.
type loader struct {
	maxValues    int
	read         func(name string) ([]byte, error)
	files        map[string]loaded
	anchors      map[*yaml.Node]*node
	size, values int
	warnings     []string
}

type loaded struct {
	root *node
	err  error
}

func (l *loader) errTooManyValues() error {
	return fmt.Errorf("the document must have at most %d lines and values", l.maxValues)
}

func (l *loader) parse(file string, text []byte) (*node, error) {
	if l.size += len(text); l.size > MaxSize {
		return nil, fmt.Errorf("the document must be at most %d MiB", MaxSize>>20)
	}

	decoded := textfile.Convert(text, "")                                                       // Documents reports a wrong encoding
	separators := []string{",", "[", "{", "- ", "? ", "\n", "\r", "\u0085", "\u2028", "\u2029"} // YAML 1.1 has five line breaks
	for _, separator := range separators {                                                      // before the parser allocates the values
		l.values += bytes.Count(decoded, []byte(separator))
	}
	if l.values -= bytes.Count(decoded, []byte("\r\n")); l.values > l.maxValues {
		return nil, l.errTooManyValues()
	}
	documents, err := objectfile.Documents(text)
	if err != nil {
		return nil, err
	} else if len(documents) != 1 {
		return nil, errors.New("the file must contain exactly one document")
	}
	return l.build(file, documents[0].Node(), 1)
}

// build indexes a value. Aliases share their anchor's node, so they cost nothing until they are copied.
func (l *loader) build(file string, y *yaml.Node, depth int) (*node, error) {
	if y.Kind == yaml.AliasNode {
		y = y.Alias
	}
	if n := l.anchors[y]; n != nil {
		return n, nil
	} else if depth > maxDepth {
		return nil, fmt.Errorf("line %d: the document must be nested at most %d levels deep", y.Line, maxDepth)
	}
	n := &node{Node: y, file: file}
	for _, child := range y.Content {
		item, err := l.build(file, child, depth+1)
		if err != nil {
			return nil, err
		}
		n.items = append(n.items, item)
	}
	if y.Anchor != "" {
		l.anchors[y] = n
	}
	if y.Kind != yaml.MappingNode {
		return n, nil
	}
	return n, l.index(n)
}

// index turns the items of a mapping into its members, and applies merge keys.
func (l *loader) index(n *node) error {
	const maxWarnings = 5
	var merged []*node
	n.members = make(map[string]*node, len(n.items)/2)
	for pair := range slices.Chunk(n.items, 2) {
		key, value := pair[0], pair[1]
		if key.ShortTag() == "!!merge" {
			if l.values += len(value.items); l.values > l.maxValues {
				return l.errTooManyValues()
			}
			merged = append(append(merged, value), value.items...)
			continue
		}
		if n.members[key.Value] != nil && len(l.warnings) < maxWarnings {
			l.warnings = append(l.warnings, fmt.Sprintf("line %d of %s repeats the key %.100q; its last value is used",
				key.Line, n.file, key.Value))
		}
		n.set(key.Value, value)
	}
	n.items = nil
	for _, source := range merged {
		if l.values += len(source.names); l.values > l.maxValues {
			return l.errTooManyValues()
		}
		for name, value := range source.all() {
			if n.members[name] == nil {
				n.set(name, value)
			}
		}
	}
	return nil
}

func (l *loader) file(name string) (*node, error) {
	f, known := l.files[name]
	switch {
	case known:
		return f.root, f.err
	case l.read == nil:
		return nil, errors.New("other files are not available")
	case len(l.files) >= maxFiles || l.size > MaxSize:
		return nil, fmt.Errorf("the document must have at most %d files and %d MiB", maxFiles, MaxSize>>20)
	case !slices.Contains([]string{".json", ".yaml", ".yml"}, strings.ToLower(path.Ext(name))):
		return nil, errors.New("the file's name must end in .json, .yaml or .yml")
	}
	var text []byte
	if text, f.err = l.read(name); f.err == nil {
		f.root, f.err = l.parse(name, text)
	}
	l.files[name] = f
	return f.root, f.err
}

// target returns what the value of a $ref refers to, and a name for that.
func (l *loader) target(ref *node) (n *node, name string, err error) {
	u, err := url.Parse(ref.text())
	if err != nil || ref.text() == "" {
		return nil, "", fmt.Errorf("the reference on line %d of %s is not a URI; in YAML, quote it", ref.Line, ref.file)
	}
	file, other := ref.file, strings.ReplaceAll(u.Path, `\`, "/")
	if u.Scheme != "" || u.Host != "" || path.IsAbs(other) {
		return nil, "", fmt.Errorf("it has the remote reference %.200q", ref.Value)
	} else if other != "" {
		file = path.Join(path.Dir(file), other)
	}
	if n, err = l.file(file); err != nil {
		return nil, "", fmt.Errorf("the reference %.200q can't be read: %w", ref.Value, err)
	}
	name = strings.TrimSuffix(path.Base(file), path.Ext(file))
	for token := range strings.FieldsFuncSeq(u.Fragment, func(r rune) bool { return r == '/' }) {
		name = strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~")
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(n.items) {
			n = n.items[i]
		} else if n = n.get(name); n == nil {
			return nil, "", fmt.Errorf("the reference %.200q has no target", ref.Value)
		}
	}
	return n, name, nil
}

// resolve follows n as long as it is a reference.
func (l *loader) resolve(n *node) (_ *node, err error) {
	for range maxChain {
		if n.get("$ref") == nil {
			return n, err
		}
		n, _, err = l.target(n.get("$ref"))
	}
	return nil, errors.New("it has a circular reference")
}

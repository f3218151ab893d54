package objectfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

// YAML returns a JSON value as YAML, which this package reads back unchanged. Characters that a terminal
// would obey are escaped.
func YAML(value []byte) ([]byte, error) {
	roots, err := jsonRoots(value)
	if err != nil {
		return nil, err
	}
	if len(roots) != 1 {
		return nil, errors.New("objectfile: expected exactly one JSON value")
	}
	unquote(roots[0])
	var encoded, safe bytes.Buffer
	e := yaml.NewEncoder(&encoded)
	e.SetIndent(2)
	if err := errors.Join(e.Encode(roots[0]), e.Close()); err != nil {
		return nil, err
	}
	for _, r := range encoded.String() {
		if unicode.Is(unicode.Bidi_Control, r) { // only within double quotes; see unquote
			fmt.Fprintf(&safe, `\u%04x`, r)
		} else {
			safe.WriteRune(r)
		}
	}
	return safe.Bytes(), nil
}

// unquote lets the encoder choose the style of the texts that are safe without double quotes.
func unquote(n *yaml.Node) {
	for _, child := range n.Content {
		unquote(child)
	}
	special := func(r rune) bool { return r != '\n' && r != ' ' && !unicode.IsPrint(r) }
	switch {
	case n.Tag != "!!str", truth(n.Value) != "", n.Value == "<<", strings.ContainsFunc(n.Value, special):
	case strings.Contains(n.Value, "\n") && strings.TrimLeft(n.Value, " \n") != n.Value: // the encoder misindents it
	default:
		n.Style = 0
	}
}

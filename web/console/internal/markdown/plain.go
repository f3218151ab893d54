package markdown

import (
	"encoding/json"
	"strings"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// maxPlain is how many bytes of a text Plain reads: more than a line of a list shows.
const maxPlain = 2 << 10

// Plain returns the beginning of a text without its markup, for a preview in a list. JSON stays as it is.
func Plain(markdown string) string {
	start := strings.ToValidUTF8(markdown[:min(len(markdown), maxPlain)], "")
	if costly(start) || json.Valid([]byte(markdown)) {
		return markdown
	}

	var b strings.Builder
	source := []byte(start)
	_ = ast.Walk(converter().Parser().Parse(text.NewReader(source)), func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if entering {
			b.Write(ownText(n, source))
		}
		return ast.WalkContinue, nil
	})

	if len(markdown) > maxPlain {
		b.WriteString("…")
	}
	return strings.TrimSpace(b.String())
}

// ownText returns the text of a node without that of its children. A block begins with a space.
func ownText(n ast.Node, source []byte) []byte {
	switch n := n.(type) {
	case *ast.Text:
		value := []byte(string(n.Segment.Value(source)))
		if !n.IsRaw() {
			value = util.ResolveEntityNames(util.ResolveNumericReferences(util.UnescapePunctuations(value)))
		}
		if n.SoftLineBreak() || n.HardLineBreak() {
			value = append(value, ' ')
		}
		return value
	case *ast.AutoLink:
		return n.Label(source)
	case *ast.CodeBlock, *ast.FencedCodeBlock:
		return append([]byte(" "), n.Lines().Value(source)...)
	}

	if n.Type() == ast.TypeBlock {
		return []byte(" ")
	}
	return nil
}

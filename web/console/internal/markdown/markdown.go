// Package markdown renders untrusted Markdown, such as a model's answer or a partner's text.
//
// The result loads nothing and runs nothing. Raw HTML is shown as text, an image becomes a link, and only
// http, https and mailto addresses are linked. Text that would be costly to parse isn't rendered.
package markdown

import (
	"bytes"
	"html/template"
	"net/url"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/renderer"
	"github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/util"
)

// The parser's work grows with the square of the markup in a block, and it pads a table's short rows.
const (
	maxBytes  = 64 << 10
	maxMarks  = 1000 // between two empty lines
	maxCells  = 10_000
	maxPrefix = 100 // bytes of indentation, list markers and quotation marks before a line's text
)

// Render returns text as HTML, or "" if it exceeds the limits.
func Render(text string) template.HTML {
	if costly(text) {
		return ""
	}

	var b bytes.Buffer
	if converter().Convert([]byte(text), &b) != nil {
		return ""
	}
	return template.HTML(b.String())
}

func converter() goldmark.Markdown {
	// There are no parsers for HTML, and none for link definitions, which hide text and multiply it.
	p := parser.NewParser(
		parser.WithBlockParsers(inOrder(
			parser.NewSetextHeadingParser(), parser.NewThematicBreakParser(), parser.NewListParser(),
			parser.NewListItemParser(), parser.NewCodeBlockParser(), parser.NewATXHeadingParser(),
			parser.NewFencedCodeBlockParser(), parser.NewBlockquoteParser(), parser.NewParagraphParser(),
		)...),
		parser.WithInlineParsers(inOrder(
			parser.NewCodeSpanParser(), parser.NewLinkParser(), parser.NewAutoLinkParser(), parser.NewEmphasisParser(),
		)...),
	)
	// The content security policy allows no style attributes.
	tables := extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	return goldmark.New(
		goldmark.WithParser(p),
		goldmark.WithExtensions(tables),
		goldmark.WithRendererOptions(html.WithHardWraps(), renderer.WithNodeRenderers(inOrder(safeNodes{})...)),
	)
}

func inOrder(values ...any) (list []util.PrioritizedValue) {
	for i, v := range values {
		list = append(list, util.Prioritized(v, i))
	}
	return list
}

func costly(text string) bool {
	if len(text) > maxBytes {
		return true
	}
	var marks, columns, cells int
	for line := range strings.Lines(text) {
		if strings.Trim(line, " \t\r\n") == "" {
			marks, columns = 0, 0
			continue
		}
		for _, mark := range []string{"*", "_", "[", "]", "<", "`"} {
			marks += strings.Count(line, mark)
		}
		columns = max(columns, strings.Count(line, "|"))
		cells += columns
		prefix := len(line) - len(strings.TrimLeft(line, " \t>-+*.)0123456789"))
		if marks > maxMarks || cells > maxCells || prefix > maxPrefix {
			return true
		}
	}
	return false
}

// safeNodes renders the nodes whose usual HTML could harm the page or its reader.
type safeNodes struct{}

// RegisterFuncs implements renderer.NodeRenderer.
func (safeNodes) RegisterFuncs(r renderer.NodeRendererFuncRegisterer) {
	for _, kind := range []ast.NodeKind{ast.KindLink, ast.KindImage, ast.KindAutoLink, ast.KindHeading} {
		r.Register(kind, func(w util.BufWriter, source []byte, n ast.Node, entering bool) (ast.WalkStatus, error) {
			before, after := tags(n, source)
			if !entering {
				before = after
			}
			_, err := w.WriteString(before)
			return ast.WalkContinue, err
		})
	}
}

// tags returns the HTML around the children of a node.
func tags(n ast.Node, source []byte) (before, after string) {
	switch n := n.(type) {
	case *ast.Link:
		return link(string(util.URLEscape(n.Destination, true)))
	case *ast.Image:
		before, after = link(string(util.URLEscape(n.Destination, true)))
		return before + "Image: ", after
	case *ast.AutoLink:
		address := string(n.URL(source))
		if n.AutoLinkType == ast.AutoLinkEmail {
			address = "mailto:" + address
		}
		before, after = link(address)
		return before + template.HTMLEscapeString(string(n.Label(source))), after
	case *ast.Heading: // below those of the page
		if n.Level <= 2 {
			return "<h3>", "</h3>\n"
		}
	}
	return "<h4>", "</h4>\n"
}

// link returns the tags of a link, or none if the address isn't allowed.
func link(address string) (before, after string) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "mailto" && (u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
		return "", ""
	}
	address = template.HTMLEscapeString(address)
	return `<a href="` + address + `" title="` + address + `" rel="noreferrer nofollow" target="_blank">`, "</a>"
}

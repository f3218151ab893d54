package markdown

import (
	"regexp"
	"strings"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/webpage"
)

var (
	frontMatter  = regexp.MustCompile(`^--- *\n(?:#.*\n)*[\w"'-]+ *:.*\n(?:.*\n)*?--- *\n`)
	frontTitle   = regexp.MustCompile(`(?m)^title: *["']?(.+?)["']? *$`)
	delimiterRow = regexp.MustCompile(`\n[ \t>]*(?:\|[ :]*-|:?-+[ :]*\|)[-|: \t]*\n`)
	titleMarkup  = regexp.MustCompile("!?\\[([^][]*)\\]\\([^()]*\\)|\\B\\*\\*|\\*\\*\\B|`|\\{#[\\w-]+\\}")
	// strikeTag matches a tag on a line of its own, which strikes the paragraphs up to its end tag.
	strikeTag = regexp.MustCompile(`^\s*</?(?:del|s|strike)>\s*$`)
)

// boundedParser opens no blocks beyond a depth, where goldmark's time would be quadratic.
type boundedParser struct {
	parser.BlockParser
	s *passage.Splitter
}

// Open implements parser.BlockParser.
func (p boundedParser) Open(parent ast.Node, r text.Reader, c parser.Context) (ast.Node, parser.State) {
	depth := 0
	for n := parent; n != nil; n = n.Parent() {
		depth++
	}
	if depth > 32 && p.Trigger() != nil && parent.Kind() != ast.KindList || p.s.Stopped() {
		return nil, parser.NoChildren
	}
	node, state := p.BlockParser.Open(parent, r, c)
	if node != nil {
		p.s.Spend(1, 0)
	}
	return node, state
}

// Continue implements parser.BlockParser.
func (p boundedParser) Continue(node ast.Node, r text.Reader, c parser.Context) parser.State {
	if !p.s.Spend(1, 0) {
		return parser.Close
	}
	return p.BlockParser.Continue(node, r, c)
}

// Read copies the source without its invisible parts. It parses only blocks, since goldmark's
// inline parsers take quadratic time for some texts.
func Read(s *passage.Splitter, source string) error {
	s.HasMarks = true
	source = inline.WithoutDataURLs(source) + "\n"
	front := frontMatter.FindString(source)
	if named := frontTitle.FindStringSubmatch(front); named != nil {
		s.Title = named[1]
	}
	s.Write(front)
	source = source[len(front):]
	parsers := parser.DefaultBlockParsers()
	for i, p := range parsers {
		parsers[i].Value = boundedParser{p.Value.(parser.BlockParser), s}
	}
	root := parser.NewParser(parser.WithBlockParsers(parsers...)).Parse(text.NewReader([]byte(source)))
	copied, lastTable := 0, strings.LastIndex(source, "</table>")
	replace := func(start, end int) { s.Write(source[copied:max(copied, start)]); copied = end }
	lineEnd := func(at int) int { return at + strings.IndexByte(source[at:], '\n') + 1 }
	err := ast.Walk(root, func(n ast.Node, entering bool) (_ ast.WalkStatus, err error) {
		if !entering || n.Type() != ast.TypeBlock || n.Lines().Len() == 0 || s.Stopped() {
			return ast.WalkContinue, nil
		}
		start, end := n.Lines().At(0).Start, n.Lines().At(n.Lines().Len()-1).Stop
		if start = max(start, copied); start >= end { // within an HTML table
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Heading:
			if n.Parent() == root {
				from, to := strings.LastIndexByte(source[:start], '\n')+1, lineEnd(end-1)
				if !strings.Contains(source[from:start], "#") {
					to = lineEnd(to) // the underline
				}
				replace(from, len(source)-len(strings.TrimLeft(source[to:], "\n")))
				s.Heading(n.Level, titleMarkup.ReplaceAllString(visible(source[start:end]), "$1"))
			}
		case *ast.HTMLBlock:
			end = max(end, n.ClosureLine.Stop)
			if strikeTag.MatchString(source[start:end]) {
				break
			}
			// A blank line ends the block, but not its table.
			if block := source[start:end]; end <= lastTable && strings.LastIndex(block, "<table") > strings.LastIndex(block, "</table>") {
				end = lineEnd(end + strings.Index(source[end:], "</table>"))
			}
			replace(start, end)
			err = webpage.Read(s, source[start:end])
		case *ast.Paragraph, *ast.TextBlock:
			replace(start, end)
			writeParagraph(s, visible(source[start:end]))
		}
		return ast.WalkContinue, err
	})
	s.Write(source[copied:])
	return err
}

// writeParagraph writes a paragraph of Markdown, which may end with a table.
func writeParagraph(s *passage.Splitter, text string) {
	if row := delimiterRow.FindStringIndex(text); row != nil {
		header := strings.LastIndexByte(text[:row[0]], '\n') + 1
		s.Write(text[:header])
		s.Table(text[header:row[1]], text[row[1]:])
	} else {
		s.Write(text)
	}
}

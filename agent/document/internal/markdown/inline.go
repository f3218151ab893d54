package markdown

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/tree"
	"github.com/nexixai/agentos/agent/document/internal/webpage"
)

// inlineMarkup matches code spans, escapes and HTML. An unclosed comment matches up to the end, so that
// the text is scanned once. Unknown tags are usually placeholders, such as <name>.
var inlineMarkup = regexp.MustCompile("(?s)``.+?``|`[^`]+`|" + `\\.|&#?\w+;|<!--.*?(?:-->|$)|` +
	`<(?:script|style|svg)\b.*?(?:</(?:script|style|svg)>|$)|<input\s[^<>]*(?:checkbox|radio)[^<>]*>|` +
	`</?(?:a|abbr|b|br|code|del|div|em|font|i|img|ins|kbd|mark|p|s|small|span|strike|strong|sub|sup|u)(?:\s[^<>]*)?/?>`)

// inlineElement is an open HTML element in a paragraph of Markdown.
type inlineElement struct {
	tag    string
	marks  inline.Marks
	hidden bool
}

// inlineReader applies the HTML tags in a paragraph of Markdown to its text.
type inlineReader struct {
	source  string
	text    inline.Text
	open    []inlineElement // the paragraph itself comes first
	lastEnd map[string]int  // by tag, the position of the last end tag
}

// visible replaces inline HTML by its marks, and decodes character references.
func visible(source string) string {
	if !strings.ContainsAny(source, "<&") {
		return source
	}

	r := inlineReader{source: source, open: []inlineElement{{}}, lastEnd: make(map[string]int)}
	for at := 0; ; {
		found := inlineMarkup.FindStringIndex(source[at:])
		if found == nil {
			r.add(source[at:])
			return r.text.Take()
		}

		r.add(source[at : at+found[0]])
		match := source[at+found[0] : at+found[1]]
		at += found[1]

		switch {
		case match[0] == '&':
			r.add(html.UnescapeString(match))
		case match[0] != '<' || !strings.HasSuffix(match, ">"):
			r.add(match)
		case !strings.HasPrefix(match, "<!--") && strings.Count(match, "<") == 1:
			r.tag(match, at)
		}
	}
}

func (r *inlineReader) add(text string) {
	if inner := r.open[len(r.open)-1]; !inner.hidden {
		r.text.Add(text, inner.marks)
	}
}

// tag applies the tag that ends at a position.
func (r *inlineReader) tag(markup string, at int) {
	name := strings.Trim(strings.Fields(markup)[0], "</>")
	if slices.Contains([]string{"br", "p", "div", "img"}, name) {
		r.add(" ")
	}

	n := &html.Node{Type: html.ElementNode, Data: name}
	if strings.ContainsAny(markup, " \t\n") {
		z := html.NewTokenizer(strings.NewReader(markup))
		z.Next()
		n.Attr = z.Token().Attr
	}
	if _, known := r.lastEnd[name]; !known {
		r.lastEnd[name] = strings.LastIndex(r.source, "</"+name+">")
	}

	isEnd := markup[1] == '/'
	opened := len(r.open) - 1
	for opened > 0 && r.open[opened].tag != name {
		opened--
	}

	switch {
	case name == "input":
		r.add(webpage.InputText(n))
	case isEnd && opened > 0:
		r.open = r.open[:opened]
	case !isEnd && r.lastEnd[name] >= at && len(r.open) < passage.MaxDepth:
		own, hides := webpage.OwnStyle(n)
		outer := r.open[len(r.open)-1]
		hidden := outer.hidden || hides || tree.IsInvisible(n)
		r.open = append(r.open, inlineElement{name, outer.marks.With(own), hidden})
	case tree.TagMarks(name) != "": // a placeholder, or an element that extends over several paragraphs
		r.add(markup)
	}
}

package tree

import (
	"cmp"
	"strings"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
)

// maxQuotes is the number of nested quotations that a line shows.
const maxQuotes = 16

// TextOf returns the visible text in and below n, whose ancestors have the marks outer.
func TextOf(n *html.Node, outer inline.Marks) string {
	var t inline.Text
	addNode(&t, n, outer)
	return t.Take()
}

func addNode(t *inline.Text, n *html.Node, outer inline.Marks) {
	m := outer.With(MarksOf(n))
	switch {
	case n.Type == html.TextNode:
		t.Add(strings.ReplaceAll(n.Data, "\u00ad", ""), m) // soft hyphens
		return
	case IsInvisible(n):
		return
	case Is(n, "img"):
		t.Add(" "+Attribute(n, "alt")+" ", m)
	case Is(n, "br"):
		t.Add("\n", "")
	case Is(n, "td", "th") && !t.IsEmpty(): // a table within a cell
		t.Add("| ", "")
	case HasAttribute(n, MarkerKey):
		t.Add(Attribute(n, MarkerKey)+" ", "")
	}

	for child := range n.ChildNodes() {
		addEdge(t, child)
		addNode(t, child, m)
		addEdge(t, child)
	}
	if Is(n, "tr") {
		t.Add("|;", "")
	}
}

// addEdge adds what separates a node from its neighbours.
func addEdge(t *inline.Text, n *html.Node) {
	if Is(n, blockTags...) {
		t.Add("\n", "")
	} else if HasAttribute(n, ApartKey) {
		t.Separate()
	}
}

// renderer writes a tree of HTML elements, into which the readers of other formats translate theirs.
type renderer struct {
	s      *passage.Splitter
	line   inline.Text
	marker string // of the list items that the line begins
	quotes int    // the quoted messages that enclose the line
}

// Render writes the tree of a page or an Office file.
func Render(s *passage.Splitter, root *html.Node) {
	s.HasMarks = true

	r := renderer{s: s}
	r.children(root, "")
	r.endLine("\n\n")
}

func (r *renderer) endLine(end string) {
	if text := inline.OneLine(r.line.Take()); text != "" {
		r.s.Write(strings.Repeat("> ", min(r.quotes, maxQuotes)) + r.marker + text + end)
		r.marker = ""
	}
}

func (r *renderer) children(parent *html.Node, outer inline.Marks) {
	for n := range parent.ChildNodes() {
		r.edge(n)
		r.node(n, outer.With(MarksOf(parent)))
		r.edge(n)
	}
}

func (r *renderer) edge(n *html.Node) {
	if Is(n, blockTags...) {
		r.endLine("\n\n")
	} else {
		addEdge(&r.line, n)
	}
}

func (r *renderer) node(n *html.Node, outer inline.Marks) {
	switch s := r.s; {
	case Is(n, "title") && n.FirstChild != nil && s.Title == "":
		s.Title = n.FirstChild.Data
	case IsInvisible(n), s.Stopped():
	case n.Type == html.TextNode, Is(n, "img"):
		addNode(&r.line, n, outer)
	case Is(n, "br"):
		r.endLine("\n")
	case isHeading(n):
		number := strings.ReplaceAll(r.marker, Bullet+" ", "")
		r.marker = ""
		s.Heading(int(n.Data[1]-'0'), number+strings.TrimRight(TextOf(n, outer), "¶ \n"))
	case Is(n, "pre"):
		s.Write("```\n" + strings.Trim(TextOf(n, outer), "\n") + "\n```\n\n")
	case Is(n, "table") && !isLayout(n):
		writeTable(s, n, outer.With(MarksOf(n)))
	case isQuotedMail(n):
		r.quotes++
		r.children(n, outer)
		r.endLine("\n\n")
		r.quotes--
	case Is(n, "li"):
		r.marker = strings.TrimSuffix(r.marker, Bullet+" ") + cmp.Or(Attribute(n, MarkerKey), Bullet) + " "
		r.children(n, outer)
		r.endLine("\n\n")
		r.marker = ""
	default:
		r.children(n, outer)
	}
}

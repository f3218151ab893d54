package document

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// The attributes in which a reader tells the renderer how a node is displayed.
const (
	hiddenKey = "hidden"
	marksKey  = "marks"  // replaces the marks of the node's tag
	markerKey = "marker" // the number of a list item or a heading
	apartKey  = "apart"  // the node's text doesn't continue the words beside it
)

const bullet = "-"

var (
	invisibleTags = strings.Fields("script style template noscript noembed noframes iframe svg nav select datalist rp title " +
		"annotation annotation-xml mphantom")
	blockTags = strings.Fields("address article aside blockquote caption center dd details dialog div dl dt fieldset figcaption " +
		"figure footer form h1 h2 h3 h4 h5 h6 header hgroup hr legend li main menu ol p pre section summary table td th tr ul")
)

func attributeIndex(n *html.Node, key string) int {
	return slices.IndexFunc(n.Attr, func(a html.Attribute) bool { return a.Key == key })
}

func hasAttribute(n *html.Node, key string) bool { return attributeIndex(n, key) >= 0 }

func attribute(n *html.Node, key string) string {
	if i := attributeIndex(n, key); i >= 0 {
		return n.Attr[i].Val
	}
	return ""
}

func setAttribute(n *html.Node, key, value string) {
	if i := attributeIndex(n, key); i >= 0 {
		n.Attr[i].Val = value
	} else {
		n.Attr = append(n.Attr, html.Attribute{Key: key, Val: value})
	}
}

func is(n *html.Node, tags ...string) bool {
	return n.Type == html.ElementNode && slices.Contains(tags, n.Data)
}

func isHeading(n *html.Node) bool { return is(n, "h1", "h2", "h3", "h4", "h5", "h6") }

func isInvisible(n *html.Node) bool { return is(n, invisibleTags...) || hasAttribute(n, hiddenKey) }

// isQuotedMail reports whether a node is an earlier message in a reply. Other block quotes often only indent.
func isQuotedMail(n *html.Node) bool {
	return is(n, "blockquote") && (attribute(n, "type") == "cite" || strings.Contains(attribute(n, "class"), "_quote"))
}

func marksOf(n *html.Node) marks {
	if n.Type != html.ElementNode || hasAttribute(n, marksKey) {
		return marks(attribute(n, marksKey))
	}
	return tagMarks[n.Data]
}

// textOf returns the visible text in and below n, whose ancestors have the marks outer.
func textOf(n *html.Node, outer marks) string {
	var t markedText
	t.addNode(n, outer)
	return t.take()
}

func (t *markedText) addNode(n *html.Node, outer marks) {
	m := outer.with(marksOf(n))
	switch {
	case n.Type == html.TextNode:
		t.add(strings.ReplaceAll(n.Data, "\u00ad", ""), m) // soft hyphens
		return
	case isInvisible(n):
		return
	case is(n, "img"):
		t.add(" "+attribute(n, "alt")+" ", m)
	case is(n, "br"):
		t.add("\n", "")
	case is(n, "td", "th") && len(t.text) > 0: // a table within a cell
		t.add("| ", "")
	case hasAttribute(n, markerKey):
		t.add(attribute(n, markerKey)+" ", "")
	}

	for child := range n.ChildNodes() {
		t.addEdge(child)
		t.addNode(child, m)
		t.addEdge(child)
	}
	if is(n, "tr") {
		t.add("|;", "")
	}
}

// addEdge adds what separates a node from its neighbours.
func (t *markedText) addEdge(n *html.Node) {
	if is(n, blockTags...) {
		t.add("\n", "")
	} else if hasAttribute(n, apartKey) {
		t.separate()
	}
}

// renderer writes a tree of HTML elements, into which the readers of other formats translate theirs.
type renderer struct {
	s      *splitter
	line   markedText
	marker string // of the list items that the line begins
	quotes int    // the quoted messages that enclose the line
}

// render writes the tree of a page or an Office file.
func (s *splitter) render(root *html.Node) {
	s.hasMarks = true

	r := renderer{s: s}
	r.children(root, "")
	r.endLine("\n\n")
}

func (r *renderer) endLine(end string) {
	if text := oneLine(r.line.take()); text != "" {
		r.s.write(strings.Repeat("> ", min(r.quotes, maxMailDepth)) + r.marker + text + end)
		r.marker = ""
	}
}

func (r *renderer) children(parent *html.Node, outer marks) {
	for n := range parent.ChildNodes() {
		r.edge(n)
		r.node(n, outer.with(marksOf(parent)))
		r.edge(n)
	}
}

func (r *renderer) edge(n *html.Node) {
	if is(n, blockTags...) {
		r.endLine("\n\n")
	} else {
		r.line.addEdge(n)
	}
}

func (r *renderer) node(n *html.Node, outer marks) {
	switch s := r.s; {
	case is(n, "title") && n.FirstChild != nil && s.title == "":
		s.title = n.FirstChild.Data
	case isInvisible(n), !s.spend(0, 0):
	case n.Type == html.TextNode, is(n, "img"):
		r.line.addNode(n, outer)
	case is(n, "br"):
		r.endLine("\n")
	case isHeading(n):
		number := strings.ReplaceAll(r.marker, bullet+" ", "")
		r.marker = ""
		s.heading(int(n.Data[1]-'0'), number+strings.TrimRight(textOf(n, outer), "¶ \n"))
	case is(n, "pre"):
		s.write("```\n" + strings.Trim(textOf(n, outer), "\n") + "\n```\n\n")
	case is(n, "table") && !isLayout(n):
		s.htmlTable(n, outer.with(marksOf(n)))
	case isQuotedMail(n):
		r.quotes++
		r.children(n, outer)
		r.endLine("\n\n")
		r.quotes--
	case is(n, "li"):
		r.marker = strings.TrimSuffix(r.marker, bullet+" ") + cmp.Or(attribute(n, markerKey), bullet) + " "
		r.children(n, outer)
		r.endLine("\n\n")
		r.marker = ""
	default:
		r.children(n, outer)
	}
}

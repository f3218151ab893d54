package tree

import (
	"slices"
	"strings"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
)

// In these attributes, a reader tells the renderer how a node is displayed.
const (
	HiddenKey   = "hidden" // the node is left out
	MarksKey    = "marks"  // replaces the marks of the node's tag
	MarkerKey   = "marker" // the number of a list item or a heading
	ApartKey    = "apart"  // the node's text doesn't continue the words beside it
	MergedUpKey = "vMerge" // the cell continues the cell above it
)

// Bullet is the marker of a list item without a number.
const Bullet = "-"

var (
	invisibleTags = strings.Fields("script style template noscript noembed noframes iframe svg nav select datalist rp title " +
		"annotation annotation-xml mphantom")
	blockTags = strings.Fields("address article aside blockquote caption center dd details dialog div dl dt fieldset figcaption " +
		"figure footer form h1 h2 h3 h4 h5 h6 header hgroup hr legend li main menu ol p pre section summary table td th tr ul")
	tagMarks = map[string]inline.Marks{
		"sup": inline.Raised, "sub": inline.Lowered, "del": inline.Struck, "s": inline.Struck, "strike": inline.Struck,
	}
)

func attributeIndex(n *html.Node, key string) int {
	return slices.IndexFunc(n.Attr, func(a html.Attribute) bool { return a.Key == key })
}

// HasAttribute reports whether a node has an attribute, even with an empty value.
func HasAttribute(n *html.Node, key string) bool { return attributeIndex(n, key) >= 0 }

// Attribute returns the value of an attribute, or "" if the node lacks it.
func Attribute(n *html.Node, key string) string {
	if i := attributeIndex(n, key); i >= 0 {
		return n.Attr[i].Val
	}
	return ""
}

// SetAttribute adds an attribute to a node, or replaces its value.
func SetAttribute(n *html.Node, key, value string) {
	if i := attributeIndex(n, key); i >= 0 {
		n.Attr[i].Val = value
	} else {
		n.Attr = append(n.Attr, html.Attribute{Key: key, Val: value})
	}
}

// Is reports whether a node is an element with one of the tags.
func Is(n *html.Node, tags ...string) bool {
	return n.Type == html.ElementNode && slices.Contains(tags, n.Data)
}

func isHeading(n *html.Node) bool { return Is(n, "h1", "h2", "h3", "h4", "h5", "h6") }

// IsInvisible reports whether a node is left out, because of its tag or because it is hidden.
func IsInvisible(n *html.Node) bool { return Is(n, invisibleTags...) || HasAttribute(n, HiddenKey) }

// isQuotedMail reports whether a node is an earlier message in a reply. Other block quotes often only indent.
func isQuotedMail(n *html.Node) bool {
	return Is(n, "blockquote") && (Attribute(n, "type") == "cite" || strings.Contains(Attribute(n, "class"), "_quote"))
}

// IsInvisibleTag reports whether the elements with a tag are always left out.
func IsInvisibleTag(tag string) bool { return slices.Contains(invisibleTags, tag) }

// IsBlockTag reports whether the elements with a tag begin and end a paragraph.
func IsBlockTag(tag string) bool { return slices.Contains(blockTags, tag) }

// TagMarks returns the marks that a tag, such as sup, gives its text.
func TagMarks(tag string) inline.Marks { return tagMarks[tag] }

// MarksOf returns the marks of a node, without the marks of its ancestors.
func MarksOf(n *html.Node) inline.Marks {
	if n.Type != html.ElementNode || HasAttribute(n, MarksKey) {
		return inline.Marks(Attribute(n, MarksKey))
	}
	return tagMarks[n.Data]
}

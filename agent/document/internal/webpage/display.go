package webpage

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/symbol"
	"github.com/nexixai/agentos/agent/document/internal/tree"
)

const listStyleKey = "list-style"

// iconClass matches the classes of common icon fonts.
var iconClass = regexp.MustCompile(`icon|\b(?:fa|bi|mdi)-`)

// listStyles has the number formats of the attribute type and of the property list-style-type.
var listStyles = map[string]string{
	"1": "decimal", "a": "lowerAlpha", "A": "upperAlpha", "i": "lowerRoman", "I": "upperRoman",
	"decimal": "decimal", "decimal-leading-zero": "decimalZero", "lower-roman": "lowerRoman", "upper-roman": "upperRoman",
	"lower-alpha": "lowerAlpha", "lower-latin": "lowerAlpha", "upper-alpha": "upperAlpha", "upper-latin": "upperAlpha",
	"disc": "bullet", "circle": "bullet", "square": "bullet", "none": "none",
}

// inherited is what an element's ancestors decide about its display.
type inherited struct {
	font      string
	inPre     bool
	inCell    bool
	inBoxes   bool // the parent displays each child as a box of its own
	collapsed bool // a style sheet hides an ancestor, perhaps only until the reader opens it
}

// displayChildren records in the nodes below parent how a browser displays them.
func (p *htmlPage) displayChildren(parent *html.Node, from inherited) {
	for n := parent.FirstChild; n != nil && !p.s.Stopped(); {
		next := n.NextSibling
		isBlank := n.Type == html.TextNode && strings.TrimSpace(n.Data) == ""
		isFiller := isBlank || n.Type == html.CommentNode || tree.Is(n, "wbr")

		switch {
		case isFiller && parent.Namespace == "math" && !tree.Is(parent, "mtext"): // not an operand
			parent.RemoveChild(n)
		case n.Type == html.TextNode:
			p.displayText(n, from)
		case n.Type == html.ElementNode && !tree.HasAttribute(n, tree.HiddenKey):
			p.path = append(p.path, p.sheet.namesOf(n))
			p.displayElement(n, from)
			p.path = p.path[:len(p.path)-1]
		}
		n = next
	}
}

func (p *htmlPage) displayText(n *html.Node, from inherited) {
	n.Data = symbol.Decode(p.s, from.font, n.Data)
	if from.inCell && !from.inPre { // a line of the source is no line of the cell
		n.Data = strings.ReplaceAll(n.Data, "\n", " ")
	}
	if from.collapsed && strings.TrimSpace(n.Data) != "" {
		p.s.Warn("text that a style sheet hides is stored, because the page may show it on request")
	}

	continuesNumber := p.lastDigit != nil && p.lastDigit != n.Parent && unicode.IsDigit(inline.FirstRune(n.Data))
	if continuesNumber && p.sheet.isLinked {
		p.s.Warn("digits in adjacent elements are stored as one number; a linked style sheet, which isn't read, may separate them")
	}

	p.lastDigit = nil
	if unicode.IsDigit(inline.LastRune(n.Data)) {
		p.lastDigit = n.Parent
	}
}

func (p *htmlPage) displayElement(n *html.Node, from inherited) {
	own := parseStyle(tree.Attribute(n, "style"))
	style := p.sheet.styleOf(p.path, own)

	staysHidden := style.hides() && !p.sheet.isDynamic
	repeatsFormula := tree.Attribute(n, "class") == "katex-html" && n.PrevSibling != nil // KaTeX draws its MathML again
	if own.hides() || staysHidden || repeatsFormula {
		if style.get("visibility") == "hidden" { // it keeps its place, such as its column
			p.replaceContent(n, "")
			tree.SetAttribute(n, "alt", "")
		} else {
			tree.SetAttribute(n, tree.HiddenKey, "1")
		}
		return
	}

	if from.inCell {
		p.displayIcon(n)
	}
	p.displayControl(n)
	if from.inBoxes || style.separates() || style.hides() || tree.Is(n, "button", "label", "textarea", "q", "svg", "mn") {
		tree.SetAttribute(n, tree.ApartKey, "1")
	}
	if tree.IsInvisible(n) {
		return
	}

	if m := style.marks(n.Data); m != tree.TagMarks(n.Data) {
		tree.SetAttribute(n, tree.MarksKey, string(m))
	}
	for word := range strings.FieldsSeq(style.get("list")) {
		if word != "inside" && word != "outside" && !strings.HasPrefix(word, "url(") {
			tree.SetAttribute(n, listStyleKey, word)
			break
		}
	}

	endsNumber := tree.MarksOf(n) != "" || tree.HasAttribute(n, tree.ApartKey) ||
		tree.IsBlockTag(n.Data) || tree.Is(n, "br", "img")
	if endsNumber {
		p.lastDigit = nil
	}
	p.displayChildren(n, inherited{
		font:      cmp.Or(style.get("font"), tree.Attribute(n, "face"), from.font),
		inBoxes:   strings.HasSuffix(style.get("display"), "flex") || strings.HasSuffix(style.get("display"), "grid"),
		inPre:     from.inPre || tree.Is(n, "pre"),
		inCell:    from.inCell || tree.Is(n, "td", "th"),
		collapsed: from.collapsed || style.hides(),
	})
	if endsNumber {
		p.lastDigit = nil
	}

	tree.Linearize(p.s, n)
	if tree.Is(n, "ol") {
		p.numberItems(n)
	}
}

func (p *htmlPage) replaceContent(n *html.Node, text string) {
	for n.FirstChild != nil {
		n.RemoveChild(n.FirstChild)
	}
	if p.s.Spend(1, 0) {
		n.AppendChild(&html.Node{Type: html.TextNode, Data: " " + text + " "})
	}
}

// displayIcon gives an icon in a table its label, because the icon may be the cell's only value.
func (p *htmlPage) displayIcon(n *html.Node) {
	isEmpty := n.FirstChild == nil && tree.Is(n, "span", "div", inertPrefix+"i")
	if !isEmpty && !tree.Is(n, "svg") {
		return
	}

	if label := tree.Attribute(n, "aria-label"); label != "" {
		n.Data = "span"
		p.replaceContent(n, label)
	} else if tree.Is(n, "svg") || iconClass.MatchString(tree.Attribute(n, "class")) {
		p.s.Warn("icons without a label are left out of tables")
	}
}

// displayControl gives a form's control the text that it shows, and warns of embedded content.
func (p *htmlPage) displayControl(n *html.Node) {
	switch {
	case tree.Is(n, "input"):
		p.replaceContent(n, InputText(n))
	case tree.HasAttribute(n, "aria-checked"):
		box := inline.Checkbox(tree.Attribute(n, "aria-checked") == "true")
		n.InsertBefore(&html.Node{Type: html.TextNode, Data: " " + box + " "}, n.FirstChild)
	case tree.Is(n, "select"):
		n.Data = "span"
		p.replaceContent(n, strings.Join(selectedOptions(n), ", "))
	case tree.Is(n, "iframe", "frame", "object", "embed", "canvas"):
		p.s.Warn("frames and embedded objects are left out")
	case tree.Is(n, "img") && !tree.HasAttribute(n, "alt"):
		p.s.Warn("pictures without an alternative text are left out")
	case tree.Is(n, "svg"):
		for part := range n.Descendants() {
			if tree.Is(part, "text") {
				p.s.Warn("the text in SVG drawings is left out")
			}
		}
	}
}

func selectedOptions(parent *html.Node) (texts []string) {
	for n := range parent.ChildNodes() {
		if tree.HasAttribute(n, "selected") {
			texts = append(texts, tree.TextOf(n, ""))
		} else {
			texts = append(texts, selectedOptions(n)...)
		}
	}
	return texts
}

// InputText returns the text that an input element shows.
func InputText(n *html.Node) string {
	switch strings.ToLower(tree.Attribute(n, "type")) {
	case "checkbox", "radio":
		return inline.Checkbox(tree.HasAttribute(n, "checked"))
	case "", "text", "number", "date", "time", "email", "tel", "url":
		return tree.Attribute(n, "value")
	}
	return ""
}

// listItems appends the visible items of a list, which other elements may wrap.
func listItems(items []*html.Node, parent *html.Node) []*html.Node {
	for n := range parent.ChildNodes() {
		switch {
		case tree.IsInvisible(n), tree.Is(n, "ol", "ul"):
		case tree.Is(n, "li"):
			items = append(items, n)
		default:
			items = listItems(items, n)
		}
	}
	return items
}

func (p *htmlPage) numberItems(list *html.Node) {
	items := listItems(nil, list)
	next, step := 1, 1
	if tree.HasAttribute(list, "reversed") {
		next, step = len(items), -1
	}
	next = inline.IntegerOr(tree.Attribute(list, "start"), next)

	for _, item := range items {
		value := inline.IntegerOr(tree.Attribute(item, "value"), next)
		next = value + step

		name := cmp.Or(tree.Attribute(item, listStyleKey), tree.Attribute(item, "type"),
			tree.Attribute(list, listStyleKey), tree.Attribute(list, "type"), "1")
		format := cmp.Or(listStyles[name], name)
		if format == "none" && p.sheet.hasCounters {
			p.s.Warn("a style sheet computes the numbers of lists, so the stored numbers may differ")
			format = "decimal"
		}
		if !slices.Contains([]string{"none", "bullet"}, format) {
			tree.SetAttribute(item, tree.MarkerKey, tree.Numeral(p.s, format, value)+".")
		}
	}
}

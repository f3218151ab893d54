package document

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/net/html"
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
	for n := parent.FirstChild; n != nil && p.s.spend(0, 0); {
		next := n.NextSibling
		isBlank := n.Type == html.TextNode && strings.TrimSpace(n.Data) == ""
		isFiller := isBlank || n.Type == html.CommentNode || is(n, "wbr")

		switch {
		case isFiller && parent.Namespace == "math" && !is(parent, "mtext"): // not an operand
			parent.RemoveChild(n)
		case n.Type == html.TextNode:
			p.displayText(n, from)
		case n.Type == html.ElementNode && !hasAttribute(n, hiddenKey):
			p.path = append(p.path, p.sheet.namesOf(n))
			p.displayElement(n, from)
			p.path = p.path[:len(p.path)-1]
		}
		n = next
	}
}

func (p *htmlPage) displayText(n *html.Node, from inherited) {
	n.Data = p.s.inFont(from.font, n.Data)
	if from.inCell && !from.inPre { // a line of the source is no line of the cell
		n.Data = strings.ReplaceAll(n.Data, "\n", " ")
	}
	if from.collapsed && strings.TrimSpace(n.Data) != "" {
		p.s.warn("text that a style sheet hides is stored, because the page may show it on request")
	}

	continuesNumber := p.lastDigit != nil && p.lastDigit != n.Parent && unicode.IsDigit(firstRune(n.Data))
	if continuesNumber && p.sheet.isLinked {
		p.s.warn("digits in adjacent elements are stored as one number; a linked style sheet, which isn't read, may separate them")
	}

	p.lastDigit = nil
	if unicode.IsDigit(lastRune(n.Data)) {
		p.lastDigit = n.Parent
	}
}

func (p *htmlPage) displayElement(n *html.Node, from inherited) {
	inline := parseStyle(attribute(n, "style"))
	style := p.sheet.styleOf(p.path, inline)

	staysHidden := style.hides() && !p.sheet.isDynamic
	repeatsFormula := attribute(n, "class") == "katex-html" && n.PrevSibling != nil // KaTeX draws its MathML again
	if inline.hides() || staysHidden || repeatsFormula {
		if style.get("visibility") == "hidden" { // it keeps its place, such as its column
			p.replaceContent(n, "")
			setAttribute(n, "alt", "")
		} else {
			setAttribute(n, hiddenKey, "1")
		}
		return
	}

	if from.inCell {
		p.displayIcon(n)
	}
	p.displayControl(n)
	if from.inBoxes || style.separates() || style.hides() || is(n, "button", "label", "textarea", "q", "svg", "mn") {
		setAttribute(n, apartKey, "1")
	}
	if isInvisible(n) {
		return
	}

	if m := style.marks(n.Data); m != tagMarks[n.Data] {
		setAttribute(n, marksKey, string(m))
	}
	for word := range strings.FieldsSeq(style.get("list")) {
		if word != "inside" && word != "outside" && !strings.HasPrefix(word, "url(") {
			setAttribute(n, listStyleKey, word)
			break
		}
	}

	endsNumber := marksOf(n) != "" || hasAttribute(n, apartKey) || is(n, blockTags...) || is(n, "br", "img")
	if endsNumber {
		p.lastDigit = nil
	}
	p.displayChildren(n, inherited{
		font:      cmp.Or(style.get("font"), attribute(n, "face"), from.font),
		inBoxes:   strings.HasSuffix(style.get("display"), "flex") || strings.HasSuffix(style.get("display"), "grid"),
		inPre:     from.inPre || is(n, "pre"),
		inCell:    from.inCell || is(n, "td", "th"),
		collapsed: from.collapsed || style.hides(),
	})
	if endsNumber {
		p.lastDigit = nil
	}

	p.s.linearize(n)
	if is(n, "ol") {
		p.numberItems(n)
	}
}

func (p *htmlPage) replaceContent(n *html.Node, text string) {
	for n.FirstChild != nil {
		n.RemoveChild(n.FirstChild)
	}
	if p.s.spend(1, 0) {
		n.AppendChild(&html.Node{Type: html.TextNode, Data: " " + text + " "})
	}
}

// displayIcon gives an icon in a table its label, because the icon may be the cell's only value.
func (p *htmlPage) displayIcon(n *html.Node) {
	isEmpty := n.FirstChild == nil && is(n, "span", "div", inertPrefix+"i")
	if !isEmpty && !is(n, "svg") {
		return
	}

	if label := attribute(n, "aria-label"); label != "" {
		n.Data = "span"
		p.replaceContent(n, label)
	} else if is(n, "svg") || iconClass.MatchString(attribute(n, "class")) {
		p.s.warn("icons without a label are left out of tables")
	}
}

// displayControl gives a form's control the text that it shows, and warns of embedded content.
func (p *htmlPage) displayControl(n *html.Node) {
	switch {
	case is(n, "input"):
		p.replaceContent(n, inputText(n))
	case hasAttribute(n, "aria-checked"):
		box := checkbox(attribute(n, "aria-checked") == "true")
		n.InsertBefore(&html.Node{Type: html.TextNode, Data: " " + box + " "}, n.FirstChild)
	case is(n, "select"):
		n.Data = "span"
		p.replaceContent(n, strings.Join(selectedOptions(n), ", "))
	case is(n, "iframe", "frame", "object", "embed", "canvas"):
		p.s.warn("frames and embedded objects are left out")
	case is(n, "img") && !hasAttribute(n, "alt"):
		p.s.warn("pictures without an alternative text are left out")
	case is(n, "svg"):
		for part := range n.Descendants() {
			if is(part, "text") {
				p.s.warn("the text in SVG drawings is left out")
			}
		}
	}
}

func selectedOptions(parent *html.Node) (texts []string) {
	for n := range parent.ChildNodes() {
		if hasAttribute(n, "selected") {
			texts = append(texts, textOf(n, ""))
		} else {
			texts = append(texts, selectedOptions(n)...)
		}
	}
	return texts
}

func inputText(n *html.Node) string {
	switch strings.ToLower(attribute(n, "type")) {
	case "checkbox", "radio":
		return checkbox(hasAttribute(n, "checked"))
	case "", "text", "number", "date", "time", "email", "tel", "url":
		return attribute(n, "value")
	}
	return ""
}

// listItems appends the visible items of a list, which other elements may wrap.
func listItems(items []*html.Node, parent *html.Node) []*html.Node {
	for n := range parent.ChildNodes() {
		switch {
		case isInvisible(n), is(n, "ol", "ul"):
		case is(n, "li"):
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
	if hasAttribute(list, "reversed") {
		next, step = len(items), -1
	}
	next = integerOr(attribute(list, "start"), next)

	for _, item := range items {
		value := integerOr(attribute(item, "value"), next)
		next = value + step

		name := cmp.Or(attribute(item, listStyleKey), attribute(item, "type"),
			attribute(list, listStyleKey), attribute(list, "type"), "1")
		format := cmp.Or(listStyles[name], name)
		if format == "none" && p.sheet.hasCounters {
			p.s.warn("a style sheet computes the numbers of lists, so the stored numbers may differ")
			format = "decimal"
		}
		if !slices.Contains([]string{"none", "bullet"}, format) {
			setAttribute(item, markerKey, p.s.numeral(format, value)+".")
		}
	}
}

func integerOr(text string, fallback int) int {
	if value, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32); err == nil {
		return int(value)
	}
	return fallback
}

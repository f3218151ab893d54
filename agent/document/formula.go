package document

import (
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// notation says how the operands of a formula's element are written on one line.
type notation struct {
	open, between, close string
	grouped              int     // how many leading operands need parentheses if they have several terms
	marks                []marks // by operand
}

// notations has the elements of MathML, into which Office's formulas are translated.
var notations = map[string]notation{
	"math":          {},
	"mfrac":         {between: "/", grouped: 2},
	"msup":          {grouped: 1, marks: []marks{"", raised}},
	"mover":         {grouped: 1, marks: []marks{"", raised}},
	"msub":          {marks: []marks{"", lowered}},
	"munder":        {marks: []marks{"", lowered}},
	"msubsup":       {marks: []marks{"", lowered, raised}},
	"munderover":    {marks: []marks{"", lowered, raised}},
	"mmultiscripts": {open: "scripts(", between: ", ", close: ")"},
	"msqrt":         {open: "√(", close: ")"},
	"mroot":         {open: "root(", between: ", ", close: ")"},
	"mfenced":       {open: "(", between: ", ", close: ")"},
	"mtable":        {open: "[", between: "; ", close: "]"},
	"mtr":           {between: ", "},
	"mlabeledtr":    {between: ", "},
	"mspace":        {open: " "},
	"rt":            {open: "(", close: ")"}, // HTML's annotation above a word
}

// officeMath has the name in MathML of the elements of Office's formulas (ECMA-376, part 1, 22.1).
var officeMath = map[string]string{
	"oMath": "math", "f": "mfrac", "sSup": "msup", "sSub": "msub", "sSubSup": "msubsup", "limLow": "munder",
	"limUpp": "mover", "rad": "mroot", "d": "mfenced", "m": "mtable", "eqArr": "mtable", "mr": "mtr", "fName": "math",
	"e": "mrow", "num": "mrow", "den": "mrow", "deg": "mrow", "lim": "mrow", "sub": "sub", "sup": "sup",
	"nary": "math", "acc": "math", "bar": "math", "sPre": "math",
}

// officeMathDefaults has the signs of the elements that name none.
var officeMathDefaults = map[string]html.Attribute{
	"nary": {Key: "open", Val: "∫"},
	"sPre": {Key: "open", Val: " "},
	"acc":  {Key: "close", Val: "\u0302"},
	"bar":  {Key: "close", Val: "\u0305"},
	"d":    {Key: "separators", Val: "|"},
}

// setMathProperty applies a property of Office's formulas, which is in the element parent, to n.
func setMathProperty(n *html.Node, parent, name, value string) {
	switch parent + "/" + name {
	case "dPr/begChr", "naryPr/chr":
		setAttribute(n, "open", value)
	case "dPr/endChr", "accPr/chr":
		setAttribute(n, "close", value)
	case "dPr/sepChr":
		setAttribute(n, "separators", value)
	case "fPr/type":
		if value == "noBar" {
			setAttribute(n, "linethickness", "0")
		}
	}
}

// moveDegree turns Office's root, whose degree comes first and may be empty, into MathML's.
func moveDegree(root *html.Node) {
	degree := root.FirstChild
	if degree == root.LastChild || degree.FirstChild == nil {
		root.Data = "msqrt"
		return
	}

	root.RemoveChild(degree)
	root.AppendChild(degree)
}

// linearize adds the signs to an element of a formula that its layout stands for. It ignores other elements.
func (s *splitter) linearize(n *html.Node) {
	form, ok := notations[n.Data]
	if !ok {
		return
	}

	for _, a := range n.Attr {
		switch {
		case a.Key == "open":
			form.open = a.Val
		case a.Key == "close":
			form.close = a.Val
		case a.Key == "separators":
			form.between = a.Val + " "
		case a.Key == "linethickness" && strings.Trim(a.Val, "0.pxtem") == "": // such as a binomial coefficient
			form.between = "; "
		}
	}

	insert := func(sign string, before *html.Node) {
		if sign != "" && s.spend(1, len(sign)) {
			n.InsertBefore(&html.Node{Type: html.TextNode, Data: sign}, before)
		}
	}
	for i, operand := range slices.Collect(n.ChildNodes()) {
		if i > 0 {
			insert(form.between, operand)
		}
		if i < form.grouped && !isSingleTerm(operand) {
			insert("(", operand)
			insert(")", operand.NextSibling)
		}
		if i < len(form.marks) {
			setAttribute(operand, marksKey, string(form.marks[i]))
		}
	}

	insert(form.open, n.FirstChild)
	insert(form.close, nil)
	setAttribute(n, apartKey, "1")
}

func isSingleTerm(n *html.Node) bool {
	for n.FirstChild != nil && n.FirstChild == n.LastChild {
		n = n.FirstChild
	}

	if n.Type == html.TextNode {
		return singleTerm.MatchString(strings.TrimSpace(n.Data))
	}
	return n.FirstChild == nil || is(n, "mfenced")
}

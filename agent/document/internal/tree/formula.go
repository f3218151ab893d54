package tree

import (
	"slices"
	"strings"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
)

// notation says how the operands of a formula's element are written on one line.
type notation struct {
	open, between, close string
	grouped              int            // how many leading operands need parentheses if they have several terms
	marks                []inline.Marks // by operand
}

// notations has the elements of MathML, into which Office's formulas are translated.
var notations = map[string]notation{
	"math":          {},
	"mfrac":         {between: "/", grouped: 2},
	"msup":          {grouped: 1, marks: []inline.Marks{"", inline.Raised}},
	"mover":         {grouped: 1, marks: []inline.Marks{"", inline.Raised}},
	"msub":          {marks: []inline.Marks{"", inline.Lowered}},
	"munder":        {marks: []inline.Marks{"", inline.Lowered}},
	"msubsup":       {marks: []inline.Marks{"", inline.Lowered, inline.Raised}},
	"munderover":    {marks: []inline.Marks{"", inline.Lowered, inline.Raised}},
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

// Linearize adds the signs to an element of a formula that its layout stands for. It ignores other elements.
func Linearize(s *passage.Splitter, n *html.Node) {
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
		if sign != "" && s.Spend(1, len(sign)) {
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
			SetAttribute(operand, MarksKey, string(form.marks[i]))
		}
	}

	insert(form.open, n.FirstChild)
	insert(form.close, nil)
	SetAttribute(n, ApartKey, "1")
}

func isSingleTerm(n *html.Node) bool {
	for n.FirstChild != nil && n.FirstChild == n.LastChild {
		n = n.FirstChild
	}

	if n.Type == html.TextNode {
		return inline.IsSingleTerm(strings.TrimSpace(n.Data))
	}
	return n.FirstChild == nil || Is(n, "mfenced")
}

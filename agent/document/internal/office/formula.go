package office

import (
	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/tree"
)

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
		tree.SetAttribute(n, "open", value)
	case "dPr/endChr", "accPr/chr":
		tree.SetAttribute(n, "close", value)
	case "dPr/sepChr":
		tree.SetAttribute(n, "separators", value)
	case "fPr/type":
		if value == "noBar" {
			tree.SetAttribute(n, "linethickness", "0")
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

package office

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/symbol"
	"github.com/nexixai/agentos/agent/document/internal/tree"
)

var (
	// wordParts are the parts of a DOCX, each after those that it refers to. Word for the web calls the
	// main part document2.xml.
	wordParts = strings.Fields("docProps/core word/styles word/numbering word/footnotes word/endnotes word/document word/document2")
	// unreadContent names the elements whose content is in another part or format.
	unreadContent = map[string]string{
		"pic": "pictures", "imagedata": "pictures", "chart": "charts", "relIds": "SmartArt diagrams",
		"OLEObject": "embedded objects", "oleObj": "embedded objects", "control": "ActiveX controls",
		"altChunk": "inserted documents", "subDoc": "inserted documents",
	}
	// drawnField matches the fields that Word displays without storing their result.
	drawnField = regexp.MustCompile(`(?i)^\s*(EQ|SYMBOL|LISTNUM|AUTONUM(?:LGL|OUT)?)\b`)
)

// wordReader translates WordprocessingML and the text of DrawingML (ECMA-376, part 1) into a tree of
// HTML elements.
type wordReader struct {
	s *passage.Splitter
	// extend, if set, sees each element first. It returns the node for the element's content, or nil.
	extend func(e xml.StartElement, n *html.Node) *html.Node

	styles    map[string]*wordFormat // by ID
	notes     map[string]string      // by the name and ID of their reference
	numbering wordNumbering
	field     formField
	dropCap   *html.Node // a paragraph with only an initial, which the next paragraph continues
}

// wordScope is what applies within an open element.
type wordScope struct {
	name, id   string
	node       *html.Node  // gets the content
	row        *html.Node  // the enclosing row
	format     *wordFormat // gets the properties
	paragraph  *wordParagraph
	inFormula  bool
	isExcluded bool
}

type wordParagraph struct {
	format, mark wordFormat // of the paragraph, and of the character that ends it
	textBoxes    []*html.Node
}

// formField is a check box or a drop-down list of Word's legacy forms.
type formField struct {
	ticked  bool
	skipped int // the entries before the selected entry
}

func newWordReader(s *passage.Splitter) *wordReader {
	return &wordReader{
		s:         s,
		styles:    make(map[string]*wordFormat),
		notes:     make(map[string]string),
		numbering: newWordNumbering(s),
	}
}

// ReadDOCX writes the visible text of a Word document.
func ReadDOCX(s *passage.Splitter, content []byte) error {
	if bytes.HasPrefix(content, []byte("\xd0\xcf\x11\xe0")) { // an OLE compound file
		return errors.New("the file is encrypted, or in Word's old format; save it as DOCX without a password")
	}
	zipped, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return fmt.Errorf("the DOCX file is damaged: %w", err)
	}

	w := newWordReader(s)
	root := new(html.Node)
	for _, name := range wordParts {
		i := slices.IndexFunc(zipped.File, func(f *zip.File) bool { return f.Name == name+".xml" })
		if i < 0 {
			continue
		}

		err := w.read(zipped.File[i], root)
		if err != nil && name == "word/numbering" {
			s.Warn("automatic numbers are left out, because their definitions can't be read")
			w.numbering = newWordNumbering(s)
		} else if err != nil {
			return fmt.Errorf("the DOCX file is damaged: %s.xml: %w", name, err)
		}
	}

	tree.Render(s, root)
	return s.RequireText("the DOCX file has no text; scanned pages need OCR first")
}

// read appends the paragraphs and tables of a part to root.
func (w *wordReader) read(part *zip.File, root *html.Node) error {
	if part.UncompressedSize64 > passage.MaxMarkup { // package zip reads no more than is declared
		w.s.Fail(fmt.Errorf("%s must be at most %d MiB when decompressed", part.Name, passage.MaxMarkup>>20))
		return w.s.Err()
	}

	w.numbering.restart()
	open := []wordScope{{node: root, row: new(html.Node), format: new(wordFormat)}}
	return decodeXML(w.s, part, xmlVisitor{
		start: func(_ string, e xml.StartElement) { open = append(open, w.start(e, open[len(open)-1])) },
		text: func(_, _ string, text []byte) {
			switch scope := open[len(open)-1]; scope.name {
			case "t", "title":
				w.addText(scope, string(text))
			case "instrText":
				w.checkField(string(text))
			}
		},
		end: func(string) error {
			w.end(open[len(open)-1])
			open = open[:len(open)-1]
			return nil
		},
	})
}

func (w *wordReader) add(parent *html.Node, kind html.NodeType, data string) *html.Node {
	w.s.Spend(1, len(data))
	parent.AppendChild(&html.Node{Type: kind, Data: data})
	return parent.LastChild
}

// addText adds the text of a run as it is displayed.
func (w *wordReader) addText(scope wordScope, text string) {
	format := w.runFormat(scope)
	if isOn(format.hidden) {
		return
	}

	text = symbol.Decode(w.s, format.fontOf(text), text)
	n := w.add(scope.node, html.TextNode, text)
	if m := format.marks(); m != "" {
		tree.SetAttribute(n, tree.MarksKey, string(m))
	}
}

// start returns the scope of an element within outer. The scope has no name if its end needs no action.
func (w *wordReader) start(e xml.StartElement, outer wordScope) wordScope {
	scope := outer
	scope.name = ""
	if outer.isExcluded || tree.IsInvisible(outer.row) {
		return scope
	}
	if w.extend != nil {
		if n := w.extend(e, outer.node); n != nil {
			scope.node = n
			return scope
		}
	}

	scope.name = e.Name.Local
	scope.inFormula = scope.inFormula || scope.name == "oMath"
	if tag := officeMath[scope.name]; scope.inFormula && tag != "" {
		scope.node = w.add(outer.node, html.ElementNode, tag)
		if sign, ok := officeMathDefaults[scope.name]; ok {
			tree.SetAttribute(scope.node, sign.Key, sign.Val)
		}
		return scope
	}

	switch scope.name {
	case "p":
		scope.node = w.startParagraph(outer.node)
		scope.paragraph = new(wordParagraph)
		scope.format = &scope.paragraph.format
	case "r", "fld", "ctrlPr", "sdtPr", "sdtEndPr":
		scope.format = new(wordFormat)
	case "rPr":
		if outer.name == "pPr" && scope.paragraph != nil {
			scope.format = &scope.paragraph.mark
		}
		scope.format.set(e)
	case "title":
		scope.node = w.add(outer.node, html.ElementNode, "title")
	case "tbl":
		scope.node = w.add(w.add(outer.node, html.ElementNode, "table"), html.ElementNode, "tbody")
	case "tr":
		scope.node = w.add(outer.node, html.ElementNode, "tr")
		scope.row = scope.node
	case "tc":
		scope.node = w.addCell(e, outer.node)
	case "txbxContent":
		scope.isExcluded = isOn(w.runFormat(outer).hidden)
		if scope.paragraph != nil && w.s.Spend(1, 0) { // its anchor can be within a word
			scope.node = &html.Node{Type: html.ElementNode, Data: "div"}
			scope.paragraph.textBoxes = append(scope.paragraph.textBoxes, scope.node)
		}
	case "del", "moveFrom":
		scope.isExcluded = true
		if outer.name == "trPr" {
			tree.SetAttribute(scope.row, tree.HiddenKey, "1")
		} else if outer.name == "rPr" {
			scope.format.hidden = "1"
		}
	case "pPrChange", "rPrChange", "tcPrChange", "trPrChange", "sectPr", "Fallback", "rt", "docDefaults", "lstStyle",
		"endParaRPr", "tabs", "tabLst":
		scope.isExcluded = true
	case "style":
		scope.format = new(wordFormat)
		if id := xmlAttribute(e, "styleId"); id != "" && w.s.Spend(2, len(id)) {
			w.styles[id] = scope.format
		}
	case "footnote", "endnote":
		scope.node = w.add(new(html.Node), html.ElementNode, "div")
		scope.id = scope.name + "Reference" + xmlAttribute(e, "id")
	default:
		if scope.inFormula {
			setMathProperty(scope.node, outer.name, scope.name, xmlAttribute(e, "val"))
		}
		scope.format.set(e)
		w.numbering.define(e, outer.name)
		w.setTableProperty(e, scope.node)
		w.addInline(e, scope)
	}
	return scope
}

func (w *wordReader) end(scope wordScope) {
	switch {
	case scope.name == "p":
		w.endParagraph(scope.paragraph, scope.node)
	case scope.name == "footnote", scope.name == "endnote":
		w.notes[scope.id] = inline.OneLine(tree.TextOf(scope.node, ""))
	case scope.name == "checkBox":
		w.addText(scope, " "+inline.Checkbox(w.field.ticked)+" ")
	case scope.inFormula && officeMath[scope.name] != "":
		if scope.name == "rad" {
			moveDegree(scope.node)
		}
		tree.Linearize(w.s, scope.node)
	}
}

// startParagraph returns the node for a paragraph's content, which its drop cap has begun if it has one.
func (w *wordReader) startParagraph(parent *html.Node) *html.Node {
	dropCap := w.dropCap
	w.dropCap = nil
	if dropCap != nil && dropCap == parent.LastChild {
		return dropCap
	}
	return w.add(parent, html.ElementNode, "p")
}

// endParagraph gives a paragraph its tag and its number, and puts its text boxes after it.
func (w *wordReader) endParagraph(p *wordParagraph, n *html.Node) {
	for _, box := range p.textBoxes {
		n.Parent.AppendChild(box)
	}

	format := w.withStyles(p.format)
	if format.isDropCap() {
		w.dropCap = n
		return
	}

	isEmpty := n.FirstChild == nil
	if isEmpty && isOn(cmp.Or(p.mark.hidden, format.hidden)) { // a deleted or hidden paragraph isn't counted
		return
	}

	marker := w.numbering.marker(format, isEmpty)
	n.Data = cmp.Or(format.tag, "p")
	if marker != "" && n.Data == "p" {
		n.Data = "li"
	}
	if marker != "" && marker != tree.Bullet && w.s.Spend(0, len(marker)) {
		tree.SetAttribute(n, tree.MarkerKey, marker)
	}
}

// addInline adds what an element within a run stands for.
func (w *wordReader) addInline(e xml.StartElement, scope wordScope) {
	value := xmlAttribute(e, "val")
	switch name := scope.name; name {
	case "br", "cr":
		w.add(scope.node, html.ElementNode, "br")
	case "tab", "ptab":
		w.addText(scope, " ")
	case "noBreakHyphen":
		w.addText(scope, "-")
	case "sym":
		w.addSymbol(e, scope)
	case "textpath": // WordArt
		w.addText(scope, " "+xmlAttribute(e, "string")+" ")
	case "footnoteReference", "endnoteReference":
		if note := w.notes[name+xmlAttribute(e, "id")]; note != "" {
			format := *scope.format
			format.script, format.position, format.font = "baseline", "0", "text"
			scope.format = &format
			w.addText(scope, " ["+note+"]")
		}
	case "fldSimple":
		w.checkField(xmlAttribute(e, "instr"))
	case "checkBox", "ddList":
		w.field = formField{}
	case "default", "checked":
		w.field.ticked = isOn(cmp.Or(value, "1"))
	case "result":
		w.field.skipped = inline.IntegerOr(value, 0)
	case "listEntry":
		if w.field.skipped == 0 {
			w.addText(scope, " "+value+" ")
		}
		w.field.skipped--
	default:
		if what := unreadContent[name]; what != "" {
			w.s.Warn("%s are left out", what)
			w.addText(scope, " ")
		}
	}
}

func (w *wordReader) addSymbol(e xml.StartElement, scope wordScope) {
	var code rune
	if _, err := fmt.Sscanf(xmlAttribute(e, "char"), "%x", &code); err != nil || code < ' ' {
		return
	}

	format := *scope.format
	format.font = xmlAttribute(e, "font")
	scope.format = &format
	w.addText(scope, string(code))
}

func (w *wordReader) checkField(instruction string) {
	if field := drawnField.FindStringSubmatch(instruction); field != nil {
		w.s.Warn("%s fields are left out", strings.ToUpper(field[1]))
	}
}

func (w *wordReader) addCell(e xml.StartElement, row *html.Node) *html.Node {
	if isOn(xmlAttribute(e, "hMerge")) || isOn(xmlAttribute(e, "vMerge")) { // DrawingML also has the covered cells
		return new(html.Node)
	}

	tag := "td"
	if row.PrevSibling == nil && row.FirstChild != nil { // several columns: not a frame around text
		tag = "th"
	}

	cell := w.add(row, html.ElementNode, tag)
	if columns := xmlAttribute(e, "gridSpan"); columns != "" {
		tree.SetAttribute(cell, "colspan", columns)
	}
	if rows := xmlAttribute(e, "rowSpan"); rows != "" {
		tree.SetAttribute(cell, "rowspan", rows)
	}
	return cell
}

// setTableProperty applies a property to a row or a cell.
func (w *wordReader) setTableProperty(e xml.StartElement, n *html.Node) {
	switch name, value := e.Name.Local, xmlAttribute(e, "val"); {
	case name == "gridSpan":
		tree.SetAttribute(n, "colspan", value)
	case name == "vMerge" && value != "restart":
		tree.SetAttribute(n, tree.MergedUpKey, "1")
	case name == "gridBefore" && tree.Is(n, "tr") && inline.IntegerOr(value, 0) > 0:
		tree.SetAttribute(w.add(n, html.ElementNode, "td"), "colspan", value)
	}
}

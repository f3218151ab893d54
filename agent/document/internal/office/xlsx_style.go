package office

import (
	"archive/zip"
	"cmp"
	"encoding/xml"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/symbol"
	"github.com/nexixai/agentos/internal/truncate"
)

// cellFont has the properties of a font that change what a text means.
type cellFont struct {
	name                    string
	struck, raised, lowered bool
}

// set applies an element of a font's definition.
func (f *cellFont) set(e xml.StartElement) {
	switch e.Name.Local {
	case "name", "rFont":
		f.name = truncate.Text(xmlAttribute(e, "val"), passage.MaxTitle)
	case "strike":
		f.struck = xmlFlag(e, "val", true)
	case "vertAlign":
		f.raised = xmlAttribute(e, "val") == "superscript"
		f.lowered = xmlAttribute(e, "val") == "subscript"
	}
}

func (f cellFont) marks() (m inline.Marks) {
	if f.struck {
		m = inline.Struck
	}
	if f.raised {
		m += inline.Raised
	}
	if f.lowered {
		m += inline.Lowered
	}
	return m
}

// mark spells out the font of a whole cell.
func (f cellFont) mark(value string) string {
	var text inline.Text
	text.Add(value, f.marks())
	return text.Take()
}

type cellStyle struct {
	code string // of the number format
	font cellFont
}

func (b *workbook) readStyles(name string) error {
	if name == "" {
		return nil
	}

	codes := make(map[int]string)
	var fonts []cellFont
	conditional := -1 // the ID of the current conditional format; these follow all fonts
	return b.visit(name, xmlVisitor{start: func(parent string, e xml.StartElement) {
		switch parent + "/" + e.Name.Local {
		case "numFmts/numFmt":
			codes[xmlIndex(e, "numFmtId")] = xmlAttribute(e, "formatCode")
		case "fonts/font":
			fonts = append(fonts, cellFont{})
		case "cellXfs/xf":
			id := xmlIndex(e, "numFmtId")
			style := cellStyle{code: cmp.Or(codes[id], builtinFormat(id))}
			if font := xmlIndex(e, "fontId"); font < len(fonts) {
				style.font = fonts[font]
			}
			b.styles = append(b.styles, style)
		case "dxfs/dxf":
			conditional++
		case "font/name", "font/strike", "font/vertAlign", "dxf/numFmt":
			if conditional < 0 && len(fonts) > 0 {
				fonts[len(fonts)-1].set(e)
			} else if xmlFlag(e, "val", true) {
				b.changesMeaning[strconv.Itoa(conditional)] = true
			}
		default:
			return
		}
		b.s.Spend(1, len(xmlAttribute(e, "formatCode")))
	}})
}

// xmlIndex returns an attribute that is a natural number, or else 0.
func xmlIndex(e xml.StartElement, name string) int {
	index, _ := strconv.ParseUint(cmp.Or(xmlAttribute(e, name), "0"), 10, 30)
	return int(index)
}

// builtinFormats are the number formats that a file needn't define. The currency of 5 to 8, 42 and 44
// is the viewer's, so it is left out.
var builtinFormats = map[int]string{
	1: "0", 2: "0.00", 3: "#,##0", 4: "#,##0.00",
	5: "#,##0;(#,##0)", 6: "#,##0;(#,##0)", 7: "#,##0.00;(#,##0.00)", 8: "#,##0.00;(#,##0.00)",
	9: "0%", 10: "0.00%", 11: "0.00E+00", 12: "# ?/?", 13: "# ??/??",
	15: "d-mmm-yy", 16: "d-mmm", 17: "mmm-yy",
	18: "h:mm AM/PM", 19: "h:mm:ss AM/PM", 20: "h:mm", 21: "h:mm:ss", 22: "yyyy-mm-dd hh:mm",
	32: "h:mm", 33: "h:mm:ss",
	37: "#,##0;(#,##0)", 38: "#,##0;(#,##0)", 39: "#,##0.00;(#,##0.00)", 40: "#,##0.00;(#,##0.00)",
	41: "#,##0;(#,##0);-", 42: "#,##0;(#,##0);-", 43: "#,##0.00;(#,##0.00);-", 44: "#,##0.00;(#,##0.00);-",
	45: "mm:ss", 46: "[h]:mm:ss", 47: "mm:ss.0", 48: "##0.0E+0", 49: "@",
	67: "0%", 68: "0.00%", 75: "h:mm", 76: "h:mm:ss", 77: "yyyy-mm-dd hh:mm", 78: "mm:ss", 79: "[h]:mm:ss", 80: "mm:ss.0",
}

// builtinFormat returns the code of a built-in format. A date whose form depends on the viewer's
// region gets the form of ISO 8601, which can't be misread.
func builtinFormat(id int) string {
	switch id {
	case 14, 27, 28, 29, 30, 31, 36, 50, 51, 52, 53, 54, 57, 58, 71, 72, 73, 74, 81:
		return "yyyy-mm-dd"
	case 34, 35, 55, 56: // times in China, and dates in Japan and Korea
		return "[<1]h:mm:ss;yyyy-mm-dd"
	}
	return builtinFormats[id]
}

// richText is the text of a cell, in runs of one font.
type richText []cellRun

type cellRun struct {
	text    []byte
	font    cellFont
	hasFont bool // or else the cell's font applies
}

// start applies an element within a shared or inline string.
func (r *richText) start(s *passage.Splitter, parent string, e xml.StartElement) {
	last := len(*r) - 1
	isOutermost := parent == "si" || parent == "is"
	isText := e.Name.Local == "r" || e.Name.Local == "t"
	switch {
	case isOutermost && isText:
		s.Spend(min(len(*r), 1), 0) // the first run counts as its string or its cell
		*r = append(*r, cellRun{})
	case last >= 0 && parent == "rPr":
		(*r)[last].hasFont = true
		(*r)[last].font.set(e)
	}
}

// add appends character data, unless it is a phonetic hint.
func (r *richText) add(s *passage.Splitter, parent, element string, text []byte) {
	if element == "t" && parent != "rPh" && len(*r) > 0 && s.Spend(0, len(text)) {
		run := &(*r)[len(*r)-1]
		run.text = append(run.text, text...)
	}
}

// marked returns the text with its fonts spelled out.
func (r richText) marked(s *passage.Splitter, ofCell cellFont) string {
	var text inline.Text
	for _, run := range r {
		font := ofCell
		if run.hasFont {
			font = run.font
		}
		text.Add(symbol.Decode(s, font.name, unescapeCellText(string(run.text))), font.marks())
	}
	return text.Take()
}

func (b *workbook) readSharedStrings(part *zip.File) error {
	if part == nil {
		return nil
	}

	var current richText
	return b.visitPart(part, xmlVisitor{
		start: func(parent string, e xml.StartElement) { current.start(b.s, parent, e) },
		text:  func(parent, element string, text []byte) { current.add(b.s, parent, element, text) },
		end: func(element string) error {
			if element == "si" && b.s.Spend(1, 0) {
				b.texts = append(b.texts, current)
				current = nil
			}
			return nil
		},
	})
}

var escapedCharacter = regexp.MustCompile(`_x[0-9A-Fa-f]{4}_`)

// unescapeCellText decodes the notation for characters that XML can't hold, such as _x000D_.
func unescapeCellText(text string) string {
	if !strings.Contains(text, "_x") {
		return text
	}

	return escapedCharacter.ReplaceAllStringFunc(text, func(match string) string {
		code, _ := strconv.ParseUint(match[2:6], 16, 16)
		if unicode.IsControl(rune(code)) {
			return " "
		}
		return string(rune(code))
	})
}

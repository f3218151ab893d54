package office

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/symbol"
	"github.com/nexixai/agentos/agent/document/internal/tree"
)

const (
	maxStyleChain = 16 // styles that are based on each other, which may form a loop
	minRise       = 4  // half-points; converters use smaller shifts to align fonts
)

// wordFormat has the properties of a style, a paragraph or a run. An empty property is inherited.
type wordFormat struct {
	style                        string // from which it inherits
	tag                          string // of a paragraph
	list, level                  string
	hidden, strike, doubleStrike string
	script, position             string
	font, symbolFont             string
	dropCap                      string // of a paragraph that holds the initial of the next paragraph

	// A slide's paragraph describes its own marker.
	scheme string // bullet, or a type of automatic numbers
	start  int
}

func isOn(value string) bool {
	return value != "" && value != "0" && value != "false" && value != "off" && value != "noStrike"
}

// set applies an element if it is a property.
func (f *wordFormat) set(e xml.StartElement) {
	value := xmlAttribute(e, "val")
	switch e.Name.Local {
	case "pStyle", "rStyle", "basedOn":
		f.style = value
	case "name":
		f.tag = tagOfStyle(strings.ToLower(value))
	case "outlineLvl":
		f.setOutlineLevel(inline.IntegerOr(value, -1))
	case "numId":
		f.list = value
	case "ilvl":
		f.level = value
	case "vanish":
		f.hidden = cmp.Or(value, "1")
	case "strike":
		f.strike = cmp.Or(value, "1")
	case "dstrike":
		f.doubleStrike = cmp.Or(value, "1")
	case "vertAlign":
		f.script = value
	case "position":
		f.position = value
	case "framePr":
		f.dropCap = xmlAttribute(e, "dropCap")
	case "rFonts":
		f.font = cmp.Or(xmlAttribute(e, "asciiTheme"), xmlAttribute(e, "ascii"))

	// DrawingML
	case "rPr":
		f.strike = cmp.Or(xmlAttribute(e, "strike"), f.strike)
		if percent := strings.Trim(xmlAttribute(e, "baseline"), "0.%"); strings.HasPrefix(percent, "-") {
			f.script = "subscript"
		} else if percent != "" {
			f.script = "superscript"
		}
	case "pPr":
		f.level = cmp.Or(xmlAttribute(e, "lvl"), f.level)
	case "latin":
		f.font = xmlAttribute(e, "typeface")
	case "sym":
		f.symbolFont = xmlAttribute(e, "typeface")
	case "buChar", "buBlip":
		f.scheme = tree.Bullet
	case "buAutoNum":
		f.scheme = xmlAttribute(e, "type")
		f.start = inline.IntegerOr(xmlAttribute(e, "startAt"), 1)
	}
}

// tagOfStyle returns the tag of a built-in style. Its name is English in every language, unlike its ID.
func tagOfStyle(name string) string {
	switch kind, level, _ := strings.Cut(name, " "); {
	case name == "title":
		return "h1"
	case kind == "toc" && level != "":
		return "nav"
	case kind == "heading" && inline.IntegerOr(level, 0) > 0:
		return fmt.Sprint("h", min(inline.IntegerOr(level, 0), 5)+1)
	}
	return ""
}

func (f *wordFormat) setOutlineLevel(level int) {
	switch {
	case f.tag == "h1", f.tag == "nav", level < 0:
	case level >= listLevels: // body text
		f.tag = "p"
	default:
		f.tag = fmt.Sprint("h", min(level+2, 6))
	}
}

func (f *wordFormat) inherit(from *wordFormat) {
	f.list = cmp.Or(f.list, from.list)
	f.level = cmp.Or(f.level, from.level)
	f.hidden = cmp.Or(f.hidden, from.hidden)
	f.strike = cmp.Or(f.strike, from.strike)
	f.doubleStrike = cmp.Or(f.doubleStrike, from.doubleStrike)
	f.script = cmp.Or(f.script, from.script)
	f.position = cmp.Or(f.position, from.position)
	f.font = cmp.Or(f.font, from.font)
	f.dropCap = cmp.Or(f.dropCap, from.dropCap)
}

func (f *wordFormat) isDropCap() bool { return f.dropCap == "drop" || f.dropCap == "margin" }

// withStyles completes a format from its style, and from the styles that the style is based on.
func (w *wordReader) withStyles(f wordFormat) wordFormat {
	style := w.styles[f.style]
	for i := 0; style != nil && i < maxStyleChain; i++ {
		f.inherit(style)
		if style.tag != "h1" {
			f.tag = cmp.Or(f.tag, style.tag)
		} else if i == 0 { // a subtitle is often based on the title
			f.tag = style.tag
		}
		style = w.styles[style.style]
	}
	return f
}

func (w *wordReader) runFormat(scope wordScope) wordFormat {
	format := w.withStyles(*scope.format)
	if scope.paragraph != nil {
		paragraph := w.withStyles(wordFormat{style: scope.paragraph.format.style, dropCap: scope.paragraph.format.dropCap})
		paragraph.position = "" // it shifts the whole line
		format.inherit(&paragraph)
	}
	if format.isDropCap() {
		format.position = "" // it aligns the initial with the lines beside it
	}
	return format
}

func (f *wordFormat) fontOf(text string) string {
	onlySymbols := strings.TrimFunc(strings.TrimSpace(text), symbol.InArea) == ""
	if onlySymbols && f.symbolFont != "" {
		return f.symbolFont
	}
	return f.font
}

func (f *wordFormat) marks() (m inline.Marks) {
	if isOn(f.strike) || isOn(f.doubleStrike) {
		m = inline.Struck
	}

	amount, inPoints := strings.CutSuffix(cmp.Or(f.position, "0"), "pt")
	rise, _ := strconv.ParseFloat(amount, 64)
	if inPoints {
		rise *= 2
	}

	switch {
	case f.script == "superscript", rise >= minRise:
		return m.With(inline.Raised)
	case f.script == "subscript", rise <= -minRise:
		return m.With(inline.Lowered)
	}
	return m
}

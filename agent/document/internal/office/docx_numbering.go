package office

import (
	"cmp"
	"encoding/xml"
	"regexp"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/symbol"
	"github.com/nexixai/agentos/agent/document/internal/tree"
	"github.com/nexixai/agentos/internal/truncate"
)

const listLevels = 9

var (
	levelReference = regexp.MustCompile(`%[1-9]`)

	slideScheme  = regexp.MustCompile(`(?s)^(.*?)(ParenBoth|ParenR|Period|Plain|)$`)
	slideSigns   = map[string][2]string{"ParenBoth": {"(", ")"}, "ParenR": {"", ")"}, "Period": {"", "."}}
	slideFormats = map[string]string{
		"arabic": "decimal", "alphaLc": "lowerLetter", "alphaUc": "upperLetter", "romanLc": "lowerRoman", "romanUc": "upperRoman",
	}
)

// listLevel describes the markers of one level of a list.
type listLevel struct {
	format, pattern string // such as "decimal" and "%1.%2"
	style, font     string
	start           int
	restartsAfter   int  // the deepest level, counted from 1, whose items restart this level
	isLegal         bool // all numbers in the pattern are decimal
}

// wordList is an abstract list, or an instance that overrides parts of an abstract list.
type wordList struct {
	levels   [listLevels]*listLevel
	starts   [listLevels]*int // apply to an instance's first item
	abstract string           // the ID of an instance's abstract list
	style    string           // the list style that has an abstract list's levels
}

type listCounter struct {
	value   int
	started bool
}

// slideCounter counts the adjacent paragraphs of a slide that have the same numbering.
type slideCounter struct {
	scheme       string
	start, count int
}

// wordNumbering computes the automatic numbers of paragraphs, which a file doesn't store (ECMA-376, part 1, 17.9).
type wordNumbering struct {
	s                            *passage.Splitter
	abstracts, instances, styles map[string]*wordList

	// The definition that is being read.
	list  *wordList
	level *listLevel
	depth int

	counters map[*wordList]*[listLevels]listCounter // by abstract list, since its instances continue each other
	slide    [listLevels]slideCounter
}

func newWordNumbering(s *passage.Splitter) wordNumbering {
	return wordNumbering{
		s:         s,
		abstracts: make(map[string]*wordList),
		instances: make(map[string]*wordList),
		styles:    make(map[string]*wordList),
	}
}

// restart begins a part: the notes and the main text are counted separately.
func (n *wordNumbering) restart() {
	n.list = new(wordList)
	n.level = new(listLevel)
	n.counters = make(map[*wordList]*[listLevels]listCounter)
}

func listDepth(level string) int { return min(max(inline.IntegerOr(level, 0), 0), listLevels-1) }

// define applies an element if it belongs to the definition of a list.
func (n *wordNumbering) define(e xml.StartElement, parent string) {
	value := xmlAttribute(e, "val")
	switch e.Name.Local {
	case "abstractNum":
		n.list = new(wordList)
		n.abstracts[xmlAttribute(e, "abstractNumId")] = n.list
		n.s.Spend(2, 0)
	case "num":
		n.list = new(wordList)
		n.instances[xmlAttribute(e, "numId")] = n.list
		n.s.Spend(2, 0)
	case "styleLink":
		n.styles[value] = n.list
		n.s.Spend(1, 0)
	case "numStyleLink":
		n.list.style = value
	case "abstractNumId":
		n.list.abstract = value
	case "lvlOverride":
		n.depth = listDepth(xmlAttribute(e, "ilvl"))
	case "startOverride":
		n.list.starts[n.depth] = new(inline.IntegerOr(value, 0))
	case "lvl":
		n.level = &listLevel{restartsAfter: listLevels}
		n.list.levels[listDepth(xmlAttribute(e, "ilvl"))] = n.level
		n.s.Spend(1, 0)
	case "start":
		n.level.start = inline.IntegerOr(value, 0)
	case "numFmt":
		n.level.format = value
	case "lvlText":
		n.level.pattern = truncate.Text(value, passage.MaxTitle)
	case "lvlRestart":
		n.level.restartsAfter = inline.IntegerOr(value, listLevels)
	case "isLgl":
		n.level.isLegal = isOn(cmp.Or(value, "1"))
	case "pStyle":
		if parent == "lvl" {
			n.level.style = value
		}
	case "rFonts":
		n.level.font = xmlAttribute(e, "ascii")
	case "bodyPr": // begins each text of a slide
		clear(n.slide[:])
	}
}

// marker counts a paragraph, and returns its number, bullet, or "" if it is in no list.
func (n *wordNumbering) marker(f wordFormat, isEmpty bool) string {
	switch {
	case isOn(f.list):
		return n.listMarker(f)
	case isEmpty:
		return ""
	}
	return n.slideMarker(f)
}

func (n *wordNumbering) listMarker(f wordFormat) string {
	instance := n.instances[f.list]
	if instance == nil || n.abstracts[instance.abstract] == nil {
		return tree.Bullet
	}
	abstract := n.abstracts[instance.abstract]
	abstract = cmp.Or(n.styles[abstract.style], abstract)

	var levels [listLevels]listLevel
	depth := listDepth(f.level)
	for i := range levels {
		levels[i] = *cmp.Or(instance.levels[i], abstract.levels[i], &listLevel{format: "bullet"})
		if f.level == "" && f.style != "" && levels[i].style == f.style {
			depth = i
		}
	}

	if n.counters[abstract] == nil {
		n.counters[abstract] = new([listLevels]listCounter)
	}
	counters := n.counters[abstract]
	for i, level := range levels {
		switch {
		case i > depth:
			counters[i].started = counters[i].started && depth >= level.restartsAfter
		case instance.starts[i] != nil:
			counters[i] = listCounter{*instance.starts[i], true}
			instance.starts[i] = nil
		case !counters[i].started:
			counters[i] = listCounter{level.start, true}
		case i == depth:
			counters[i].value++
		}
	}

	level := levels[depth]
	if level.format == "bullet" {
		return bulletMarker(level)
	}
	return inline.OneLine(levelReference.ReplaceAllStringFunc(level.pattern, func(reference string) string {
		i := reference[1] - '1'
		if level.isLegal && levels[i].format != "decimalZero" {
			return tree.Numeral(n.s, "decimal", counters[i].value)
		}
		return tree.Numeral(n.s, levels[i].format, counters[i].value)
	}))
}

// bulletMarker keeps the bullets that say whether an item applies.
func bulletMarker(level listLevel) string {
	switch sign := cmp.Or(symbol.Lookup(level.font, inline.FirstRune(level.pattern)), level.pattern); sign {
	case inline.TickedBox, inline.EmptyBox, "✓", "✔", "✗", "✘", "☐", "☑", "☒":
		return tree.Bullet + " " + sign
	}
	return tree.Bullet
}

func (n *wordNumbering) slideMarker(f wordFormat) string {
	depth := listDepth(f.level)
	clear(n.slide[depth+1:])

	counter := &n.slide[depth]
	if counter.scheme != f.scheme || counter.start != f.start {
		*counter = slideCounter{scheme: f.scheme, start: f.start}
	}
	if f.scheme == "" || f.scheme == tree.Bullet {
		return f.scheme
	}
	counter.count++

	parts := slideScheme.FindStringSubmatch(f.scheme)
	signs := slideSigns[parts[2]]
	return signs[0] + tree.Numeral(n.s, cmp.Or(slideFormats[parts[1]], parts[1]), f.start+counter.count-1) + signs[1]
}

package webpage

import (
	"cmp"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/tree"
)

// maxStyleSteps limits the work of matching a page's selectors, which grows with rules times elements.
const maxStyleSteps = 20_000_000

var (
	cssComment = regexp.MustCompile(`(?s)/\*.*?(?:\*/|$)|<!--|-->`)
	// plainSelector matches selectors of tags, classes and IDs, with descendant and child combinators.
	plainSelector = regexp.MustCompile(`^(?:[.#]?[\pL\d_-]+|[\s>])*[.#]?[\pL\d_-]$`)
	selectorName  = regexp.MustCompile(`[.#]?[^.#]+`)
	// insertedText matches generated content with a word, a number, a currency or a tick.
	insertedText = regexp.MustCompile(`[{;\s]content\s*:\s*(?:attr\(|["'][^"'\\]*(?:[\pL\pN\p{Sc}%✓✔✗✘]|\\0*(?i:20ac|a3|a5|271[3478])))`)
	screenMedia  = regexp.MustCompile(`(?i)^(?:(?:@media\s+)?(?:only\s+)?(?:screen|all)\s*(?:,.*)?|@layer.*|)$`)

	// cssProperties has the properties that can change what a text means, and their keys in a cssStyle.
	cssProperties = map[string]string{
		"display": "display", "visibility": "visibility", "vertical-align": "align", "font-variant-position": "align",
		"text-decoration": "decoration", "text-decoration-line": "decoration", "position": "position", "top": "top",
		"bottom": "bottom", "float": "float", "list-style": "list", "list-style-type": "list", "font-family": "font",
		"margin-left": "gap", "margin-right": "gap", "padding-left": "gap", "padding-right": "gap",
	}
)

// cssStyle has the values of cssProperties. The key of an important value begins with "!".
type cssStyle map[string]string

func parseStyle(declarations string) (style cssStyle) {
	for declaration := range strings.SplitSeq(strings.ToLower(declarations), ";") {
		name, value, _ := strings.Cut(declaration, ":")
		key := cssProperties[strings.TrimSpace(name)]
		if key == "" || len(value) > passage.MaxTitle {
			continue
		}

		value, _, important := strings.Cut(value, "!")
		if important {
			key = "!" + key
		}
		if style == nil {
			style = make(cssStyle)
		}
		style[key] = strings.Trim(value, " \t\n\"'")
	}
	return style
}

func (c cssStyle) get(key string) string { return cmp.Or(c["!"+key], c[key]) }

func (c cssStyle) hides() bool { return c.get("display") == "none" || c.get("visibility") == "hidden" }

// length returns a property's number without its unit, or 0.
func (c cssStyle) length(key string) float64 {
	digits := strings.TrimRight(c.get(key), "abcdefghijklmnopqrstuvwxyz%")
	if digits == "" {
		return 0
	}

	value, _ := strconv.ParseFloat(digits, 64)
	return value
}

// minShifts has, by unit, the smallest shift of raised or lowered text. Pages use smaller shifts to
// align a text with an icon or another font.
var minShifts = map[string]float64{"px": 3, "pt": 2, "em": 0.15, "rem": 0.15, "ex": 0.3, "%": 15}

// shift returns the length of a vertical shift, or 0 if it is too small to mean anything.
func (c cssStyle) shift(key string) float64 {
	unit := strings.TrimLeft(c.get(key), "+-.0123456789")
	if length := c.length(key); math.Abs(length) >= minShifts[unit] {
		return length
	}
	return 0
}

// separates reports whether an inline element is displayed apart from the text beside it.
func (c cssStyle) separates() bool {
	return cmp.Or(c.get("display"), "inline") != "inline" || cmp.Or(c.get("float"), "none") != "none" ||
		c.get("position") == "absolute" || strings.HasSuffix(c.get("align"), "top") || c.length("gap") > 0
}

// marks returns the marks of an element that has this style.
func (c cssStyle) marks(tag string) inline.Marks {
	m := tree.TagMarks(tag)
	if len(c) == 0 {
		return m
	}

	rise := c.shift("align")
	if c.get("position") == "relative" {
		rise += c.shift("bottom") - c.shift("top")
	}
	if c.get("display") != "" { // a box that is nudged into place
		rise = 0
	}

	switch {
	case m != "", tree.IsBlockTag(tag), tag == "img", tag == "input", tag == "label":
	case c.get("align") == "super", rise > 0:
		m = inline.Raised
	case c.get("align") == "sub", rise < 0:
		m = inline.Lowered
	}

	if strings.Contains(c.get("decoration"), "line-through") {
		return inline.Struck.With(m)
	}
	return m
}

// OwnStyle returns the marks that an element has from its tag and its attribute style, and whether
// that attribute hides the element.
func OwnStyle(n *html.Node) (m inline.Marks, hides bool) {
	style := parseStyle(tree.Attribute(n, "style"))
	return style.marks(n.Data), style.hides()
}

// cssStep is a compound selector, such as "p.old".
type cssStep struct {
	names   []string // tags, classes with "." and IDs with "#"
	isChild bool     // of the element that matches the step before
}

type cssRule struct {
	steps              []cssStep
	style              cssStyle
	specificity, order int
}

// styleSheet has the rules in a page's style elements.
type styleSheet struct {
	s     *passage.Splitter
	rules map[string][]*cssRule // by the last name of their selector
	names map[string]bool       // all names in selectors
	count int
	steps int // see maxStyleSteps

	isDynamic   bool // a script, or a rule that isn't evaluated, may show what the rules hide
	isLinked    bool // the page has further rules in other files
	hasCounters bool
}

// parse adds the rules of a style element. Those that depend on the device aren't evaluated.
func (c *styleSheet) parse(source, media string) {
	source = cssComment.ReplaceAllString(source, " ")
	c.hasCounters = c.hasCounters || strings.Contains(source, "counter(") || strings.Contains(source, "counters(")
	c.isDynamic = c.isDynamic || strings.Contains(source, "@import")
	if insertedText.MatchString(source) {
		c.s.Warn("text that a style sheet inserts, such as a currency sign, is left out")
	}

	type block struct {
		prelude string
		applies bool
	}
	open := []block{{media, true}}
	for len(open) < passage.MaxDepth {
		at := strings.IndexAny(source, "{}")
		if at < 0 {
			return
		}

		inner := open[len(open)-1]
		if source[at] == '{' {
			prelude := strings.TrimSpace(source[strings.LastIndexByte(source[:at], ';')+1 : at])
			applies := inner.applies && len(inner.prelude) < passage.MaxTitle && screenMedia.MatchString(inner.prelude)
			open = append(open, block{prelude, applies})
		} else if len(open) > 1 {
			c.addRules(inner.prelude, parseStyle(source[:at]), inner.applies)
			open = open[:len(open)-1]
		}
		source = source[at+1:]
	}
}

func (c *styleSheet) addRules(selectors string, style cssStyle, applies bool) {
	if style == nil {
		return
	}

	shows := style.get("display")+style.get("visibility") != "" && !style.hides()
	isMarked := strings.Contains(style.get("decoration"), "line-through") || style.get("align") == "super"
	depth := 0 // of parentheses, within which a comma doesn't end a selector
	for selector := range strings.SplitSeq(selectors, ",") {
		selector = strings.TrimSpace(selector)
		if applies && depth == 0 && len(selector) < passage.MaxTitle && plainSelector.MatchString(selector) {
			c.addRule(selector, style)
			continue
		}

		depth += strings.Count(selector, "(") - strings.Count(selector, ")")
		c.isDynamic = c.isDynamic || shows
		if isMarked {
			c.s.Warn("text that the style rule %.60q strikes or raises isn't marked", selector)
		}
	}
}

func (c *styleSheet) addRule(selector string, style cssStyle) {
	if !c.s.Spend(1+len(selector)/4, 0) {
		return
	}

	c.count++
	rule := &cssRule{style: style, order: c.count}
	var step cssStep
	var name string
	for _, compound := range strings.Fields(strings.ReplaceAll(selector, ">", " > ")) {
		if compound == ">" {
			step.isChild = true
			continue
		}

		for _, name = range selectorName.FindAllString(compound, -1) {
			switch name[0] {
			case '#':
				rule.specificity += 1 << 16
			case '.':
				rule.specificity += 1 << 8
			default:
				rule.specificity++
				name = strings.ToLower(name)
			}
			step.names = append(step.names, name)
			c.names[name] = true
		}
		rule.steps = append(rule.steps, step)
		step = cssStep{}
	}
	c.rules[name] = append(c.rules[name], rule)
}

// namesOf returns the names of an element that occur in selectors.
func (c *styleSheet) namesOf(n *html.Node) []string {
	if c.count == 0 {
		return nil
	}

	names := []string{strings.TrimPrefix(n.Data, inertPrefix), "#" + tree.Attribute(n, "id")}
	for class := range strings.FieldsSeq(tree.Attribute(n, "class")) {
		names = append(names, "."+class)
	}
	return slices.DeleteFunc(names, func(name string) bool { return !c.names[name] })
}

// styleOf returns the style of an element. path has the names of its ancestors, and then its own.
func (c *styleSheet) styleOf(path [][]string, own cssStyle) cssStyle {
	var matched []*cssRule
	for _, name := range path[len(path)-1] {
		for _, rule := range c.rules[name] {
			if c.steps > maxStyleSteps {
				c.s.Warn("the style sheets are too large to evaluate, so struck or raised text may not be marked")
				return own
			}
			if c.matches(rule.steps, path) {
				matched = append(matched, rule)
				c.steps += 10
			}
		}
	}
	if matched == nil {
		return own
	}

	slices.SortFunc(matched, func(a, b *cssRule) int { return cmp.Or(a.specificity-b.specificity, a.order-b.order) })
	style := make(cssStyle)
	for _, rule := range matched {
		maps.Copy(style, rule.style)
	}
	maps.Copy(style, own)
	return style
}

func (c *styleSheet) matches(steps []cssStep, path [][]string) bool {
	step := steps[len(steps)-1]
	names := path[len(path)-1]
	for _, name := range step.names {
		c.steps += 1 + len(names)
		if !slices.Contains(names, name) {
			return false
		}
	}
	if len(steps) == 1 {
		return true
	}

	for end := len(path) - 1; end > 0 && c.steps <= maxStyleSteps; end-- {
		if found := c.matches(steps[:len(steps)-1], path[:end]); found || step.isChild {
			return found
		}
	}
	return false
}

package cellformat

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// kind is the role of a token in a format code.
type kind int

const (
	literal  kind = iota
	digits        // a run of the placeholders 0, # and ?
	symbol        // one of . , / % outside of quotes
	exponent      // E+ or E-
	datePart      // such as yyyy or AM/PM
	elapsed       // such as [h]
	general       // General
	cellText      // @
)

type token struct {
	kind kind
	text string
}

// section is one of the parts of a format code, which semicolons separate.
type section struct {
	tokens []token

	operator string // of a condition such as [>=1000], or ""
	operand  float64
	locale   string // of a tag such as [$-407], or ""
}

var (
	tokenPattern = regexp.MustCompile(`(?is)"[^"]*"?|[\\_*].|\[[^\]]*\]|general|am/pm|a/p|上午/下午|e[+-]|[0#?]+|[1-9]\d*|` +
		`y+|m+|d+|h+|s+|e+|g+|a{3,}|.`)
	datePattern      = regexp.MustCompile(`(?i)^([ymdhseg]|a.|上午)`)
	elapsedPattern   = regexp.MustCompile(`(?i)^\[(h+|m+|s+)\]$`)
	conditionPattern = regexp.MustCompile(`^\[(<>|[<>]=?|=) *([-+.\dEe]+)\]$`)
)

// parse returns the sections of a format code. There is at least one.
//
// The tokenizer github.com/xuri/nfp (v0.0.2 of 2025-05-30) would change displayed values. Within quotes,
// it takes the zeros of " per 100 g" for placeholders, ";" for the end of a section, and "_" and "*" for
// padding. It also takes the exponent E- for a date, and finds no fraction in # #/#.
func parse(code string) []section {
	sections := make([]section, 1)
	for _, text := range tokenPattern.FindAllString(code, -1) {
		if text == ";" {
			sections = append(sections, section{})
		} else {
			sections[len(sections)-1].add(text)
		}
	}
	return sections
}

func (s *section) add(text string) {
	t := token{literal, text}
	switch first := text[:1]; {
	case first == `"`:
		t.text = strings.Trim(text, `"`)
	case first == `\`:
		t.text = text[1:]
	case first == "_", first == "*": // padding
		t.text = ""
	case elapsedPattern.MatchString(text):
		t.kind = elapsed
	case first == "[":
		t.text = s.addTag(text)
	case first == "@":
		t.kind = cellText
	case strings.Contains("0#?", first):
		t.kind = digits
	case strings.Contains(".,/%", first):
		t.kind = symbol
	case strings.EqualFold(text, "general"):
		t.kind = general
	case strings.EqualFold(text, "e+"), strings.EqualFold(text, "e-"):
		t.kind = exponent
	case datePattern.MatchString(text):
		t.kind = datePart
	}

	if t.text != "" {
		s.tokens = append(s.tokens, t)
	}
}

// addTag records a condition or a locale, and returns the currency that the tag displays, if any.
func (s *section) addTag(tag string) string {
	if condition := conditionPattern.FindStringSubmatch(tag); condition != nil {
		s.operator = condition[1]
		s.operand, _ = strconv.ParseFloat(condition[2], 64)
	}
	if !strings.HasPrefix(tag, "[$") {
		return ""
	}

	currency, locale, _ := strings.Cut(tag[2:len(tag)-1], "-")
	if currency == "" {
		s.locale = strings.ToUpper(locale)
	}
	return currency
}

func (s section) has(k kind) bool {
	return slices.ContainsFunc(s.tokens, func(t token) bool { return t.kind == k })
}

// accepts reports whether a value meets the section's condition.
func (s section) accepts(value float64) bool {
	switch {
	case value < s.operand:
		return strings.Contains(s.operator, "<")
	case value > s.operand:
		return strings.Contains(s.operator, ">")
	}
	return strings.Contains(s.operator, "=")
}

// showsSign reports whether a section for negative numbers has a text, such as a parenthesis, that the
// section for positive numbers lacks. If only its colour differs, a passage would lose the sign.
func (s section) showsSign(sections []section) bool {
	positive := sections[0]
	if strings.HasPrefix(positive.operator, "<") {
		positive = sections[len(sections)-1]
	}

	return slices.ContainsFunc(s.tokens, func(t token) bool {
		isText := t.kind == literal && strings.TrimSpace(t.text) != ""
		return isText && !slices.Contains(positive.tokens, t)
	})
}

// choose returns the section for a number, and whether a minus sign must precede it.
func choose(sections []section, value float64) (chosen section, minus bool) {
	if last := len(sections) - 1; sections[last].has(cellText) {
		sections = sections[:last]
	}

	for i, s := range sections {
		isLast := i == len(sections)-1
		switch {
		case s.operator != "":
		case i == 0 && len(sections) == 2:
			s.operator = ">="
		case i == 0 && !isLast:
			s.operator = ">"
		case i == 1 && !isLast:
			s.operator = "<"
		case i == 1 && sections[0].operand == 0 && sections[0].operator != "=":
			return s, value < 0 && !s.showsSign(sections)
		default:
			return s, value < 0
		}

		if s.accepts(value) {
			onlyNegative := s.operand <= 0 && !strings.Contains(s.operator, ">")
			hasSign := onlyNegative && s.showsSign(sections)
			return s, value < 0 && !hasSign
		}
	}
	return section{tokens: []token{{kind: general}}}, value < 0
}

// join returns the text of tokens, with the cell's value in the place of General and @.
func join(tokens []token, value string) string {
	var text strings.Builder
	for _, t := range tokens {
		if t.kind == general || t.kind == cellText {
			text.WriteString(value)
			value = "" // or a short code could multiply a long text
		} else {
			text.WriteString(t.text)
		}
	}
	return text.String()
}

// escape returns a literal text as a format code. The library takes digits in quotes for placeholders.
func escape(text string) string {
	return `\` + strings.Join(strings.Split(text, ""), `\`)
}

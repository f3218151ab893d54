package policy

import (
	"regexp"
	"slices"
	"strings"
)

// This file tells figures from phone numbers after a word for a telephone.

// minUnannounced is how many digits a phone number has at least, unless its label leaves no doubt.
const minUnannounced = 7

var (
	// ambiguousLabels are the words for a telephone that also precede measurements, versions and code.
	ambiguousLabels = []string{"cel", "cell", "mob", "mobile"}
	// numberWord matches what leaves no doubt after such a word, as in "mobile number".
	numberWord = regexp.MustCompile(`(?i)n(o|r|um)|núm`)
	htmlTag    = regexp.MustCompile(`<[^<>]*>|&nbsp;|\\[nt]`)
	// shortDecimal matches a full stop between two groups of digits, one of which has a single digit.
	shortDecimal = regexp.MustCompile(`(^|\D)\d\.\d|\d\.\d(\D|$)`)
	// brazilianMobile matches a number whose leading nine is set off like that, as in (11) 9.8765-4321.
	brazilianMobile = regexp.MustCompile(`^(\(?0?\d\d\)?[ .-]?)?9\.\d{4}[ .-]?\d{4}$`)
)

// figureAfterLabel reports whether the digits from i to end follow an ambiguous label without a colon,
// and are a decimal number, a version, or too few.
func (w *window) figureAfterLabel(i, end int) bool {
	word, rest := w.labelAt(i)
	if !slices.Contains(ambiguousLabels, word) {
		return false
	}

	// The value of a JSON field has a colon here too.
	between := htmlTag.ReplaceAllString(w.labelText(i)[len(rest)+len(word):], " ")
	if strings.ContainsAny(between, ":：") || numberWord.MatchString(between) {
		return false
	}

	text := w.buf[i:end]
	direct := trimPunctuation(between) == ""
	tooShort := direct && countDigits(text) < minUnannounced
	decimal := shortDecimal.MatchString(text) && !brazilianMobile.MatchString(text)
	return tooShort || decimal
}

func countDigits(text string) (n int) {
	for i := range len(text) {
		if is(text[i], cDigit) {
			n++
		}
	}
	return n
}

var (
	// percentValue matches the number or the range with which a text ends, and its separator.
	percentValue = regexp.MustCompile(`(^|[\pZ(]+)\+?\d{1,4}(\.\d+)?([-–/]\d{1,4}(\.\d+)?)?$`)
	// percentSign matches what makes that a percentage. The sign in %20 doesn't.
	percentSign = regexp.MustCompile(`^(,\d{1,3})?\pZ?[%％]([^[:xdigit:]]|.?$|.[^[:xdigit:]])`)
)

// withoutPercentage returns the match of n bytes at i without a percentage at its end. What precedes a
// percentage must look like a phone number by itself.
func (w *window) withoutPercentage(i, n int) verdict {
	const longestSign = len(",000\u00a0％00") + 1

	end := i + n
	if end < len(w.buf) && w.buf[end] < 0x80 && !strings.ContainsRune(" ,%", rune(w.buf[end])) {
		return verdict{n: n}
	}
	if end+longestSign > len(w.buf) && !w.final {
		return more
	}

	after := w.buf[end:min(end+longestSign, len(w.buf))]
	if !percentSign.MatchString(after) {
		return verdict{n: n}
	}

	value := percentValue.FindString(w.buf[i:end])
	nextCell := after[0] == ',' && !strings.Contains(value, "(") // otherwise it is a decimal comma
	if value == "" || nextCell {
		return verdict{n: n}
	}

	// A whole number may as well be the last group, if it is long or a space precedes the sign.
	bracketed := strings.Contains(value, "(")
	whole := !bracketed && !strings.Contains(value, ".")
	attached := strings.HasPrefix(after, "%") || strings.HasPrefix(after, "％")
	mayBeGroup := whole && (!attached || fourDigits.MatchString(value))
	if mayBeGroup && countDigits(w.buf[i:end]) >= minUnannounced {
		return verdict{n: n}
	}

	number := strings.TrimRight(w.buf[i:end-len(value)], " -./(")
	least := minLabelled
	if bracketed || onlyDigits(number) { // rather a count with its share
		least = minUnannounced
	}
	if countDigits(number) < least || figures.MatchString(number) {
		return none
	}
	return verdict{n: len(number)}
}

var fourDigits = regexp.MustCompile(`\d{4}`)

// figures matches a text that ends with a decimal number, after a space or as a whole.
var figures = regexp.MustCompile(`(^|\pZ)\d+\.\d\d?$`)

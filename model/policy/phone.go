package policy

import (
	"cmp"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/model"
)

// The formats in which phone numbers are recognized. Numbers without any sign of being a phone number (ten bare digits) are
// ignored: they are far more often order numbers or timestamps.
//
//	+49 30 1234567, 0049…    '+' or "00", then 8 to 15 digits (ITU-T E.164), grouped or not
//	(415) 555-0100           North American, with or without a leading 1
//	415-555-0100             the same in three groups
//	030 1234567, 0171/123…   a zero, at least two digits, a separator, 9 to 13 digits in total
//	01 23 45 67 89           five pairs
//	Phone: 612 34 56 78      after a word for a telephone, 5 to 15 digits in any groups
//
// An extension may directly follow an international or a North American number, as in 415-555-0100x123.

const (
	minLabelled = 5
	minTrunk    = 9
	minE164     = 8
	maxE164     = 15
)

// numberKind says what marks groups of digits as a phone number.
type numberKind int

const (
	afterTrunkPrefix numberKind = iota
	afterInternationalPrefix
	afterLabel
)

// phone detects phone numbers.
func (w *window) phone(i int) verdict {
	c := w.buf[i]
	if c != '+' && c != '(' && !is(c, cDigit) || w.after(i, cDigit|cLetter) {
		return none
	}

	// This quickly rules out most numbers: short ones, and dates.
	if is(c, cDigit) && w.digitsAhead(i, minLabelled) == none {
		return none
	}
	if v := w.form(i, "20dd-dd-dd"); v.more {
		return more
	} else if v.n > 0 && w.buf[i+4] == '-' {
		return none
	}

	if v := w.phoneByForm(i); v != none {
		return v
	}
	return w.phoneByLabel(i)
}

// phoneByLabel detects a number of any national format, which only its label tells from other numbers.
func (w *window) phoneByLabel(i int) verdict {
	first := i
	if !is(w.buf[i], cDigit) {
		first++
	}

	// This quickly rules out tables, and the later parts of dates.
	inRow := i >= 2 && is(w.buf[i-2], cDigit) && strings.IndexByte(" -./,", w.buf[i-1]) >= 0
	if inRow || w.digitsAhead(first, 1) == none {
		return none
	}

	v := w.groups(i, first, minLabelled, maxE164, afterLabel)
	ungrouped := v.n > 0 && onlyDigits(w.buf[first:i+v.n])
	if v == none || ungrouped || !w.afterPhoneLabel(i) {
		return none
	}
	if v.more {
		return more
	}
	if w.buf[i] == '(' && !strings.Contains(w.buf[i:i+v.n], ")") {
		return none // the number begins after the bracket
	}

	if v = w.withoutPercentage(i, v.n); v.n == 0 {
		return v
	}
	if w.figureAfterLabel(i, i+v.n) {
		return none
	}

	switch w.dateOrAmount(i, i+v.n) {
	case ordinary:
		return none
	case unsure:
		return more
	}
	return v
}

// phoneByForm detects the formats that need no label.
func (w *window) phoneByForm(i int) verdict {
	if i >= 2 && (w.buf[i-1] == '-' || w.buf[i-1] == '.') && alnum(w.buf[i-2]) {
		return none // inside something longer with separators: a version, a UUID, a date
	}
	if w.buf[i] == '+' {
		return w.international(i, i+1)
	}
	for _, form := range [...]func(*window, int) verdict{(*window).zeroZero, (*window).pairs, (*window).trunk, (*window).northAmerican} {
		if v := form(w, i); v != none {
			return v
		}
	}
	return none
}

// phoneGap is like gap. Phone numbers may also be divided by '/', and brackets may stand next to a separator.
func (w *window) phoneGap(i int) (n int, open bool) {
	if i < len(w.buf) && strings.IndexByte("/()", w.buf[i]) >= 0 {
		return 1, false
	}
	_, n, open = w.gap(i)
	return n, open
}

// nextGroup returns the group of digits at j, after at most three separators. It is empty if there is none,
// and is cut if no phone number is that long. open means that more text is needed.
func (w *window) nextGroup(j int) (from, to int, open bool) {
	for range 3 {
		if j < len(w.buf) && alnum(w.buf[j]) {
			break
		}

		width, open := w.phoneGap(j)
		if open {
			return 0, 0, true
		}
		j += width
	}

	to = j
	for to < len(w.buf) && to-j <= maxE164 && is(w.buf[to], cDigit) {
		to++
	}
	return j, to, to == len(w.buf) && !w.final
}

// digitsAhead matches groups with at least n digits, the first of which is at i.
func (w *window) digitsAhead(i, n int) verdict {
	if i < len(w.buf) && !is(w.buf[i], cDigit) {
		return none
	}

	end := i
	for n > 0 {
		from, to, open := w.nextGroup(end)
		if open {
			return more
		}
		if from == to {
			return none
		}

		n -= to - from
		end = to
	}
	return verdict{n: end - i}
}

// groups matches a number at i that has least to most digits in groups, from j on. In logs and lists,
// other numbers follow after a space, so the match may end at a space. Groups of one size are rather a
// table or a longer number, and are only cut if a plus sign or a label has announced a phone number.
func (w *window) groups(i, j, least, most int, kind numberKind) verdict {
	var whole, beforeSpace verdict
	var size int // of the last group
	labelled := kind == afterLabel
	mayCut := labelled || w.buf[i] == '+'

	for n := 0; n < most; {
		from, to, open := w.nextGroup(j)
		if open {
			return more
		}

		// Three separators, as in "030 - 1234567", only follow the area code of a labelled number.
		wide := utf8.RuneCountInString(w.buf[j:from]) > 2
		afterAreaCode := labelled && n <= minLabelled
		if from == to || (wide && !afterAreaCode) {
			break
		}

		if whole != none && strings.Contains(w.buf[j:from], " ") {
			next := w.nextValue(j+strings.LastIndexByte(w.buf[j:from], ' ')+1, mayCut && w.buf[i] == '0')
			if next.more {
				return more
			}
			if next.n > 0 {
				return whole
			}
			if mayCut {
				beforeSpace = whole
			}
		}

		n += to - from
		beforeExtension := labelled && to < len(w.buf) && w.buf[to] == 'x'
		beforeLetter := to < len(w.buf) && alnum(w.buf[to]) && !beforeExtension
		if beforeLetter && kind == afterInternationalPrefix && w.buf[from:to] != "0" { // as in 0x10
			extension := w.extensionAt(to)
			if extension.more {
				return more
			}
			beforeLetter = extension == none
		}
		if n > most || beforeLetter {
			return beforeSpace
		}
		if n >= least {
			whole = verdict{n: to - i}
		}

		if size == 0 {
			from = i // a leading "00" belongs to the first group
		}
		uneven := size != 0 && size != to-from
		mayCut = mayCut || uneven
		size = to - from
		j = to
	}
	return whole
}

// nextValue matches the beginning of something at j that is no part of the phone number before it.
// After a number with a leading zero, that may be another of its kind.
func (w *window) nextValue(j int, leadingZero bool) verdict {
	v := cmp.Or(w.fixedForm(j), w.card(j), w.form(j, "dd:dd"), w.form(j, "d:dd"))
	if v == none && leadingZero && w.buf[j] == '0' {
		return w.digitsAhead(j, minTrunk)
	}
	return v
}

// fixedForm matches a value at i that can't be the last groups of the number before it: an IPv4 address,
// or a social security or phone number that isn't divided by spaces.
func (w *window) fixedForm(i int) verdict {
	v := cmp.Or(w.ipv4(i), w.form(i, "ddd-dd-dddd"), w.northAmerican(i))
	if v.n > 0 && w.buf[i] != '(' && strings.Contains(w.buf[i:i+v.n], " ") {
		return none
	}
	return v
}

// international detects an international number whose digits, after '+' or "00", begin at j.
func (w *window) international(i, j int) verdict {
	if j == len(w.buf) {
		return w.ended()
	}
	if c := w.buf[j]; c < '1' || c > '9' {
		return none
	}
	// A number written without separators ends with its digits, whatever numbers follow.
	whole := j
	for whole < len(w.buf) && whole-j <= maxE164 && is(w.buf[whole], cDigit) {
		whole++
	}
	if whole == len(w.buf) && !w.final && whole-j <= maxE164 {
		return more
	}
	if size := whole - j; size >= minE164 {
		if size > maxE164 {
			return none
		}
		if whole < len(w.buf) && alnum(w.buf[whole]) {
			return w.beforeExtension(i, whole-i)
		}
		return verdict{n: whole - i}
	}
	return w.groups(i, j, minE164, maxE164, afterInternationalPrefix)
}

func (w *window) zeroZero(i int) verdict {
	for k := range 2 {
		if i+k == len(w.buf) {
			return w.ended()
		}
		if w.buf[i+k] != '0' {
			return none
		}
	}
	return w.international(i, i+2)
}

// form matches text against a pattern of d (a digit), - (a separator, the same each time) and literal bytes. The text after the match must
// not continue the number.
func (w *window) form(i int, pattern string) verdict {
	v := w.prefixForm(i, pattern)
	if v.n == 0 {
		return v
	}
	return w.closed(i, v.n)
}

// prefixForm is form, whatever follows the match.
func (w *window) prefixForm(i int, pattern string) verdict {
	j, sep := i, byte(0)
	for k := range len(pattern) {
		if j == len(w.buf) {
			return w.ended()
		}
		size := 1
		switch pattern[k] {
		case 'd':
			if !is(w.buf[j], cDigit) {
				return none
			}
		case '-':
			c, width, open := w.gap(j)
			if open {
				return more
			}
			if width == 0 || sep != 0 && c != sep {
				return none
			}
			size, sep = width, c
		default:
			if w.buf[j] != pattern[k] {
				return none
			}
		}
		j += size
	}
	return verdict{n: j - i}
}

// extensionAt matches an extension that directly follows a number, such as x12 or ext. 12.
func (w *window) extensionAt(i int) verdict {
	const mostDigits = 6

	rest := w.buf[i:]
	if c := rest[0] | 0x20; c != 'x' && c != 'e' {
		return none
	}

	for _, mark := range [...]string{"x", "ext. ", "ext.", "ext ", "ext"} {
		n := min(len(mark), len(rest))
		if !strings.EqualFold(rest[:n], mark[:n]) {
			continue
		}

		for n < len(rest) && n < len(mark)+mostDigits && is(rest[n], cDigit) {
			n++
		}
		if n == len(rest) && !w.final {
			return more
		}

		endsWord := n == len(rest) || !alnum(rest[n])
		if n > len(mark) && endsWord {
			return verdict{n: n}
		}
	}
	return none
}

// beforeExtension decides a match of n bytes that a letter or a digit follows.
func (w *window) beforeExtension(i, n int) verdict {
	if extension := w.extensionAt(i + n); extension.n == 0 {
		return extension
	}
	return verdict{n: n}
}

// closed decides a match of n bytes by what follows it.
func (w *window) closed(i, n int) verdict {
	rest := w.buf[i+n:]
	if rest == "" {
		if w.final {
			return verdict{n: n}
		}
		return more
	}
	if alnum(rest[0]) {
		return none
	}
	if rest[0] == '-' || rest[0] == '.' {
		if len(rest) == 1 && !w.final {
			return more
		}
		if len(rest) > 1 && is(rest[1], cDigit) {
			return none
		}
	}
	return verdict{n: n}
}

// pairs detects the French format.
func (w *window) pairs(i int) verdict {
	if w.buf[i] != '0' || i+1 < len(w.buf) && w.buf[i+1] == '0' {
		return none
	}
	return w.form(i, "0d-dd-dd-dd-dd")
}

// trunk detects numbers with the national prefix 0.
func (w *window) trunk(i int) verdict {
	const minArea, maxAll = 3, 13
	if w.buf[i] != '0' || i+1 < len(w.buf) && w.buf[i+1] == '0' {
		return none
	}
	area := i
	for area < len(w.buf) && is(w.buf[area], cDigit) {
		if area-i > 5 {
			return none
		}
		area++
	}
	if area == len(w.buf) {
		return w.ended()
	}
	width, open := w.phoneGap(area)
	if open {
		return more
	}
	if area-i < minArea || width == 0 || w.buf[area] == '.' {
		return none
	}
	return w.groups(i, i, minTrunk, maxAll, afterTrunkPrefix)
}

// northAmerican detects ten digits in the usual groups.
func (w *window) northAmerican(i int) verdict {
	for _, pattern := range [...]string{"(ddd) ddd-dddd", "(ddd)ddd-dddd", "ddd-ddd-dddd", "1-ddd-ddd-dddd", "1-(ddd) ddd-dddd", "1 (ddd)ddd-dddd"} {
		v := w.prefixForm(i, pattern)
		switch end := i + v.n; {
		case v.n == 0:
		case end == len(w.buf) || !is(w.buf[end], cLetter):
			v = w.closed(i, v.n)
		case pattern[0] == 'd' && w.buf[i] < '2' && w.buf[i+3] == ' ':
			v = none // no area code, but a size, as in 120 240 1920x1080
		default:
			v = w.beforeExtension(i, v.n)
		}

		if v != none {
			return v
		}
	}
	return none
}

// extension matches the direct-dial digits after a phone number.
var extension = regexp.MustCompile(`^-\d{1,5}\b`)

// widenPhones extends the phone numbers found in s by their opening bracket and their extension, so
// that a placeholder stands for the whole number.
func widenPhones(s string, found []model.Redaction) {
	from := 0
	for i := range found {
		r, to := &found[i], len(s)
		if i+1 < len(found) {
			to = found[i+1].Start
		}
		if r.Type == Phone {
			number := s[r.Start:r.End]
			if strings.HasSuffix(s[from:r.Start], "(") && strings.Count(number, ")") > strings.Count(number, "(") {
				r.Start--
			}
			r.End += len(extension.FindString(s[r.End:to]))
		}
		from = r.End
	}
}

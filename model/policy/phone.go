package policy

import (
	"regexp"
	"strings"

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

const (
	minE164 = 8
	maxE164 = 15
)

// phone detects phone numbers.
func (w *window) phone(i int) verdict {
	c := w.buf[i]
	if c != '+' && c != '(' && !is(c, cDigit) || w.after(i, cDigit|cLetter) {
		return none
	}
	if i >= 2 && (w.buf[i-1] == '-' || w.buf[i-1] == '.') && alnum(w.buf[i-2]) {
		return none // inside something longer with separators: a version, a UUID, a date
	}
	if i >= 2 && w.buf[i-1] == ',' && is(w.buf[i-2], cDigit) && is(c, cDigit) {
		return none // thousands of a longer number
	}
	if c == '+' {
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

// groups scans digits and separators from j, with at most two separators in a row. It returns the number of digits and the end of
// the last one. The scan stops after max digits or at a character that can't belong to a phone number.
func (w *window) groups(j, max int) (n, end int, v verdict) {
	seps := 0
	last := j
	for {
		if j == len(w.buf) {
			if !w.final {
				return 0, 0, more
			}
			return n, last, none
		}
		width, open := w.phoneGap(j)
		if open {
			return 0, 0, more
		}
		switch c := w.buf[j]; {
		case is(c, cDigit):
			if n == max {
				if seps == 0 {
					return max + 1, last, none // one digit too many in the last group
				}
				return n, last, none
			}
			n++
			j++
			last, seps = j, 0
		case width > 0 && seps < 2 && n < max:
			seps++
			j += width
		case alnum(c) && seps == 0:
			return -1, last, none // runs into letters
		default:
			return n, last, none
		}
	}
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
		if size > maxE164 || whole < len(w.buf) && alnum(w.buf[whole]) {
			return none
		}
		return verdict{n: whole - i}
	}
	n, end, v := w.groups(j, maxE164)
	if v == more {
		return more
	}
	if n < minE164 || n > maxE164 {
		return none
	}
	return verdict{n: end - i}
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
	return w.closed(i, j-i)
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
	const minArea, minAll, maxAll = 3, 9, 13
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
	n, end, v := w.groups(i, maxAll)
	if v == more {
		return more
	}
	if n < minAll || n > maxAll || end <= area {
		return none
	}
	return verdict{n: end - i}
}

// northAmerican detects ten digits in the usual groups.
func (w *window) northAmerican(i int) verdict {
	for _, pattern := range [...]string{"(ddd) ddd-dddd", "(ddd)ddd-dddd", "ddd-ddd-dddd", "1-ddd-ddd-dddd", "1-(ddd) ddd-dddd", "1 (ddd)ddd-dddd"} {
		if v := w.form(i, pattern); v != none {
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

package cellformat

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	daysTo1904    = 1462      // between the two epochs
	endOfDates    = 2_958_466 // the year 10000
	secondsPerDay = 24 * 60 * 60
)

// isDate reports whether a section displays a date or a time. Letters beside a number, as in
// 0.0 kg, are a unit that lacks its quotes.
func (s section) isDate() bool {
	if i := slices.IndexFunc(s.tokens, func(t token) bool { return t.kind == digits }); i >= 0 {
		return i >= 2 && s.tokens[i-1].text == "." && strings.ContainsAny(s.tokens[i-2].text, "sS")
	}
	return s.has(datePart) || s.has(elapsed)
}

// date displays a number of days as a date, a time or a duration.
func (f *formatter) date(s section, value float64, minus bool) string {
	hasDay := slices.ContainsFunc(s.tokens, func(t token) bool {
		return t.kind == datePart && strings.ContainsAny(t.text, "yYdD")
	})
	days := math.Abs(value)
	if days >= endOfDates {
		return plain(value)
	}
	if hasDay && value < 0 { // Excel displays no date, and other programs disagree about it
		return "#####"
	}
	if f.date1904 && !s.has(elapsed) {
		days += daysTo1904
	}

	code, seconds := s.dateCode(days * secondsPerDay)
	days = seconds / secondsPerDay
	if s.locale != "" && f.apply(1, "[$-"+s.locale+"]hh") == "00" { // the library knows the locale
		code = "[$-" + s.locale + "]" + code
	}

	text := cmp.Or(f.apply(days, code), plain(days))
	if minus {
		return "-" + text
	}
	return text
}

// dateCode returns the library's code for a time, and its whole seconds. The code has the fraction of
// a second as a literal, because the library drops that fraction from most dates.
func (s section) dateCode(seconds float64) (string, float64) {
	var code strings.Builder
	for _, t := range s.tokens {
		if t == (token{symbol, "/"}) {
			t.text = dateSeparator(s.locale)
		}

		switch t.kind {
		case datePart, elapsed:
			code.WriteString(`""` + strings.ToUpper(t.text)) // the quotes end the previous token
		case digits:
			places := min(len(t.text), 3)
			scale := math.Pow10(places)
			units := math.Round(seconds * scale)
			seconds = math.Floor(units / scale)
			code.WriteString(escape(fmt.Sprintf("%0*.0f", places, math.Mod(units, scale))))
		default:
			code.WriteString(escape(t.text))
		}
	}
	return code.String(), math.Round(seconds)
}

package cellformat

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// number displays a value that isn't negative, in a section that has placeholders for digits.
func (f *formatter) number(s section, value float64) string {
	before, pattern, after := cutPattern(s.tokens)
	for len(after) > 0 && after[0] == (token{symbol, ","}) {
		value /= 1000
		after = after[1:]
	}
	if slices.Contains(s.tokens, token{symbol, "%"}) {
		value *= 100
	}

	var text string
	switch slash := slices.Index(pattern, token{symbol, "/"}); {
	case s.has(exponent):
		text = localize(scientific(pattern, value), s.locale)
	case value >= 1e15:
		text = localize(plain(value), s.locale)
	case slash > 0:
		text = fraction(value, pattern[slash+1], slash > 1)
	default:
		text = f.decimal(pattern, value, s.locale)
	}
	return join(before, "") + text + join(after, "")
}

// cutPattern separates the tokens that display the number from the text around them.
func cutPattern(tokens []token) (before, pattern, after []token) {
	start := slices.IndexFunc(tokens, func(t token) bool { return t.kind == digits })
	end := start + 1
	for i := end; i < len(tokens); i++ {
		isDenominator := tokens[i-1] == token{symbol, "/"} && strings.Trim(tokens[i].text, "0123456789") == ""
		if tokens[i].kind == digits || isDenominator {
			end = i + 1
		}
	}

	if start > 0 && tokens[start-1] == (token{symbol, "."}) {
		start--
	}
	return tokens[:start], tokens[start:end], tokens[end:]
}

// placeholders returns the placeholders before and after the decimal point, up to an exponent.
func placeholders(pattern []token) (whole, decimals string) {
	var all strings.Builder
	for _, t := range pattern {
		if t.kind == exponent {
			break
		}
		if t.kind == digits || t == (token{symbol, "."}) {
			all.WriteString(t.text)
		}
	}

	whole, decimals, _ = strings.Cut(all.String(), ".")
	return whole, decimals
}

// round rounds the decimal form of a value, so that 1.005 becomes 1.01 although its binary form is less.
func round(value float64, places int) float64 {
	scale := math.Pow10(min(places, 30))
	scaled, _ := strconv.ParseFloat(plain(value*scale), 64)
	return math.Round(scaled) / scale
}

func (f *formatter) decimal(pattern []token, value float64, locale string) string {
	whole, decimals := placeholders(pattern)
	if point := slices.Index(pattern, token{symbol, "."}); point > 0 {
		for i := point - 1; pattern[i] == (token{symbol, ","}); i-- { // as in 0,.0
			value /= 1000
		}
	}

	value = round(value, len(decimals))
	if value == 0 && !strings.Contains(whole+decimals, "0") {
		return ""
	}

	code := strings.Repeat("0", max(1, strings.Count(whole, "0")))
	isMask := slices.ContainsFunc(pattern, func(t token) bool { return t.kind == literal })
	if !isMask && slices.Contains(pattern, token{symbol, ","}) {
		code = "#," + code
	}
	if decimals != "" {
		code += "." + strings.ReplaceAll(decimals, "?", "#")
	}

	text := cmp.Or(f.apply(value, code), plain(value))
	if isMask {
		return fillMask(pattern, text, locale)
	}
	return localize(text, locale)
}

// fillMask distributes a number's digits over a pattern with text in it, such as (000) 000-0000.
func fillMask(pattern []token, number, locale string) string {
	whole, _ := placeholders(pattern)
	remaining := len(whole)
	rest, decimals, _ := strings.Cut(number, ".")
	afterPoint := false

	var text strings.Builder
	for _, t := range pattern {
		switch {
		case t == token{symbol, ","}:
		case t == token{symbol, "."} && !afterPoint:
			text.WriteString(rest + localize(".", locale))
			rest = decimals
			afterPoint = true
		case t.kind == digits:
			remaining -= len(t.text)
			count := max(0, len(rest)-remaining)
			if afterPoint {
				count = min(len(rest), len(t.text))
			}
			text.WriteString(rest[:count])
			rest = rest[count:]
		default:
			text.WriteString(t.text)
		}
	}
	return text.String()
}

// scientific displays a power of ten that is a multiple of the number of placeholders before the point.
func scientific(pattern []token, value float64) string {
	whole, decimals := placeholders(pattern)
	step := max(1, len(whole))

	mantissaText, powerText, _ := strings.Cut(strconv.FormatFloat(value, 'E', 14, 64), "E")
	mantissa, _ := strconv.ParseFloat(mantissaText, 64)
	power, _ := strconv.Atoi(powerText)

	shift := (power%step + step) % step
	mantissa = round(mantissa*math.Pow10(shift), len(decimals))
	power -= shift
	if mantissa >= math.Pow10(step) {
		mantissa /= math.Pow10(step)
		power += step
	}
	return fmt.Sprintf("%.*fE%+0*d", min(len(decimals), 14), mantissa, 1+len(pattern[len(pattern)-1].text), power)
}

// fraction displays the nearest fraction with a fixed denominator, or with as many digits as the
// token has. A mixed fraction has its whole part in front.
func fraction(value float64, below token, mixed bool) string {
	denominator, _ := strconv.ParseFloat(below.text, 64)
	if denominator < 1 {
		denominator = 1
		distance := func(d float64) float64 { return math.Abs(math.Round(value*d)/d - value) }
		for d := 2.0; d < math.Pow10(min(len(below.text), 4)); d++ {
			if distance(d) < distance(denominator) {
				denominator = d
			}
		}
	}

	numerator := math.Round(value * denominator)
	whole := math.Floor(numerator / denominator)
	rest := math.Mod(numerator, denominator)
	switch {
	case mixed && rest == 0:
		return plain(whole)
	case mixed && whole > 0:
		return plain(whole) + " " + plain(rest) + "/" + plain(denominator)
	}
	return plain(numerator) + "/" + plain(denominator)
}

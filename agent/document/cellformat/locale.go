package cellformat

import "strings"

// localize gives a number the separators of a locale that writes a decimal comma. The locale is a
// Windows language code in hexadecimal, such as 407 for Germany.
func localize(number, locale string) string {
	var thousands rune
	switch strings.TrimLeft(locale, "0") {
	case "403", "406", "407", "408", "40A", "40F", "410", "413", "416", "418", "41A", "41F", "421", "424", "42A",
		"813", "C07", "C0A", "240A", "2C0A", "340A":
		thousands = '.'
	case "402", "405", "40B", "40C", "40E", "414", "415", "419", "41B", "41D", "422", "425", "426", "427", "816", "C0C":
		thousands = ' '
	default:
		return number
	}

	return strings.Map(func(r rune) rune {
		switch r {
		case '.':
			return ','
		case ',':
			return thousands
		}
		return r
	}, number)
}

// dateSeparator returns what an unquoted slash in a date stands for.
func dateSeparator(locale string) string {
	switch strings.TrimLeft(locale, "0") {
	case "402", "405", "407", "40B", "40F", "414", "415", "418", "419", "41A", "41B", "41F", "422", "424", "425", "426",
		"807", "810", "C07", "100C":
		return "."
	case "406", "413", "41D", "427":
		return "-"
	}
	return "/"
}

package inline

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// OneLine replaces each run of white space by one space, and trims the text.
func OneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// IsAlphanumeric reports whether a character is a letter or a number.
func IsAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }

// FirstRune returns the first character of a text, or utf8.RuneError if the text is empty.
func FirstRune(text string) rune {
	r, _ := utf8.DecodeRuneInString(text)
	return r
}

// LastRune returns the last character of a text, or utf8.RuneError if the text is empty.
func LastRune(text string) rune {
	r, _ := utf8.DecodeLastRuneInString(text)
	return r
}

// IntegerOr parses a decimal integer of 32 bits, or else returns the fallback.
func IntegerOr(text string, fallback int) int {
	if value, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32); err == nil {
		return int(value)
	}
	return fallback
}

var dataURL = regexp.MustCompile(`data:\w+/[\w.+-]+(?:;[\w=-]+)*?(?:;base64,[\w+/=%]*(?:\n[\w+/=]{60,})*|,[^\s)"]{100,})`)

// WithoutDataURLs removes the content of data URLs, such as embedded pictures, from a text.
func WithoutDataURLs(text string) string {
	if !strings.Contains(text, "data:") {
		return text
	}
	return dataURL.ReplaceAllString(text, "data:")
}

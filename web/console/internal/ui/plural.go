package ui

import (
	"fmt"
	"strings"
)

// Count formats an integer with separators: 1,234.
func Count(n any) string {
	text := fmt.Sprint(n)
	digits := strings.TrimPrefix(text, "-")

	var b strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteRune(d)
	}
	return text[:len(text)-len(digits)] + b.String()
}

// Plural formats an integer with its noun: "1 run", "1,234 runs".
func Plural(n any, singular string) string { return Count(n) + " " + Noun(n, singular) }

// Noun returns a regular noun in the form that follows the integer n.
func Noun(n any, singular string) string {
	if fmt.Sprint(n) == "1" {
		return singular
	}

	stem, endsInY := strings.CutSuffix(singular, "y")
	afterConsonant := strings.TrimRight(stem, "aeiou") == stem
	if endsInY && afterConsonant {
		return stem + "ies"
	}
	return singular + "s"
}

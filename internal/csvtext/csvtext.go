// Package csvtext keeps text from users and partners from becoming a formula in a spreadsheet.
package csvtext

import (
	"strings"
	"unicode"
)

// Cell returns a cell that spreadsheets show as text. Where a formula could begin, it inserts an
// apostrophe: at the start, and after a semicolon, which separates cells in many locales. Control
// characters become spaces.
func Cell(text string) string {
	var b strings.Builder
	start := true
	for _, r := range text {
		if unicode.IsControl(r) {
			r = ' '
		}
		if start && strings.ContainsRune("=+-@", r) {
			b.WriteByte('\'')
		}
		start = r == ';' || start && (r == ' ' || r == '"')
		b.WriteRune(r)
	}
	return b.String()
}

package postgres

import (
	"strconv"
	"strings"
	"unicode/utf16"
)

// storable returns a text without what PostgreSQL refuses: NUL and invalid UTF-8.
func storable(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}

// readableJSON replaces the escapes of NUL and of unpaired surrogates by U+FFFD. The type json
// stores them, but then every JSON operator fails for the row, and with it a query over the table.
func readableJSON(s string) string {
	var b strings.Builder
	copied := 0
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' {
			continue
		}
		r := escapedRune(s[i:])
		switch {
		case r != 0 && !utf16.IsSurrogate(r):
			i++ // the escaped character may be a backslash
		case utf16.DecodeRune(r, escapedRune(s[i+escapeLen:])) != '\uFFFD':
			i += 2*escapeLen - 1
		default:
			b.WriteString(s[copied:i] + `\ufffd`)
			copied = i + escapeLen
			i = copied - 1
		}
	}
	if copied == 0 {
		return s
	}
	return b.String() + s[copied:]
}

const escapeLen = len(`\u0000`)

// escapedRune returns the code unit of the \u escape at the start of s, or -1 if there is none.
func escapedRune(s string) rune {
	if len(s) < escapeLen || !strings.HasPrefix(s, `\u`) {
		return -1
	}
	unit, err := strconv.ParseUint(s[2:escapeLen], 16, 16)
	if err != nil {
		return -1
	}
	return rune(unit)
}

package mask

import (
	"bytes"
	"encoding/hex"
	"html"
	"unicode/utf16"
	"unicode/utf8"
)

// maxEntity is the length of the longest HTML entity that is decoded, such as &#x0002F;.
const maxEntity = 10

func beginsEscape(c byte) bool { return c == '\\' || c == '%' || c == '&' }

func isSimpleEscape(c byte) bool { return c == 'n' || c == 't' || c == '"' || c == '/' }

func hasEscapes(text []byte) bool {
	return bytes.IndexByte(text, '\\') >= 0 || bytes.IndexByte(text, '%') >= 0 || bytes.IndexByte(text, '&') >= 0
}

// unescape returns text with its escapes decoded, and without backslashes. Dropping these undoes any
// number of levels of JSON, such as a document in the text of an MCP result.
func unescape(text []byte) []byte {
	plain := make([]byte, 0, len(text))
	for i := 0; i < len(text); {
		c := text[i]
		switch {
		case !beginsEscape(c):
			plain = append(plain, c)
			i++
		case c == '\\' && i+1 < len(text) && isSimpleEscape(text[i+1]): // the common case, without a call
			i++
		default:
			var size int
			plain, size = appendUnit(plain, text[i:])
			i += size
		}
	}
	return plain
}

// escapedSpans returns the parts of text that sorted spans of unescape(text) come from. Each consists
// of whole escapes, so that a JSON string stays valid without it.
func escapedSpans(text []byte, spans []span) []span {
	var buffer [2 * utf8.UTFMax]byte
	at, decoded := 0, 0 // the offsets in text and in its unescaped form

	for i, s := range spans {
		from := at
		for decoded < s.to {
			if decoded <= s.from {
				from = at
			}

			unit, size := appendUnit(buffer[:0], text[at:])
			decoded += len(unit)
			at += size
		}
		spans[i] = span{from, at}
	}
	return spans
}

// appendUnit appends what the first escape or byte of text stands for, and returns its size in text.
func appendUnit(plain, text []byte) (_ []byte, size int) {
	start := len(plain)

	switch text[0] {
	case '\\':
		plain, size = appendBackslashed(plain, text)
	case '%':
		if value, ok := parseHex(text[1:], 2); ok {
			plain, size = append(plain, byte(value)), len("%00")
		}
	case '&':
		plain, size = appendEntity(plain, text)
	}

	if size == 0 {
		return append(plain, text[0]), 1
	}

	// Zeros divide the characters of UTF-16 that was taken for UTF-8.
	if unit := string(plain[start:]); unit == `\` || unit == "\x00" {
		plain = plain[:start]
	}
	return plain, size
}

// appendBackslashed decodes any number of backslashes, and the character that they escape.
func appendBackslashed(plain, text []byte) (_ []byte, size int) {
	rest := bytes.TrimLeft(text, `\`)
	size = len(text) - len(rest)
	if len(rest) == 0 || beginsEscape(rest[0]) {
		return plain, size
	}

	r, ok := parseUnicode(rest)
	if !ok {
		return append(plain, rest[0]), size + 1
	}
	size += len("u0000")

	if utf16.IsSurrogate(r) {
		rest = bytes.TrimLeft(text[size:], `\`)
		if low, ok := parseUnicode(rest); ok && utf16.DecodeRune(r, low) != utf8.RuneError {
			r = utf16.DecodeRune(r, low)
			size = len(text) - len(rest) + len("u0000")
		}
	}
	return utf8.AppendRune(plain, r), size
}

// parseUnicode parses the beginning of text as u and four hexadecimal digits.
func parseUnicode(text []byte) (r rune, ok bool) {
	if len(text) == 0 || text[0] != 'u' {
		return 0, false
	}
	return parseHex(text[1:], 4)
}

// parseHex parses the two or four hexadecimal digits with which text begins.
func parseHex(text []byte, digits int) (value rune, ok bool) {
	var decoded [2]byte
	if len(text) < digits {
		return 0, false
	}

	n, err := hex.Decode(decoded[:], text[:digits])
	for _, b := range decoded[:n] {
		value = value<<8 | rune(b)
	}
	return value, err == nil
}

// appendEntity decodes an HTML entity. The size is 0 if text begins with none.
func appendEntity(plain, text []byte) (_ []byte, size int) {
	size = bytes.IndexByte(text[:min(len(text), maxEntity)], ';') + 1
	if size == 0 {
		return plain, 0
	}

	decoded := html.UnescapeString(string(text[:size]))
	if utf8.RuneCountInString(decoded) != 1 {
		return plain, 0
	}
	return append(plain, decoded...), size
}

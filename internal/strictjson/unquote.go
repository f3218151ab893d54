package strictjson

import (
	"bytes"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Unquote returns the value of a valid JSON string. Half a surrogate pair becomes U+FFFD; invalid
// UTF-8, which only lenient readers let through, is kept.
func Unquote(quoted []byte) string {
	text, _ := unquote(quoted)
	return text
}

// unquote is Unquote, and also reports whether it replaced half a surrogate pair. Unlike
// jsontext.AppendUnquote, it doesn't validate the string a second time and needs no copy of the result.
func unquote(quoted []byte) (text string, replaced bool) {
	rest := quoted[1 : len(quoted)-1]
	at := bytes.IndexByte(rest, '\\')
	if at < 0 {
		return string(rest), false
	}
	var b strings.Builder
	b.Grow(len(rest))
	for at >= 0 {
		b.Write(rest[:at])
		c := rest[at+1]
		rest = rest[at+2:]
		switch c {
		case 'b':
			b.WriteByte('\b')
		case 'f':
			b.WriteByte('\f')
		case 'n':
			b.WriteByte('\n')
		case 'r':
			b.WriteByte('\r')
		case 't':
			b.WriteByte('\t')
		case 'u':
			r, size, whole := escapedRune(rest)
			b.WriteRune(r)
			rest, replaced = rest[size:], replaced || !whole
		default:
			b.WriteByte(c)
		}
		if at = 0; len(rest) == 0 || rest[0] != '\\' { // escapes often follow each other
			at = bytes.IndexByte(rest, '\\')
		}
	}
	b.Write(rest)
	return b.String(), replaced
}

// escapedRune decodes the digits after \u, and a second escape if they form a surrogate pair with it.
func escapedRune(digits []byte) (r rune, size int, whole bool) {
	if r = hex16(digits[:4]); !utf16.IsSurrogate(r) {
		return r, 4, true
	}
	if bytes.HasPrefix(digits[4:], []byte(`\u`)) {
		if r = utf16.DecodeRune(r, hex16(digits[6:10])); r != utf8.RuneError {
			return r, 10, true
		}
	}
	return utf8.RuneError, 4, false
}

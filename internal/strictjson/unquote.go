package strictjson

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode"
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

// Readable replaces the escapes in valid JSON that stand for printable characters, such as \u0026. Those of others stay, and what the JSON means
// stays the same.
func Readable(raw json.RawMessage) json.RawMessage {
	if !bytes.Contains(raw, []byte(`\u`)) {
		return raw
	}
	out := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); {
		if raw[i] != '\\' || i+1 == len(raw) {
			out = append(out, raw[i])
			i++
			continue
		}
		size := 2 // of the escape
		if raw[i+1] == 'u' {
			size = 6
			if i+12 <= len(raw) && raw[i+6] == '\\' && raw[i+7] == 'u' && utf16.IsSurrogate(hex16(raw[i+2:i+6])) {
				size = 12
			}
		}
		escape := raw[i:min(i+size, len(raw))]
		i += len(escape)
		var text string
		if size > 2 && json.Unmarshal([]byte(`"`+string(escape)+`"`), &text) == nil && text != `"` && text != "\\" && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }) {
			out = append(out, text...)
			continue
		}
		out = append(out, escape...)
	}
	return out
}

// hex16 reads four hexadecimal digits, or returns 0.
func hex16(digits []byte) rune {
	n, _ := strconv.ParseUint(string(digits), 16, 16)
	return rune(n)
}

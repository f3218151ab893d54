package policy

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A tool that gets part of an address looks up somebody else, so reversible rulesets find whole
// addresses, also percent-encoded ones. They detect in requests only, so the text is always complete.

// address is the position of an email address: its start, its at sign and its end.
type address struct {
	start, at, end int
	tried          bool // the detectors have been run at its start
}

// apostrophes are the spellings of an apostrophe in text, string literals, HTML and URLs.
var apostrophes = []string{
	"''", "'", "’", "‘", "´", `\'`, `\u0027`, `\u2019`, "&#39;", "&#039;", "&#x27;", "&apos;", "&rsquo;",
}

// stringPrefixes precede the opening quote of a string literal, as in b'ann@example.com'.
var stringPrefixes = []string{"b", "br", "e", "f", "fr", "r", "rb", "rf", "u"}

// beginsAddress reports whether an address, or what an earlier match has left of it, begins at i.
// Successive calls must have ascending positions.
func (w *window) beginsAddress(i int) bool {
	for i >= w.address.at && w.address.at < len(w.buf) {
		from := w.address.end
		if i < from { // it was no address, so its domain may be the local part of one
			from = w.address.at
		}
		w.address = w.nextAddress(from)
	}
	if i < w.address.start || w.address.tried && i != w.edge {
		return false
	}
	w.address.tried = true
	return true
}

// nextAddress returns the first address from i on, or an empty one at the end of the text.
func (w *window) nextAddress(i int) address {
	// An encoded separator, such as %20, ends a word only in an address whose at sign is encoded.
	plain, encoded := i, i
	sign := -1 // the position of the next byte that can begin an at sign
	for letter := false; i < len(w.buf); {
		if sign < i {
			sign = nextSign(w.buf, i)
			if sign == len(w.buf) {
				break
			}
			if space := strings.LastIndexAny(w.buf[i:sign], " \n"); space >= 0 { // no address reaches across it
				i += space
			}
		}

		r, n, escaped := decodeChar(w.buf[i:])
		if r == '@' {
			start := plain
			if escaped {
				start = encoded
			}
			if end := w.domainEnd(i+n, escaped); start < i && end > 0 {
				return address{start: w.skipQuote(start, i, end), at: i, end: end}
			}
		}
		local := (r < utf8.RuneSelf && is(byte(r), cLocal) || wordChar(r)) && !w.escape(i)
		if !local && letter {
			if size := w.joiner(encoded, i); size > 0 {
				local, n = true, size
			}
		}
		i, letter = i+n, local && unicode.IsLetter(r)
		if !local {
			if encoded = i; !escaped {
				plain = i
			}
		}
	}
	return address{start: len(w.buf), at: len(w.buf), end: len(w.buf)}
}

// hasAtSign reports whether text has an at sign, plain or percent-encoded. Source code has so many
// percent signs that a search for the whole encodings would fall back to a slow one.
func hasAtSign(text string) bool {
	if strings.IndexByte(text, '@') >= 0 {
		return true
	}

	for {
		i := strings.IndexByte(text, '%')
		if i < 0 {
			return false
		}

		text = text[i+1:]
		if strings.HasPrefix(text, "40") || strings.HasPrefix(text, "2540") {
			return true
		}
	}
}

// nextSign returns the position of the first "@" or "%" in s from i on, or len(s). It searches in
// blocks, so that a text with only one of the two isn't read to its end for each address.
func nextSign(s string, i int) int {
	const blockSize = 512
	for ; i < len(s); i += blockSize {
		block := s[i:min(i+blockSize, len(s))]
		end := strings.IndexByte(block, '@')
		if end >= 0 {
			block = block[:end]
		}

		if percent := strings.IndexByte(block, '%'); percent >= 0 {
			return i + percent
		}
		if end >= 0 {
			return i + end
		}
	}
	return len(s)
}

// joiner returns the length of the apostrophe or ampersand at i if it continues the word that begins
// at start, and otherwise 0. After the value of a query parameter, an ampersand is a separator.
func (w *window) joiner(start, i int) int {
	rest := w.buf[i:]
	r, n, _ := decodeChar(rest)
	if !strings.ContainsRune(`'’‘´\&`, r) {
		return 0
	}
	k := slices.IndexFunc(apostrophes, func(a string) bool { return strings.HasPrefix(rest, a) })
	switch {
	case k >= 0:
		n = len(apostrophes[k])
	case r == '\\', r == '&' && strings.HasSuffix(w.buf[:start], "="):
		return 0
	case strings.HasPrefix(rest, "&amp;"):
		n = len("&amp;")
	}
	if next, _, _ := decodeChar(rest[n:]); !unicode.IsLetter(next) || next >= utf8.RuneSelf && !wordChar(next) {
		return 0
	}
	return n
}

// skipQuote returns the start of an address, which is after its first apostrophe if that is an
// opening quote, as in N'ann@example.com'.
func (w *window) skipQuote(start, at, end int) int {
	prefix, _, found := strings.Cut(w.buf[start:at], "'")
	if !found {
		return start
	}
	before := w.buf[max(0, start-lookBehind):start]
	last := strings.LastIndexByte(before, '\'')
	opened := last == 0 || last > 0 && !alnum(before[last-1])
	closed := strings.HasPrefix(w.buf[end:], "'") && (end+1 == len(w.buf) || !alnum(w.buf[end+1]))
	if !opened && closed || slices.Contains(stringPrefixes, strings.ToLower(prefix)) {
		return start + len(prefix) + 1
	}
	return start
}

// domainEnd returns the end of the domain that begins at i, or 0 if there is none.
func (w *window) domainEnd(i int, encoded bool) int {
	// ascii is the decoded domain with an x for each byte of other characters, and ends has the
	// position in the text after each of its bytes.
	ascii, ends := make([]byte, 0, 32), make([]int, 0, 32)
	for i < len(w.buf) && len(ascii) < maxDomain {
		r, n, escaped := decodeChar(w.buf[i:])
		c := byte('x')
		if r < utf8.RuneSelf {
			c = byte(r)
		}
		if escaped && !encoded || !is(c, cLabel) || r >= utf8.RuneSelf && !wordChar(r) {
			break
		}
		i += n
		for range utf8.RuneLen(r) {
			ascii, ends = append(ascii, c), append(ends, i)
		}
	}
	decoded := window{buf: string(ascii), final: true}
	if n, _ := decoded.domain(0); n > 0 {
		return ends[n-1]
	}
	return 0
}

// wordChar reports whether r is a non-ASCII character of an address. Scripts in which an address
// directly adjoins the words around it, such as Chinese and Thai, are left out.
func wordChar(r rune) bool {
	const thai = 0x0e00 // the scripts of India precede it
	if r < 0x0800 {
		return r >= 0xc0
	}
	return r < thai && unicode.In(r, unicode.L, unicode.M) || unicode.In(r, unicode.Latin, unicode.Greek, unicode.Georgian)
}

// decodeChar returns the first character of s, its length in s, and whether it is percent-encoded.
func decodeChar(s string) (r rune, n int, escaped bool) {
	var decoded [utf8.UTFMax]byte
	for k := range decoded {
		c, size := decodeByte(s[n:])
		if size == 0 {
			break
		}
		decoded[k], n = c, n+size
		if r, width := utf8.DecodeRune(decoded[:k+1]); r != utf8.RuneError && width == k+1 {
			return r, n, true
		}
	}
	r, n = utf8.DecodeRuneInString(s)
	return r, n, false
}

// decodeByte returns the percent-encoded byte with which s begins and its length, which is 0 if there
// is none. A URL inside another URL is encoded twice.
func decodeByte(s string) (c byte, n int) {
	for _, prefix := range [...]string{"%25", "%"} {
		if rest, ok := strings.CutPrefix(s, prefix); ok && len(rest) >= 2 && is(rest[0], cHex) && is(rest[1], cHex) {
			value, _ := strconv.ParseUint(rest[:2], 16, 8) // two hex digits
			return byte(value), len(prefix) + 2
		}
	}
	return 0, 0
}

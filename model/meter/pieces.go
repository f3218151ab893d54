package meter

import (
	"unicode"
	"unicode/utf8"
)

// pieceBytes is about how much is tokenized at a time. It takes a few milliseconds.
const pieceBytes = 8 << 10

// cutPiece returns the beginning of s, which has at least pieceBytes if s does. Tokenizing piece and
// rest gives the same tokens as tokenizing s.
func cutPiece(s string) (piece, rest string) {
	at := pieceBytes
	for at < len(s) && !utf8.RuneStart(s[at]) {
		at++
	}
	if at >= len(s) {
		return s, ""
	}

	before, _ := utf8.DecodeLastRuneInString(s[:at])
	for i, r := range s[at:] {
		if separates(before, r) {
			return s[:at+i], s[at+i:]
		}
		before = r
	}
	return s, ""
}

// separates reports whether the patterns of both vocabularies end a word between two characters,
// whatever surrounds them. No token spans two words.
func separates(before, after rune) bool {
	switch {
	case after == ' ':
		return !unicode.IsSpace(before)
	case unicode.IsLetter(before):
		return after != '\'' && !unicode.IsLetter(after) && !unicode.IsMark(after)
	case unicode.IsNumber(before):
		return !unicode.IsNumber(after)
	}
	return false
}

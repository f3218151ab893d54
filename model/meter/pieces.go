package meter

import (
	"unicode"
	"unicode/utf8"
)

const (
	// pieceBytes is about how much is tokenized at a time. It takes a few milliseconds.
	pieceBytes = 8 << 10
	// maxPieceBytes is where a piece ends even within a word. Other tenants wait while it is tokenized.
	maxPieceBytes = 2 * pieceBytes
)

// cutPiece returns the beginning of s, which has at least pieceBytes if s does, and at most
// maxPieceBytes. If exact is true, tokenizing piece and rest gives the same tokens as tokenizing s.
func cutPiece(s string) (piece, rest string, exact bool) {
	if len(s) <= pieceBytes {
		return s, "", true
	}

	at := pieceBytes
	for at < min(len(s), pieceBytes+utf8.UTFMax-1) && !utf8.RuneStart(s[at]) {
		at++
	}

	before, _ := utf8.DecodeLastRuneInString(s[:at])
	for at < len(s) {
		after, size := utf8.DecodeRuneInString(s[at:])
		exact = separates(before, after)
		if exact || at+size > maxPieceBytes {
			return s[:at], s[at:], exact
		}
		before = after
		at += size
	}
	return s, "", true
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

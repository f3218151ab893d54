// Package person formats a principal for people to read.
package person

import (
	"strings"
	"unicode"
)

// Label returns a principal's id, followed by its name if it has one. People can often choose their
// names, so the id comes first, and the name can't change the direction of the text after it.
func Label(principalID, name string) string {
	if name == "" {
		return principalID
	}

	withoutDirection := func(r rune) rune {
		if unicode.Is(unicode.Bidi_Control, r) {
			return -1
		}
		return r
	}
	return principalID + " (" + strings.Map(withoutDirection, name) + ")"
}

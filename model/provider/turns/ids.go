package turns

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
)

// maxID is the length that every service allows for the id of a tool call.
const maxID = 64

// plain reports whether s consists of 1 to max ASCII letters, digits, '_' and '-'.
func plain(s string, max int) bool {
	return s != "" && len(s) <= max && strings.IndexFunc(s, special) < 0
}

func special(r rune) bool {
	return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' || r == '-')
}

// short returns a name for s that only depends on s.
func short(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:10])
}

// id returns the id to send for a call. Other vendors' ids may have characters that a service refuses, or may repeat in a conversation.
// The same conversation always gets the same ids, so that a service finds it in its cache.
func (a *arranger) id(original string) string {
	a.ids[original]++
	n := a.ids[original]
	if n == 1 && plain(original, maxID) {
		return original
	}
	return "call_" + short(original+"\n"+strconv.Itoa(n))
}

package mask

import (
	"net/url"
	"regexp"
	"strings"
	"unicode"
)

var (
	// certainName matches the names, in lower case and without punctuation, that leave no doubt about a
	// credential. Those such as keyword and spaceKey do.
	certainName = regexp.MustCompile(`^(x?key|sig|pass|pwd)$|` +
		`(api|access|secret|private|auth|app|client|master|admin|subscription|licen[cs]e)key$|` +
		`(token|secret|passw(or)?d|credentials?|jwt|bearer|auth|authorization|authentication|cookie|signature)$|` +
		`(session(id|key)?|sid)$`)

	// plainWord matches a word, also in capitals or in camel case, or a number such as a year.
	plainWord = regexp.MustCompile(`^(\pL\p{Ll}{0,19}(\p{Lu}\p{Ll}{2,19})*|\p{Lu}{1,15}|\d{1,4})$`)
	// emailAddress matches an address, whatever its first part looks like.
	emailAddress = regexp.MustCompile(`^[\w.+-]+@[\w-]+(\.[\w-]+)*\.[A-Za-z]{2,}$`)
)

// isOrdinary reports whether a parameter of a header or a query is no credential, although it stands
// beside one or has a similar name. Its value then consists of words, or is an e-mail address.
func isOrdinary(name, value string) bool {
	if decoded, err := url.PathUnescape(value); err == nil {
		value = decoded
	}
	if !strings.ContainsFunc(value, unicode.IsLetter) {
		return false
	}

	name = strings.ToLower(strings.Join(wordsOf(name), ""))
	if certainName.MatchString(name) {
		return false
	}

	for _, word := range wordsOf(value) {
		if !plainWord.MatchString(word) {
			return emailAddress.MatchString(value)
		}
	}
	return true
}

func wordsOf(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

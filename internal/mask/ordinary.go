package mask

import (
	"net/url"
	"regexp"
	"strings"
	"unicode"
)

// The words that mark the name of a header or a parameter as that of a credential. The endings count only
// at the end of the name, because X-Auth-Email and author are no credentials.
const (
	credentialWords   = `token|secret|passw(or)?d?|credentials?|jwt|bearer`
	credentialEndings = `auth|authorization|authentication|cookie|signature|session(id|key)?|sessid|(^|-)(sid|sig|pass|pwd)`
)

// These match names in lower case, with a hyphen between their words.
var (
	// similarName matches those that may be of a credential, such as keyword and X-Keycloak-Realm.
	similarName = regexp.MustCompile(`key|` + credentialWords + `|(` + credentialEndings + `)$`)
	// credentialName matches those in which the word stands alone, or ends a word such as apikey.
	credentialName = regexp.MustCompile(`(key|` + credentialWords + `)(-|$)|(` + credentialEndings + `)$`)
	// certainName matches those that leave no doubt. A key may also be that of a space or a project.
	certainName = regexp.MustCompile(`^(x-?)?key$|session-id$|` +
		`(api|access|secret|private|auth|app|client|master|admin|session|subscription|licen[cs]e)-?key$|` +
		`(` + credentialWords + `|` + credentialEndings + `)$`)
)

// possibleCredential matches a query's name=value that may be a credential, by its name or its length.
var possibleCredential = regexp.MustCompile(`(?i)^[^=]*(key|token|secret|pass|auth|sig)[^=]*=|=[\w%+/=.~-]{20,}$`)

func normalName(name string) string { return strings.ToLower(strings.Join(wordsOf(name), "-")) }

func resemblesCredential(name string) bool { return similarName.MatchString(normalName(name)) }

func namesCredential(name string) bool { return credentialName.MatchString(normalName(name)) }

var (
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

	if certainName.MatchString(normalName(name)) {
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

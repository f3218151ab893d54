package mask

import (
	"encoding/base64"
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// ForServer returns the credentials in the URL and the headers with which a server is reached. Other
// values, such as a project's id, stay readable.
func ForServer(address string, headers map[string]string) *Set {
	s := new(Set)
	for name, value := range headers {
		if namesCredential(name) {
			s.addHeader(value)
		}
	}

	if u, err := url.Parse(address); err == nil {
		s.addURL(u)
	}
	return s
}

// These words mark the name of a header or a query parameter as that of a credential. Some count only
// at its end, because X-Auth-Email and author are no credentials.
var (
	credentialWords   = []string{"key", "token", "secret", "passw", "credential", "jwt", "bearer"}
	credentialEndings = []string{"auth", "authorization", "authentication", "cookie", "signature"}
)

func namesCredential(name string) bool {
	name = strings.ToLower(name)
	hasWord := slices.ContainsFunc(credentialWords, func(word string) bool { return strings.Contains(name, word) })
	hasEnding := slices.ContainsFunc(credentialEndings, func(end string) bool { return strings.HasSuffix(name, end) })
	return hasWord || hasEnding
}

// addHeader adds each word of a header's value, and the parts that a server may quote alone.
func (s *Set) addHeader(value string) {
	words := strings.FieldsFunc(value, func(r rune) bool { return unicode.IsSpace(r) || r == ';' || r == ',' })
	pairs := slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !strings.Contains(word, "=") })

	for _, word := range slices.Concat(words, strings.Fields(value)) {
		name, parameter, _ := strings.Cut(strings.TrimRight(word, ";,"), "=") // as in a cookie
		parameter = strings.Trim(parameter, `"`)
		ordinary := isOrdinary(name, parameter)

		// The only pair may as well be a key that contains an equals sign.
		s.addPart(word, ordinary && len(pairs) > 1)
		if !slices.Contains(words, word) {
			continue
		}

		s.addEscaped(parameter, ordinary)
		if _, secret, isPair := strings.Cut(word, ":"); isPair { // ID:SECRET
			s.addPart(secret, ordinary)
		}
	}

	if len(words) == 2 && strings.EqualFold(words[0], "Basic") {
		s.addBasic(words[1])
	}
}

// addBasic adds the password of basic authentication, or the key that some APIs take as the user.
func (s *Set) addBasic(encoded string) {
	decoded, _ := base64.StdEncoding.DecodeString(encoded) // as far as it goes
	user, password, _ := strings.Cut(string(decoded), ":")
	s.Add(password)

	if len(password) < MinInResult && looksRandom(user) {
		s.Add(user)
	}
}

func (s *Set) addURL(u *url.URL) {
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if namesCredential(name) || name == "sig" || name == "code" { // the last two are Azure's
			s.addEscaped(value, isOrdinary(name, value))
		}
	}

	// A path may have a key, but as well an id that results need.
	for segment := range strings.SplitSeq(u.Path, "/") {
		if len(segment) >= MinInResult && looksRandom(segment) {
			s.add(segment, false)
		}
	}
}

// addEscaped adds a value as it is written, and with its percent signs decoded.
func (s *Set) addEscaped(value string, ordinary bool) {
	decoded, _ := url.PathUnescape(value) // it is empty if that fails
	s.addPart(value, ordinary)
	s.addPart(decoded, ordinary)
}

// addPart adds a part of a header or a query. An ordinary one is masked only in errors.
func (s *Set) addPart(part string, ordinary bool) {
	s.add(part, len(part) >= MinInResult && !ordinary)
}

// looksRandom reports whether a word has letters and digits, and is no e-mail address.
func looksRandom(word string) bool {
	hasLetter := strings.ContainsFunc(word, unicode.IsLetter)
	hasDigit := strings.ContainsFunc(word, unicode.IsDigit)
	return hasLetter && hasDigit && !strings.Contains(word, "@")
}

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
		switch {
		case resemblesCredential(name):
			s.addHeader(value, namesCredential(name))
		case !slices.Contains([]string{"accept", "content-type", "user-agent"}, strings.ToLower(name)):
			for word := range strings.FieldsSeq(value) {
				s.addOpaque(name, word)
			}
		}
	}

	if u, err := url.Parse(address); err == nil {
		s.addURL(u)
	}
	return s
}

// AddQuery adds every value in a URL's query that may be a credential, even if the value is plain words
// or an id. It is for servers that repeat the query in ordinary results.
func (s *Set) AddQuery(address string) {
	_, query, _ := strings.Cut(address, "?")
	for pair := range strings.SplitSeq(query, "&") {
		if possibleCredential.MatchString(pair) {
			_, value, _ := strings.Cut(pair, "=")
			decoded, _ := url.QueryUnescape(value) // it is empty if that fails
			s.add(value, true)
			s.add(decoded, true)
		}
	}
}

// addOpaque adds a value whose name says nothing about it. Many services take their keys under such names.
func (s *Set) addOpaque(name, value string) {
	if isOpaque(name, value) {
		s.addEscaped(value, true)
	}
}

func isOpaque(name, value string) bool {
	words := wordsOf(strings.ToLower(name))
	isID := len(words) > 0 && words[len(words)-1] == "id"

	return len(value) >= MinOpaque && !isID && !isOrdinary("", value)
}

// addHeader adds each word of a header's value, and the parts that a server may quote alone. named says
// that the header's name is that of a credential, and doesn't only resemble one.
func (s *Set) addHeader(value string, named bool) {
	words := strings.FieldsFunc(value, func(r rune) bool { return unicode.IsSpace(r) || r == ';' || r == ',' })
	pairs := slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !strings.Contains(word, "=") })

	for _, word := range slices.Concat(words, strings.Fields(value)) {
		name, parameter, isPair := strings.Cut(strings.TrimRight(word, ";,"), "=") // as in a cookie
		parameter = strings.Trim(parameter, `"`)
		pairIsSecret := isSecretPair(name, parameter)

		// The only pair may as well be a key that contains an equals sign.
		if isPair && len(pairs) > 1 {
			s.add(word, pairIsSecret)
		} else {
			s.add(word, isSecret(word, named))
		}
		if !slices.Contains(words, word) {
			continue
		}

		s.addEscaped(parameter, pairIsSecret)
		if _, secret, hasID := strings.Cut(word, ":"); hasID { // ID:SECRET
			s.add(secret, isSecret(secret, named) && !isOrdinary(name, parameter))
		}
	}

	if len(words) == 2 && strings.EqualFold(words[0], "Basic") {
		s.addBasic(words[1])
	}
}

// isSecret reports whether results are searched for a value. If its name isn't that of a credential, only a
// long value that isn't plain words counts. Otherwise either of the two is enough.
func isSecret(value string, named bool) bool {
	long := len(value) >= MinOpaque
	opaque := !isOrdinary("", value)

	if named {
		return long || opaque
	}
	return long && opaque
}

// isSecretPair is isSecret for a cookie or a parameter, beside which ordinary ones are common.
func isSecretPair(name, value string) bool {
	if isOrdinary(name, value) {
		return false
	}
	return isSecret(value, namesCredential(name) || looksRandom(value))
}

// addBasic adds the password of basic authentication, or the key that some APIs take as the user.
func (s *Set) addBasic(encoded string) {
	decoded, _ := base64.StdEncoding.DecodeString(encoded) // as far as it goes
	user, password, _ := strings.Cut(string(decoded), ":")
	s.Add(password)

	if len(password) < MinOpaque && looksRandom(user) {
		s.Add(user)
	}
}

func (s *Set) addURL(u *url.URL) {
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if secret := isSecretParameter(name, value); secret || resemblesParameter(name) {
			s.addEscaped(value, secret)
		}
	}

	// A path may have a key, but as well an id that results need.
	for segment := range strings.SplitSeq(u.Path, "/") {
		if mayBeKey(segment) {
			s.add(segment, false)
		}
	}
}

// resemblesParameter is resemblesCredential for a parameter of a query. Azure's keys are named code.
func resemblesParameter(name string) bool { return resemblesCredential(name) || name == "code" }

func isSecretParameter(name, value string) bool {
	if resemblesParameter(name) {
		return isSecretPair(name, value)
	}
	return isOpaque(name, value)
}

func mayBeKey(segment string) bool { return len(segment) >= MinOpaque && looksRandom(segment) }

// addEscaped adds a value as it is written, and with its percent signs decoded.
func (s *Set) addEscaped(value string, inResults bool) {
	decoded, _ := url.PathUnescape(value) // it is empty if that fails
	s.add(value, inResults)
	s.add(decoded, inResults)
}

// looksRandom reports whether a word has letters and digits, and is no e-mail address.
func looksRandom(word string) bool {
	hasLetter := strings.ContainsFunc(word, unicode.IsLetter)
	hasDigit := strings.ContainsFunc(word, unicode.IsDigit)
	return hasLetter && hasDigit && !strings.Contains(word, "@")
}

package mask

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	// urlParts matches any text. Its groups are the scheme with the authority, the path, the question
	// mark, the query and the fragment.
	urlParts = regexp.MustCompile(`(?s)^((?:[^/?#]*//[^/?#]*)?)([^?#]*)(\??)([^#]*)(.*)$`)
	// password matches the beginning of a URL that has one.
	password = regexp.MustCompile(`^([^/]*//[^:]*:).+@`)
	// versionWord matches the v2 in orders-api-v2.
	versionWord = regexp.MustCompile(`(^|[-_.])[vV]\d{1,2}($|[-_.])`)
	// capitalsInRow matches two capitals without a letter between them.
	capitalsInRow = regexp.MustCompile(`[A-Z]{2}`)
	// escapedAsterisks matches Asterisks as a library for URLs may write them.
	escapedAsterisks = regexp.MustCompile(`(%2[aA]){8}`)
)

// splitURL is a URL as it is written, so that its parts add up to the same text.
type splitURL struct {
	origin, path, questionMark, fragment string
	pairs                                []string
}

func split(address string) splitURL {
	parts := urlParts.FindStringSubmatch(address)
	return splitURL{origin: parts[1], path: parts[2], questionMark: parts[3], pairs: strings.Split(parts[4], "&"), fragment: parts[5]}
}

func (u splitURL) String() string {
	return u.origin + u.path + u.questionMark + strings.Join(u.pairs, "&") + u.fragment
}

// URL returns a URL with Asterisks in place of its password, the credentials in its query, and the
// segments of its path that look like keys. The rest stays as it is written.
func URL(address string) string {
	u := split(address)
	u.origin = password.ReplaceAllString(u.origin, "${1}"+Asterisks+"@")

	segments := strings.Split(u.path, "/")
	for i, segment := range segments {
		if isKey(segment) {
			segments[i] = Asterisks
		}
	}
	u.path = strings.Join(segments, "/")

	for i, pair := range u.pairs {
		u.pairs[i] = maskPair(pair)
	}
	return u.String()
}

// isKey reports whether a part of a URL that has no name looks like a key, and not like plain words.
func isKey(part string) bool {
	if decoded, err := url.PathUnescape(part); err == nil {
		part = decoded
	}

	isRandom := mayBeKey(part) || hasRandomCase(part)
	return isRandom && !isOrdinary("", versionWord.ReplaceAllString(part, "-"))
}

// hasRandomCase reports whether a long word has as many capitals as a random key that happens to lack
// digits. A name in camel case has fewer, or none in a row.
func hasRandomCase(word string) bool {
	var upper, lower int
	for _, c := range word {
		switch {
		case 'A' <= c && c <= 'Z':
			upper++
		case 'a' <= c && c <= 'z':
			lower++
		default:
			return false
		}
	}

	isBalanced := 4*min(upper, lower) >= len(word)
	return len(word) >= MinOpaque && isBalanced && capitalsInRow.MatchString(word)
}

func maskPair(pair string) string {
	name, value, _ := strings.Cut(pair, "=")
	if value == "" {
		if isKey(name) && name == pair {
			return Asterisks
		}
		return pair
	}

	likely := len(value) >= MinInError && isSecretParameter(name, value)
	if likely || certainName.MatchString(normalName(name)) {
		return name + "=" + Asterisks
	}
	return pair
}

// InURL reports whether a URL has Asterisks in place of a secret.
func InURL(address string) bool {
	return strings.Contains(address, Asterisks) || escapedAsterisks.MatchString(address)
}

// RestoreURL undoes URL(original) in sent, whose other parameters may have been changed. It fails if sent
// has another scheme, host or path, or a mask that stands for nothing.
func RestoreURL(sent, original string) (_ string, ok bool) {
	u := split(escapedAsterisks.ReplaceAllString(sent, Asterisks))
	whole := split(original)
	shown := split(URL(original))
	if u.origin != shown.origin || u.path != shown.path || strings.Contains(u.fragment, Asterisks) {
		return "", false
	}

	u.origin = whole.origin
	u.path = whole.path
	for i, pair := range u.pairs {
		if !strings.Contains(pair, Asterisks) {
			continue
		}

		at := slices.Index(shown.pairs, pair)
		if at < 0 {
			return "", false
		}
		u.pairs[i] = whole.pairs[at]
		shown.pairs[at] = "" // a name may occur twice
	}
	return u.String(), true
}

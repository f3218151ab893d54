package policy

import (
	"bytes"
	"slices"
	"strings"
)

// digestSlack is how many letters a model may have dropped from a digest, or added to it.
const digestSlack = 2

// MayHavePlaceholder reports whether a JSON document has anything that could be restored, or be counted
// as unrestored. It is much faster than either.
func MayHavePlaceholder(document []byte) bool {
	if bytes.Contains(document, []byte(`\u`)) {
		return true
	}

	for {
		_, after, found := bytes.Cut(document, []byte("_"))
		if !found {
			return false
		}

		size := 0
		for size < len(after) && (is(after[size], cLetter) || after[size] == '\\') {
			size++
		}
		if size >= digestLen-digestSlack {
			return true
		}
		document = after[size:]
	}
}

// unrestored counts the placeholders in a text whose values have been restored: those that were refused,
// and those that match no value, for example because a model has changed or invented them.
func (v *vault) unrestored(text string) (n int) {
	if !strings.Contains(text, "_") {
		return 0
	}

	labels := slices.Clone(v.labels)
	for _, typ := range typesInOrder {
		labels = appendNew(labels, labelOf(typ))
	}

	text = strings.ReplaceAll(text, `\`, "") // Markdown and JSON escape brackets and underscores
	for i := range len(text) {
		if text[i] == '_' && v.resemblesPlaceholder(labels, text[:i+1], text[i+1:]) {
			n++
		}
	}
	return n
}

// resemblesPlaceholder reports whether before ends with a label, and after begins with a digest.
func (v *vault) resemblesPlaceholder(labels []string, before, after string) bool {
	size := 0
	for size < len(after) && is(after[size], cLetter) {
		size++
	}
	if size < digestLen-digestSlack {
		return false
	}

	digest := strings.ToLower(after[:size])
	for _, label := range labels {
		if size >= digestLen && v.byName[label+digest[:digestLen]] != nil {
			return true // whatever has become of its label, which a model may translate
		}

		start := len(before) - len(label)
		if start < 0 || size > digestLen+digestSlack || !strings.EqualFold(before[start:], label) {
			continue
		}

		// Identifiers such as email_verification have one case, and seldom brackets.
		sameCase := before[start:] == label && after[:size] == digest
		bracketed := strings.HasSuffix(before[:start], "[") && strings.HasPrefix(after[size:], "]")
		if sameCase || bracketed {
			return true
		}
	}
	return false
}

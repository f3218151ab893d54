// Package mask hides credentials that a server quotes. It finds a value as it is, and as JSON, URLs and
// HTML escape it. A text without a credential stays unchanged.
package mask

import (
	"bytes"
	"cmp"
	"encoding/json"
	"html"
	"net/url"
	"slices"
)

// Asterisks replace a credential.
const Asterisks = "********"

const (
	// MinInError is the length in bytes of the shortest values that are masked. Shorter ones, such as
	// "Bearer", also occur in plain text. In results, that rules out longer plain words too.
	MinInError = 8
	// MinOpaque is the length from which a value that isn't plain words counts as a key whatever its name,
	// and from which a credential is masked in results although it is plain words.
	MinOpaque = 16
)

// Text returns text without those of the secrets that have at least MinInError bytes.
func Text(text string, secrets ...string) string {
	var p patterns
	for _, secret := range secrets {
		if len(secret) >= MinInError {
			p = p.with(secret)
		}
	}
	return p.maskText(text)
}

// patterns are the byte sequences that stand for secrets, in a text as it is or once it is unescaped.
type patterns [][]byte

// with returns p and the patterns of secret. It doesn't change the elements of p.
func (p patterns) with(secret string) patterns {
	p = append(p, []byte(secret))

	isPlain := url.QueryEscape(secret) == secret
	if isPlain {
		return p
	}

	// Unescaping doesn't restore every secret, for example one with a backslash or a percent sign.
	quoted, _ := json.Marshal(secret) // strings always encode
	first := len(p) - 1
	for _, form := range []string{secret, string(quoted[1 : len(quoted)-1]), url.QueryEscape(secret), html.EscapeString(secret)} {
		pattern := unescape([]byte(form))
		known := slices.ContainsFunc(p[first:], func(other []byte) bool { return bytes.Equal(other, pattern) })
		if !known && len(pattern) >= MinInError {
			p = append(p, pattern)
		}
	}
	return p
}

// span is the part of a text from one offset to another.
type span struct{ from, to int }

// find returns the parts of text that are secrets, in order and without overlaps.
func (p patterns) find(text []byte) []span {
	if len(p) == 0 {
		return nil
	}

	found := p.findLiteral(text)
	if hasEscapes(text) {
		found = merge(append(found, escapedSpans(text, p.findLiteral(unescape(text)))...))
	}
	return found
}

func (p patterns) findLiteral(text []byte) (found []span) {
	for _, pattern := range p {
		for from := 0; ; {
			i := bytes.Index(text[from:], pattern)
			if i < 0 {
				break
			}

			found = append(found, span{from + i, from + i + len(pattern)})
			from += i + len(pattern)
		}
	}
	return merge(found)
}

// merge sorts spans, and joins those that overlap.
func merge(spans []span) []span {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.from, b.from) })

	merged := spans[:0]
	for _, s := range spans {
		if last := len(merged) - 1; last >= 0 && s.from < merged[last].to {
			merged[last].to = max(merged[last].to, s.to)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// replace returns text with asterisks in place of the spans. Without any, that is text itself.
func replace(text []byte, spans []span) []byte {
	if len(spans) == 0 {
		return text
	}

	masked := make([]byte, 0, len(text))
	copied := 0
	for _, s := range spans {
		masked = append(masked, text[copied:s.from]...)
		masked = append(masked, Asterisks...)
		copied = s.to
	}
	return append(masked, text[copied:]...)
}

func (p patterns) mask(text []byte) []byte { return replace(text, p.find(text)) }

func (p patterns) maskText(text string) string {
	if len(p) == 0 {
		return text
	}
	return string(p.mask([]byte(text)))
}

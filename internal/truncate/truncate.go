// Package truncate limits the length of a text without splitting a character. Limits are in bytes.
// It knows nothing of how the text is encoded or shown later.
package truncate

import "strings"

// Text returns the first limit bytes of s, or all of them, without those that aren't valid UTF-8.
func Text(s string, limit int) string { return strings.ToValidUTF8(s[:min(len(s), limit)], "") }

// WithEllipsis returns s if it has at most limit bytes, and otherwise Text followed by "…".
func WithEllipsis(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return Text(s, limit) + "…"
}

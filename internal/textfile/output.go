package textfile

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"
)

// UnreadableOutput replaces the output of a successful tool call that isn't a text. The call has had
// its effect, so it must not fail and be repeated.
const UnreadableOutput = "The call succeeded, but its output can't be shown, because it is binary or its encoding is unknown. " +
	"The tool must return text in UTF-8, or declare the right encoding with a byte order mark or the charset of Content-Type."

// DecodeOutput converts what a tool has written to UTF-8. It writes NUL and each invalid byte as an escape
// such as \xE9, and keeps JSON valid. isText is false if these are more than a third of the bytes.
func DecodeOutput(content []byte, charset string) (text []byte, isText bool) {
	if text, err := DecodeAs(content, charset); err == nil {
		return text, true
	}

	converted := Convert(content, Effective(charset, utf8.Valid(content)))
	text, escapes := escape(converted, `\\x%02X`)
	if !json.Valid(text) {
		text, escapes = escape(converted, `\x%02X`)
	}
	return text, 3*escapes <= len(converted)
}

// escape writes NUL and invalid bytes in a format, and counts them. It counts U+FFFD as the three
// bytes that it takes, because the decoders of other encodings put it in place of invalid bytes.
func escape(content []byte, format string) (text []byte, count int) {
	for len(content) > 0 {
		r, size := utf8.DecodeRune(content)
		isOdd := r == 0 || r == utf8.RuneError
		if isOdd {
			count += size
		}

		if isOdd && size == 1 {
			text = fmt.Appendf(text, format, content[0])
		} else {
			text = append(text, content[:size]...)
		}
		content = content[size:]
	}
	return text, count
}

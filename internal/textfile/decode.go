package textfile

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// An EncodingError reports the first line of a text that isn't in the expected encoding.
type EncodingError struct {
	Line int
	// Charset is the declared encoding, or "" if UTF-8 or a byte order mark was expected.
	Charset string
	// HasNUL reports a NUL character, which no text contains.
	HasNUL bool
}

// Error names the cause and the remedy.
func (e *EncodingError) Error() string {
	cause := "bytes that are not UTF-8, so the text has another encoding"
	switch {
	case e.HasNUL:
		cause = "NUL, so the content is binary, or has an encoding such as UTF-32 or UTF-16 without a byte order mark"
	case e.Charset != "":
		cause = "bytes that are not valid in the encoding " + e.Charset
	}
	return fmt.Sprintf("line %d contains %s; save the text as UTF-8", e.Line, cause)
}

// decoder is the only conversion of bytes to text. A byte order mark takes precedence over the
// charset, as in WHATWG Encoding, section 6. The bytes of UTF-8 pass unchanged, even invalid bytes.
func decoder(charset string) transform.Transformer {
	encoding, err := htmlindex.Get(charset)
	if err != nil || encoding == unicode.UTF8 {
		return unicode.BOMOverride(transform.Nop)
	}
	return unicode.BOMOverride(encoding.NewDecoder())
}

// Convert is DecodeAs without its checks, for stored files and for content that is only inspected.
func Convert(content []byte, charset string) []byte {
	text, _, _ := transform.Bytes(decoder(charset), content) // decoders replace what is invalid, and never fail
	return text
}

// NewReader is Convert for a text without a charset that may be too large for memory.
func NewReader(from io.Reader) io.Reader { return transform.NewReader(from, decoder("")) }

// Decode returns a text that is UTF-8 or has a byte order mark, in UTF-8 and without the mark.
func Decode(content []byte) ([]byte, error) { return DecodeAs(content, "") }

// DecodeAs is Decode for a text with a declared charset, which may be "". Its error is an *EncodingError.
func DecodeAs(content []byte, charset string) ([]byte, error) {
	charset = Effective(charset, utf8.Valid(content))
	text := Convert(content, charset)

	isConverted := !bytes.HasSuffix(content, text)
	checked := text
	if isWide(content, charset) {
		checked = Convert(withoutReplacements(content), charset)
	}

	if err := check(checked, isConverted); err != nil {
		err.Charset = charset
		return nil, err
	}
	return text, nil
}

// Check returns an *EncodingError unless a text is UTF-8 without NUL.
func Check(text []byte) error {
	if err := check(text, false); err != nil {
		return err
	}
	return nil
}

// check finds the first invalid line. In a converted text, U+FFFD stands for invalid bytes.
func check(text []byte, isConverted bool) *EncodingError {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		hasNUL := bytes.IndexByte(line, 0) >= 0
		isReplaced := isConverted && bytes.Contains(line, []byte("\ufffd"))
		if hasNUL || isReplaced || !utf8.Valid(line) {
			return &EncodingError{Line: number, HasNUL: hasNUL}
		}
	}
	return nil
}

// isWide reports whether a content that begins with head is read as UTF-16.
func isWide(head []byte, charset string) bool {
	hasMark := bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff"))
	isDeclared := strings.HasPrefix(Name(charset), "utf-16") && !bytes.HasPrefix(head, []byte("\ufeff"))
	return hasMark || isDeclared
}

// withoutReplacements returns a copy of UTF-16, in either byte order, with another character for each
// U+FFFD. Its conversion then has U+FFFD only for an unpaired surrogate or an odd length.
func withoutReplacements(content []byte) []byte {
	content = bytes.Clone(content)
	for i := 0; i+1 < len(content); i += 2 {
		if unit := string(content[i : i+2]); unit == "\xfd\xff" || unit == "\xff\xfd" {
			copy(content[i:], "??")
		}
	}
	return content
}

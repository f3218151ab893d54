// Package textfile reads the text files that people write or export: settings, keys, certificates, definitions. Editors and
// shells save them in UTF-8 or UTF-16, with or without a byte order mark, and with the line ends of three systems. Every reader of
// such a file uses this package, so that the same text always means the same.
package textfile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// maxFile is more than any file of settings, keys or certificates needs. maxKey is more than a node accepts in request headers.
const (
	maxFile = 16 << 20
	maxKey  = 16 << 10
)

// Decode returns text in UTF-8 without a byte order mark. It recognises UTF-16 by its mark or, since text contains no NUL, by a
// NUL among the first two bytes. Text in any other encoding is returned unchanged; Check rejects it.
func Decode(text []byte) []byte {
	if rest, marked := bytes.CutPrefix(text, []byte(utf8Mark)); marked {
		return rest
	}

	decoder := utf16Decoder(text)
	if decoder == nil {
		return text
	}

	decoded, err := decoder.Bytes(text)
	if err != nil {
		return text
	}
	return decoded
}

// NewReader is Decode for a text that may be too large for memory.
func NewReader(from io.Reader) io.Reader {
	r := bufio.NewReader(from)
	start, _ := r.Peek(len(utf8Mark)) // the first read reports an error again

	if string(start) == utf8Mark {
		_, _ = r.Discard(len(utf8Mark)) // they are buffered
	} else if decoder := utf16Decoder(start); decoder != nil {
		return decoder.Reader(r)
	}
	return r
}

// utf8Mark is the byte order mark of UTF-8.
const utf8Mark = "\xef\xbb\xbf"

// utf16Decoder returns the decoder of a text that begins as UTF-16 does, or nil.
func utf16Decoder(text []byte) *encoding.Decoder {
	order, marked := unicode.LittleEndian, unicode.UseBOM
	switch {
	case bytes.HasPrefix(text, []byte("\xff\xfe")), bytes.HasPrefix(text, []byte("\xfe\xff")):
	case len(text) < 2 || (text[0] == 0) == (text[1] == 0):
		return nil
	default:
		marked = unicode.IgnoreBOM
		if text[0] == 0 {
			order = unicode.BigEndian
		}
	}
	return unicode.UTF16(order, marked).NewDecoder()
}

// Check returns an error that names the first line of a decoded text which isn't UTF-8.
func Check(text []byte) error {
	if utf8.Valid(text) {
		return nil
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) {
			break
		}
	}
	return fmt.Errorf("line %d contains bytes that are not UTF-8; save the text as UTF-8", number)
}

// Read returns the decoded text of a file, with "\n" as its line ends.
func Read(name string) ([]byte, error) {
	text, err := read(name, maxFile)
	if err != nil {
		return nil, err
	}
	return Text(name, text)
}

// Text is Read for a text that something else has read. name stands for it in errors.
func Text(name string, text []byte) ([]byte, error) {
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s exceeds %d MiB", name, maxFile>>20)
	}
	text = bytes.ReplaceAll(Decode(text), []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n")), nil
}

// ReadKey returns the key, token or password that is all a file contains.
func ReadKey(name string) (string, error) {
	text, err := read(name, maxKey)
	if err != nil {
		return "", err
	}
	return Key(name, text)
}

// Key is ReadKey for a text that something else has read. name stands for it in errors.
func Key(name string, text []byte) (string, error) {
	switch key := Trim(text); {
	case key == "":
		return "", fmt.Errorf("%s is empty", name)
	case len(text) > maxKey, strings.ContainsAny(key, "\r\n\x00"):
		return "", fmt.Errorf("%s must contain only the key, on a single line", name)
	default:
		return key, nil
	}
}

// Trim decodes text and returns it without the white space and the quotes around it.
func Trim(text []byte) string {
	s := strings.TrimSpace(string(Decode(text)))
	if n := len(s); n >= 2 && (s[0] == '"' || s[0] == '\'') && s[n-1] == s[0] {
		s = strings.TrimSpace(s[1 : n-1])
	}
	return s
}

// read returns up to most bytes of a file, and one more if it is longer.
func read(name string, most int64) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, most+1))
}

// Package textfile turns bytes into text, and reads the text files that people write or export. A
// text is UTF-8, has a byte order mark, or has a charset that its user or its format declares.
// Nothing is guessed, because the bytes don't say which letters are meant.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
)

// maxFile is more than any file of settings, keys or certificates needs. maxKey is more than a node accepts in request headers.
const (
	maxFile = 16 << 20
	maxKey  = 16 << 10
)

// Read returns the decoded text of a file, with "\n" as its line ends. It doesn't check for UTF-8,
// because the comments of PEM and .env files may have any encoding: readers of other formats call Check.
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

	text = Convert(text, "")
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, fmt.Errorf("%s: %w", name, Check(text))
	}

	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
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
	if _, err := Decode(text); err != nil {
		return "", fmt.Errorf("%s must contain only the key: %w", name, err)
	}

	switch key := Trim(text); {
	case key == "":
		return "", fmt.Errorf("%s is empty", name)
	case len(text) > maxKey, strings.ContainsAny(key, "\r\n"):
		return "", fmt.Errorf("%s must contain only the key, on a single line", name)
	default:
		return key, nil
	}
}

// Trim decodes text and returns it without the white space and the quotes around it.
func Trim(text []byte) string {
	s := strings.TrimSpace(string(Convert(text, "")))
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

package harness

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Marker returns a random text for HasMarker.
func Marker() string { return strings.ToLower(rand.Text()) }

// HasMarker reports whether data has a part of the random end of a text, as it is or in Base64.
// Searching for parts finds it in the store's tables too, whose compression may split it.
func HasMarker(data []byte, marker string) bool {
	const randomBytes, partBytes = 26, 12

	marker = marker[max(0, len(marker)-randomBytes):]
	for i := 0; i+partBytes <= len(marker); i += 2 {
		part := []byte(marker[i : i+partBytes])
		if bytes.Contains(data, part) || bytes.Contains(data, base64.StdEncoding.AppendEncode(nil, part)) {
			return true
		}
	}
	return false
}

// ReadFiles returns the contents of all files below a directory, which may be changing.
func ReadFiles(tb testing.TB, dir string) (contents []byte) {
	tb.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var content []byte
			content, err = os.ReadFile(path)
			contents = append(contents, bytes.TrimRight(content, "\x00")...)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		tb.Fatal(err)
	}
	return contents
}

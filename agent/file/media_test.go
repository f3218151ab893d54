package file_test

import (
	"bytes"
	"testing"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/file"
)

// TestMediaType: services refuse images whose type isn't the one announced, and a browser must never be told that a tenant's bytes are a page.
func TestMediaType(t *testing.T) {
	for _, c := range []struct{ content, declared, name, want string }{
		{"\x89PNG\r\n\x1a\n\x00\x01", "", "scan", "image/png"},
		{"\x89PNG\r\n\x1a\n\x00\x01", "text/html", "scan.html", "image/png"},
		{"\xff\xd8\xff\xe0\x00", "image/png", "photo.png", "image/jpeg"},
		{"RIFF\x00\x00\x00\x00WEBPVP8 ", "application/octet-stream", "photo", "image/webp"},
		{"%PDF-1.7\n\x00", "application/x-www-form-urlencoded", "invoice", "application/pdf"},
		{"a;b\n1;2\n", "", "Table.CSV", "text/csv"},
		{"a;b\n1;2\n", "text/csv; charset=utf-8", "table", "text/csv"},
		{"grün\n", "", "notes", "text/plain"},
		{"not a picture", "image/png", "photo.png", "text/plain"},
		{"\xff\xfea\x00\n\x00", "", "notes.txt", "text/plain"},
		{"gr\xfcn\n", "", "notes.txt", "application/octet-stream"}, // Latin-1: nobody can know which characters are meant
		{"\x00\x01\x02", "image/png", "photo.png", "application/octet-stream"},
		{"PK\x03\x04\x00", "application/zip", "a.bin", "application/zip"},
		{"PK\x03\x04\x00", "nonsense", "a.bin", "application/octet-stream"},
	} {
		if got := file.MediaType([]byte(c.content), 1<<20, c.declared, c.name); got != c.want {
			t.Errorf("%q, declared as %q and called %q, is %s, want %s", c.content, c.declared, c.name, got, c.want)
		}
	}
}

func TestServed(t *testing.T) {
	for mediaType, want := range map[string]string{
		"text/html": "text/plain; charset=utf-8", "image/svg+xml": "text/plain; charset=utf-8", "application/javascript": "text/plain; charset=utf-8",
		"application/xhtml+xml": "text/plain; charset=utf-8", "application/x-shockwave-flash": "application/octet-stream", "image/png": "image/png",
	} {
		if got := file.Served(mediaType); got != want {
			t.Errorf("%s is served as %s, want %s", mediaType, got, want)
		}
	}
}

// FuzzMediaType: the result must not depend on where the pieces of an upload end, and only what is text may be called one.
func FuzzMediaType(f *testing.F) {
	for _, s := range []string{"grün", "a\xe2\x82", "\xff\xfe", "%PDF-", "\x89PNG\r\n\x1a\n", "RIFF....WEBP", "\xf0\x9f\x98\x80\xf0"} {
		f.Add([]byte(s), 1, "text/plain", "a.txt")
	}
	f.Fuzz(func(t *testing.T, content []byte, piece int, declared, name string) {
		whole := file.MediaType(content, len(content), declared, name)
		if parts := file.MediaType(content, piece, declared, name); parts != whole {
			t.Errorf("%q is %s, and in pieces of %d %s", content, whole, piece, parts)
		}
		wide := bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff"))
		if file.IsText(whole) && !wide && (!utf8.Valid(content) || bytes.IndexByte(content, 0) >= 0) {
			t.Errorf("%q is %s", content, whole)
		}
	})
}

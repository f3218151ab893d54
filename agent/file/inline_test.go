package file_test

import (
	"encoding/base64"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/fault"
)

func dataURL(mediaType, content string) string {
	return "data:" + mediaType + ";base64," + base64.StdEncoding.EncodeToString([]byte(content))
}

// Inline files get the type of their content, as uploads do, and texts reach policy in UTF-8.
func TestInline(t *testing.T) {
	const png = "\x89PNG\r\n\x1a\n\x00x"
	for _, c := range []struct{ data, name, wantName, wantType, want string }{
		{dataURL("image/jpeg", png), "", "image.png", "image/png", png},
		{strings.TrimRight(dataURL("", png), "="), `C:\scan.png`, "scan.png", "image/png", png},
		{base64.StdEncoding.EncodeToString([]byte("%PDF-1.7")), "a\nb", "document.pdf", "application/pdf", "%PDF-1.7"},
		{dataURL("text/csv;charset=iso-8859-1", "gr\xfcn"), "a.csv", "a.csv", "text/csv", "grün"},
		{"DATA:,a%20b", "", "document.txt", "text/plain", "a b"},
	} {
		f, err := file.Inline{Field: "f", Name: c.name}.FromData(c.data)
		if err != nil || f.Name != c.wantName || f.MediaType != c.wantType || string(f.Data) != c.want || !f.Inline() {
			t.Errorf("%q: got %+v, %v", c.data, f, err)
		}
	}
	for data, want := range map[string]string{
		"https://example.com/a,b.png":       "Remote URLs are not supported",
		"data:image/png;base64,!":           "base64",
		"data:image/png;base64,":            "empty",
		"data:,%zz":                         "escape",
		dataURL("image/png", "no picture"):  "an image must be PNG",
		dataURL("image/bmp", "BM\x00\x00x"): "an image must be PNG",
	} {
		_, err := file.Inline{Field: "f", Image: true}.FromURL(data)
		if !fault.Is(err, fault.InvalidRequest) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", data, err, want)
		}
	}
	if _, err := (file.Inline{}).FromBytes([]byte("PK\x03\x04\x00")); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("an archive: %v", err)
	}
	if _, err := (file.Inline{}).FromBytes(make([]byte, file.MaxBytes+1)); !fault.Is(err, fault.PayloadTooLarge) {
		t.Errorf("a large file: %v", err)
	}
}

func FuzzInline(f *testing.F) {
	for _, seed := range []string{dataURL("text/plain;charset=utf-16", "a\x00"), dataURL("", "\xff\xfe"), "data:,", "JVBERi0="} {
		f.Add(seed, "a.txt")
	}
	f.Fuzz(func(t *testing.T, data, name string) {
		got, err := file.Inline{Field: "f", Name: name}.FromData(data)
		switch {
		case err != nil && !fault.Is(err, fault.InvalidRequest):
			t.Errorf("%q: %v", data, err)
		case err == nil && (!got.Inline() || got.Input() == "" && !utf8.Valid(got.Data)):
			t.Errorf("%q: got %+v", data, got)
		}
	})
}

package file_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/file"
)

// TestCharset checks which uploads count as texts in a legacy charset, and what a model reads.
func TestCharset(t *testing.T) {
	for _, c := range []struct{ content, declared, name, want string }{
		{"Gr\xf6\xdfe;12 \x80\r\n", "text/csv; charset=cp1252", "prices.csv", "text/csv windows-1252 Größe;12 €\r\n"},
		{"gr\xfcn", "application/vnd.ms-excel; charset=latin1", "prices.csv", "text/csv windows-1252 grün"},
		{"<meta charset=cp1250>\xf1", "", "a.html", "text/html windows-1250 <meta charset=cp1250>ń"},
		{"<meta charset=cp1250>ń", "", "a.html", ""},
		{"<meta charset=iso-2022-jp>\x1b$BF|K\\\x1b(B", "", "a.html", "text/html iso-2022-jp <meta charset=iso-2022-jp>日本"},
		{"<?xml encoding='ISO-2022-JP'?>\x1b$BF|\x1b(B", "text/xml", "a.xml", "text/xml iso-2022-jp <?xml encoding='ISO-2022-JP'?>日"},
		{"<meta charset=iso-2022-jp>日本", "", "a.html", ""},
		{"\xff\xfea\x00\xfd\xff", "", "a.txt", ""},
		{"gr\xfcn", "", "prices.csv", "refused"},
		{"gr\xfcn", "application/vnd.ms-excel", "prices.csv", "refused"},
		{"\ufeffgr\xfcn", "text/csv; charset=latin1", "prices.csv", "refused"},
		{"a\x00\n\x00", "", "prices.csv", "refused"},
		{"\xff\xfe\x00\x00a\x00\x00\x00", "", "prices.csv", "refused"},
		{"\x93\xfa\x96", "text/csv; charset=Shift_JIS", "a.csv", "refused"},
		{strings.Repeat("\x93\xfa", 40), "text/csv; charset=sjis", "a", "text/csv shift_jis " + strings.Repeat("日", 40)},
		{"gr\xfcn", "text/plain; charset=ISO-8859-1", "notes", "text/plain windows-1252 grün"},
		{"\xe4\xe0", "text/plain; charset=windows-1251", "notes", "text/plain windows-1251 да"},
		{"\x93\xfa\x96\x7b", "text/csv; charset=Shift_JIS", "a", "text/csv shift_jis 日本"},
		{"\xe5\x65\x2c\x67", "text/plain; charset=utf-16le", "a", "text/plain utf-16le 日本"},
		{"grün", "text/plain; charset=ISO-8859-1", "notes", ""}, // UTF-8, whatever a library declares
		{"\xef\xbb\xbfgrün", "text/plain; charset=koi8-r", "notes", ""},
		{"gr\xfcn", "text/plain; charset=utf-8", "notes", "refused"},
		{"gr\xfcn", "text/plain; charset=martian", "notes", "refused"},
		{"gr\xfcn", "", "notes.bin", ""},
		{"PK\x03\x04\xfc", "text/plain", "prices.zip", ""},
		{"%PDF-\xfc", "", "notes.txt", ""},
	} {
		mediaType, charset, text := file.Text(c.content, c.declared, c.name)
		if got := strings.TrimLeft(mediaType+" "+charset+" "+text, " "); got != c.want {
			t.Errorf("%q, declared as %q and called %q, is %q, want %q", c.content, c.declared, c.name, got, c.want)
		}
	}
}

// FuzzCharset checks that policy and models get valid UTF-8 from any text.
func FuzzCharset(f *testing.F) {
	for _, charset := range []string{"latin1", "shift_jis", "utf-16be", "iso-2022-jp", "gb18030"} {
		f.Add("a\x81\xfc\x1b$B\xd8", "text/plain; charset="+charset)
	}
	f.Fuzz(func(t *testing.T, content, declared string) {
		if _, charset, text := file.Text(content, declared, "a.txt"); !utf8.ValidString(text) {
			t.Errorf("%q in %s becomes %q", content, charset, text)
		}
	})
}

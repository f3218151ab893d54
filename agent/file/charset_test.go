package file_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"

	"github.com/nexixai/agentos/agent/file"
)

// TestCharset checks which uploads count as texts in a legacy charset, and what a model reads.
func TestCharset(t *testing.T) {
	for _, c := range []struct{ content, declared, name, want string }{
		{"Gr\xf6\xdfe;12 \x80\r\n", "", "prices.csv", "text/csv windows-1252 Größe;12 €\r\n"},
		{"gr\xfcn", "application/vnd.ms-excel", "prices.csv", "text/csv windows-1252 grün"},
		{"gr\xfcn", "text/plain; charset=ISO-8859-1", "notes", "text/plain windows-1252 grün"},
		{"\xe4\xe0", "text/plain; charset=windows-1251", "notes", "text/plain windows-1251 да"},
		{"\x93\xfa\x96\x7b", "text/csv; charset=Shift_JIS", "a", "text/csv shift_jis 日本"},
		{"\xe5\x65\x2c\x67", "text/plain; charset=utf-16le", "a", "text/plain utf-16le 日本"},
		{"grün", "text/plain; charset=ISO-8859-1", "notes", ""}, // UTF-8, whatever a library declares
		{"\xef\xbb\xbfgrün", "text/plain; charset=koi8-r", "notes", ""},
		{"gr\xfcn", "text/plain; charset=utf-8", "notes", ""},
		{"gr\xfcn", "text/plain; charset=martian", "notes", ""},
		{"gr\xfcn", "", "notes.bin", ""},
		{"PK\x03\x04\xfc", "", "prices.csv", ""},
		{"%PDF-\xfc", "", "notes.txt", ""},
	} {
		mediaType, charset, text := file.Text(c.content, c.declared, c.name)
		if got := strings.TrimLeft(mediaType+" "+charset+" "+text, " "); got != c.want {
			t.Errorf("%q, declared as %q and called %q, is %q, want %q", c.content, c.declared, c.name, got, c.want)
		}
	}
}

// An undeclared text is read correctly or refused, never garbled.
func TestCharset_undeclared(t *testing.T) {
	for charset, texts := range map[string][]string{
		"windows-1252": {
			"Größe;Maß;5 m³;20 °C;£3;½", "l’été à Noël, où ça ? «\u00a0déjà\u00a0»", "ação;informações;nº 1;está", "¿Qué año?",
			"Müller;José;Søren;Åsa", "päivää;hääyö", "það;þýðing;á", "così è più", "„Tür“ – Acme™;5 µm;Ø 8",
			"Revenue (£m)", "Temp°C", "N°Client",
		},
		"windows-1251": {"товар;цена", "да"}, "koi8-r": {"товар;цена"}, "ibm866": {"товар;цена"},
		"shift_jis": {"商品;価格", "りんご"}, "euc-jp": {"商品;価格"}, "gbk": {"商品;价格"}, "big5": {"商品;價格"},
		"euc-kr": {"상품;가격"}, "windows-1253": {"προϊόν;τιμή"}, "windows-1255": {"מוצר;מחיר"},
		"windows-1256": {"منتج;سعر"}, "windows-874": {"สินค้า;ราคา"}, "windows-1254": {"ürün;fiyatı;ağırlık"},
		"windows-1250": {"Łódź;jabłka", "město;množství", "vevő;ár;szám"}, "macintosh": {"Größe;grün"},
	} {
		encoding, _ := htmlindex.Get(charset)
		for _, text := range texts {
			text = "id;name\r\n1;" + text + "\r\n"
			saved, err := encoding.NewEncoder().String(text)
			want := "refused"
			if charset == "windows-1252" {
				want = text
			}
			if _, _, got := file.Text(saved, "", "a.csv"); err != nil || got != want {
				t.Errorf("%q in %s: got %q, %v", text, charset, got, err)
			}
			if _, _, got := file.Text(saved, file.TextType("a.dat", charset), "a.dat"); got != text {
				t.Errorf("%q, declared as %s: got %q", text, charset, got)
			}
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

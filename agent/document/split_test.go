package document_test

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/tests/harness"
)

// split returns the passages with their sections, or the error. It packs the XML of a DOCX.
func split(t *testing.T, name, content string) (all []string) {
	converted, err := document.Split(t.Context(), name, pack(name, content), document.Options{})
	if err != nil {
		return []string{"error: " + err.Error()}
	}
	for _, p := range converted.Passages {
		all = append(all, "@"+p.Section+"\n"+p.Text)
	}
	return all
}

func pack(name, content string) []byte {
	if name != "xml.docx" {
		return []byte(content)
	}
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	part, _ := archive.CreateHeader(&zip.FileHeader{Name: "word/document.xml"})
	fmt.Fprint(part, content)
	archive.Close()
	return b.Bytes()
}

func fixture(t *testing.T, name string) string {
	content, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(format, "%d", fmt.Sprint(i)))
	}
	return b.String()
}

func TestSplit(t *testing.T) {
	intro, block := strings.Repeat("a", 500), strings.Repeat("line\n", 350)+"end"
	for _, c := range [][3]string{
		{
			"a.md", "Intro.\n\n# Shop\n\n## Returns ##\n30 days.\n\n    # code\n## C#\n\nYes.",
			"@a.md\nIntro.\n@Shop > Returns\n## Shop > Returns\n\n30 days.\n\n    # code\n@Shop > C#\n## Shop > C#\n\nYes.",
		},
		{
			"a.md", "---\ntitle: 'HR'\n# draft\n---\nSick\n**leave**\n---\nCall.",
			"@HR\n---\ntitle: 'HR'\n# draft\n---\n@HR > Sick leave\n## Sick leave\n\nCall.",
		},
		{"a.md", "<!--\n# no\n-->\nA<!-- b --> <b>&uuml;</b> `<b>` <name>\n\n<script>\nx\n</script>", "@a.md\nA ü `<b>` <name>"},
		{"a.md", "<html>\n\n# H\nx", "@H\n# H\n\nx"},
		{"a.txt", "# Shop\nx", "@a.txt\n# Shop\nx"},
		{
			"a.html",
			"<title>T</title><script/><nav>n</nav><h2>H</h2><a hidden>x</a><p style='display: none'>y<ol start=3><li>a<b>b</b><li>c",
			"@T > H\n## H\n\n3. ab\n\n4. c",
		},
		{"a.html", "<meta charset=windows-1251>\xc4\xe0", "@a.html\nДа"},
		{"a.html", "<table><tr><th>A<br>a<th>B<tr><td rowspan=2>1<td>2<tr><td>3", "@a.html\n| A a | B |\n| 1 | 2 |\n| 1 | 3 |"},
		{"a.docx", fixture(t, "lamp.docx"), "@Garnet lamp > Warranty\n## Garnet lamp > Warranty\n\n" +
			"The warranty lasts five years. [Bulbs are excluded.]\n" +
			"@Garnet lamp > Warranty > Claims\n### Garnet lamp > Warranty > Claims\n\n- Keep the receipt.\n\n- Write to Ms Müller.\n" +
			"@Garnet lamp > Spare parts\n## Garnet lamp > Spare parts\n\n| Part | Price |\n| Shade | 12 € |\n| Cable | 12 € |"},
		{"a.md", "<table>\n\n<tr><td>10</td><td>20</td></tr>\n\n</table>\n", "@a.md\n| 10 | 20 |"},
		{"a.txt", intro + "\n\n" + block, "@a.txt\n" + intro + "\n@a.txt\n" + block},
		{"xml.docx", `<d><style styleId="h"><vanish/></style><p><r><t>a</t></r><r><rStyle val="h"/><t>b</t></r></p></d>`, "@xml.docx\na"},
		{"trade-secrets.csv", "a,b", "@trade-secrets.csv\n| a | b |"},
		{"secrets.md", "Rotate them.", "@secrets.md\nRotate them."},
	} {
		if got := strings.Join(split(t, c[0], c[1]), "\n"); got != c[2] {
			t.Errorf("%.60q:\n got %q\nwant %q", c[1], got, c[2])
		}
	}
}

func TestSplit_refuses(t *testing.T) {
	var bomb bytes.Buffer
	archive := zip.NewWriter(&bomb)
	_, _ = archive.CreateRaw(&zip.FileHeader{Name: "word/document.xml", UncompressedSize64: 1 << 30})
	archive.Close()
	t.Setenv("PATH", t.TempDir())
	for _, c := range [][3]string{
		{"a.pdf", "%PDF-", "poppler-utils"},
		{"a.docx", bomb.String(), "when decompressed"},
		{"a.docx", fixture(t, "lamp.docx")[:3000], "damaged"},
		{"a.docx", "\xd0\xcf\x11\xe0", "encrypted"},
		{"xml.docx", "<p><t>cut", "damaged"},
		{"xml.docx", "<p/>", "no text"},
		{"xml.docx", strings.Repeat("<p>", 600), "nested"},
		{"a.html", strings.Repeat("<div>", 600), "nested"},
		{"a.html", "<script>app()</script>", "no visible text"},
		{"a.html", "<table><tr><td rowspan=9999>" + strings.Repeat("x", 1<<20) + strings.Repeat("<tr>", 9999), "64 MiB"},
		{"a.json", `{"private_key":"-----BEGIN PRIVATE KEY-----\n` + strings.Repeat("A", 64), "credential"},
		{"aws/credentials", "x", "credential"},
	} {
		if got := fmt.Sprint(split(t, c[0], c[1])); !strings.HasPrefix(got, "[error") || !strings.Contains(got, c[2]) {
			t.Errorf("%.40q: got %.200s, want an error with %q", c[1], got, c[2])
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got, err := document.Split(ctx, "a.md", []byte("x"), document.Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v and %v, want the context's error", got, err)
	}
}

func TestSplit_pdf(t *testing.T) {
	harness.Needs(t, "pdftotext")
	lamp := fixture(t, "lamp.pdf")
	for _, c := range [][2]string{
		{lamp, "@Garnet lamp > Warranty > Claims\n"},
		{lamp, "Shade 12 €"},
		{lamp[:2000], "damaged"},
		{lamp[:300] + strings.Repeat("\xff", 50) + lamp[350:], "damaged"},
		{fixture(t, "encrypted.pdf"), "encrypted"},
		{fixture(t, "scanned.pdf"), "OCR"},
	} {
		if got := fmt.Sprint(split(t, "a.pdf", c[0])); !strings.Contains(got, c[1]) {
			t.Errorf("got %q, want %q", got, c[1])
		}
	}
}

// Every part of a table has its header, and a new row changes only the passages near it.
func TestSplit_tables(t *testing.T) {
	for _, c := range [][4]string{
		{"a.csv", "Prices;\n\nPart;Price\n", "lamp %d;1,50\n"},
		{"a.txt", "Part\tPrice\n", "lamp %d\t1\n"},
		{"a.md", "Prices:\nPart | Price\n--|--\n", "lamp %d | 1\n"},
		{"a.html", "<table><tr><td>Part<td>Price", "<tr><td>lamp %d<td>1"},
		{"xml.docx", "<tbl><tr><tc><t>Part</t></tc><tc><t>Price</t></tc></tr>", "<tr><tc><t>lamp %d</t></tc></tr>", "</tbl>"},
	} {
		rows, changed := numbered(c[2], 3000)+c[3], 0
		before := split(t, c[0], c[1]+rows)
		for _, p := range split(t, c[0], c[1]+numbered(c[2], 3)+rows) {
			if strings.Count(p, "Part | Price") != 1 {
				t.Fatalf("%s: got %.80q, want one header", c[0], p)
			}
			if !slices.Contains(before, p) {
				changed++
			}
		}
		if changed > 3 {
			t.Errorf("%s: %d of %d passages changed, want at most 3", c[0], changed, len(before))
		}
	}
}

// Ten times the input would allocate a hundred times as much if a parser were quadratic. The bound
// leaves room for the steps in which slices grow.
func TestSplit_linear(t *testing.T) {
	for name, parts := range map[string][]string{
		"a.md": {
			"# H%d\n\nText.\n", "> ", "- ", "[a](<b", "*a_b", "a <!-- <b> ", "`` `a` <",
			"[%d]: x\n", "- a\n\n", "<p>a\n\n", "1<sup>2</sup>",
		},
		"a.html":   {"<h1>%d</h1><p>Text.", "<p><b id=%d>x", "<div>", "<table>x", "x</q>", "<p><s hidden id=%d>x"},
		"a.csv":    {"%d;b\n", `"a,`},
		"xml.docx": {"<p><r><t>%d</t></r></p>"},
	} {
		for _, part := range parts {
			cost := func(n int) (uint64, time.Duration) {
				var before, after runtime.MemStats
				content := pack(name, numbered(part, n)+"x")
				runtime.ReadMemStats(&before)
				start := time.Now()
				_, _ = document.Split(t.Context(), name, content, document.Options{})
				runtime.ReadMemStats(&after)
				return after.TotalAlloc - before.TotalAlloc, time.Since(start)
			}
			small, short := cost(2000)
			large, long := cost(20_000)
			t.Logf("%s %q: %v and %v, %.1f times the allocation", name, part, short, long, float64(large)/float64(small))
			if large > 20*small {
				t.Errorf("%s %q: allocated %d bytes, want at most 20 times %d", name, part, large, small)
			}
		}
	}
}

// Passages are short and valid, and those of a plain text have everything but white space.
func FuzzSplit(f *testing.F) {
	for _, seed := range []string{
		"a", "# ", "word ", "字", "One. ", "# h\n", "p\n\n", "```\n", " ", "h\n==\n", "---\na\n", "a|b\n-|-\n",
		"<table><td rowspan=2>a<tr>", "<tbl><tr><tc><vMerge/><t>a</t></tc></tr></tbl>", "sep=;\n", "> - <p>\n",
	} {
		f.Add(seed, uint16(1000))
	}
	for _, seed := range []string{
		"<style>p > .a{top:1}</style><ol><li class=a>1<sup>2<s>3</s></sup><math><mfrac><mn>1",
		`<abstractNum><lvl><lvlText val="%1"/></lvl></abstractNum><num numId="1"/><p><numId val="1"/><t>a</t></p>`,
		`<p><buAutoNum type="romanUcPeriod"/><oMath><rad><deg/><e><sym char="F0"/></e></rad></oMath><txbxContent/></p>`,
		"\"a\" b,\"c\n",
	} {
		f.Add(seed, uint16(2))
	}
	f.Fuzz(func(t *testing.T, part string, times uint16) {
		text := strings.Repeat(part[:min(len(part), 200)], int(times%1024))
		for _, name := range []string{"a.txt", "a.md", "a.html", "a.csv", "xml.docx"} {
			converted, err := document.Split(t.Context(), name, pack(name, text), document.Options{})
			var all strings.Builder
			for _, p := range converted.Passages {
				if all.WriteString(p.Text); len(p.Text) > 2048 || p.Text == "" || !utf8.ValidString(p.Text+p.Section) {
					t.Fatalf("%s: got %d bytes, want 1 to 2048 of UTF-8: %q", name, len(p.Text), p.Text)
				}
			}
			plain := name == "a.txt" && err == nil && utf8.ValidString(text) && !strings.ContainsAny(text, "\x00\x1a\ufeff\t<:")
			if got, want := strings.Join(strings.Fields(all.String()), ""), strings.Join(strings.Fields(text), ""); plain && got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

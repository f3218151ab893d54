package document_test

import (
	"archive/zip"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/agent/document/cellformat"
)

// zipParts are the files of an archive, by name.
type zipParts map[string]string

func (parts zipParts) zipped() string {
	var content strings.Builder
	archive := zip.NewWriter(&content)
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		header := &zip.FileHeader{Name: name}
		if len(parts[name]) > 64<<10 {
			header.Method = zip.Deflate
		}

		part, _ := archive.CreateHeader(header)
		_, _ = io.WriteString(part, parts[name])
	}

	archive.Close()
	return content.String()
}

func unzipped(t *testing.T, content string) zipParts {
	archive, err := zip.NewReader(strings.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}

	parts := make(zipParts)
	for _, part := range archive.File {
		text, err := fs.ReadFile(archive, part.Name)
		if err != nil {
			t.Fatal(err)
		}
		parts[part.Name] = string(text)
	}
	return parts
}

// relate returns a list of relationships from pairs of a kind and a target. The target is also the ID.
func relate(pairs ...string) string {
	list := ""
	for pair := range slices.Chunk(pairs, 2) {
		list += fmt.Sprintf(`<Relationship Type="x/%s" Target=%q Id=%[2]q/>`, pair[0], pair[1])
	}
	return "<Relationships>" + list + "</Relationships>"
}

// outcome returns the texts of a file's passages and then its warnings, or the error. It checks the
// limits of each passage.
func outcome(t *testing.T, name, content string) string {
	t.Helper()
	converted, err := document.Split(t.Context(), name, []byte(content), document.Options{CellFormats: cellformat.New})
	if err != nil {
		return "error: " + err.Error()
	}

	var lines []string
	for _, p := range converted.Passages {
		if len(p.Text) > 2048 || p.Text == "" || !utf8.ValidString(p.Text+p.Section) {
			t.Errorf("%s: got %q, want 1 to 2048 bytes of UTF-8", name, p.Text)
		}
		lines = append(lines, p.Text)
	}
	for _, warning := range converted.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	return strings.Join(lines, "\n")
}

// A binary file is named with the format to save it as, and a wrong extension doesn't hide a readable file.
func TestSplit_detectsFormats(t *testing.T) {
	const ole = "\xd0\xcf\x11\xe0\x00"
	stream := func(name string) string { return ole + strings.Join(strings.Split(name, ""), "\x00") }

	for _, c := range []struct{ name, content, want string }{
		{"a.doc", ole, "Word's old format; save it as DOCX"},
		{"a.XLS", ole, "Excel's old format; save it as XLSX"},
		{"a.ppt", ole, "save it as PPTX"},
		{"a.msg", ole, "Outlook message; save it as EML"},
		{"a.xlsx", stream("Workbook"), "Excel's old format"},
		{"a.xlsx", stream("EncryptedPackage"), "is an encrypted"},
		{"a.xlsx", "", "empty"},
		{"a.xlsx", fixture(t, "prices.xlsx")[:900], "damaged"},
		{"a.xlsx", zipParts{"_rels/.rels": relate("officeDocument", "xl/workbook.bin")}.zipped(), "Excel's binary format"},
		{"a.odt", zipParts{"content.xml": ""}.zipped(), "OpenDocument text; save it as DOCX"},
		{"a", zipParts{"mimetype": "application/vnd.oasis.opendocument.spreadsheet"}.zipped(), "save it as XLSX"},
		{"a.zip", zipParts{"a.txt": "x"}.zipped(), "an archive; unpack it"},
		{"a.txt", "\x89PNG\r\n\x1a\n\x00", "an image"},
		{"a.mov", strings.Repeat("\x00", 17<<20), "a recording"},
		{"a.bin", "\x01\x00\x00\xff\x02", "unknown binary format; save it as"},
		{"a.xls", "<html><table><tr><td>a<td>b", "| a | b |"},
		{"credentials.xlsx", fixture(t, "prices.xlsx"), "credential file"},
		{"a.txt", "From: Ann\nMIME-Version: 1.0\nContent-Type: multipart/mixed\n\nOur headers.", "Our headers.\nwarning:"},
		{"a.docx", zipParts{"word/numbering.xml": "<", "word/document.xml": "<p><t>Due.</t></p>"}.zipped(), "Due.\nwarning:"},
		{"a.doc", "BMW parts", "BMW parts"},
		{"a.xls", fixture(t, "prices.xlsx"), "| Lamp | 12.5 |"},
		{"a.doc", fixture(t, "lamp.docx"), "five years"},
	} {
		if got := outcome(t, c.name, c.content); !strings.Contains(got, c.want) {
			t.Errorf("%s, %.20q: got %q, want %q", c.name, c.content, got, c.want)
		}
	}
}

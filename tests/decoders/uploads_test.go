package decoders_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/agent/document/cellformat"
	"github.com/nexixai/agentos/agent/tool/rest/openapi"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/tests/form"
)

// A reader builds a tree, which costs some hundred bytes for each element, but refuses a document
// with too many elements. So each has a row below that limit, and a row with the largest upload.
const (
	uploadSize    = 100 << 10
	largestUpload = 15 << 20
)

// A new format of documents must not bring a reader without a bound.
func TestRows_EveryDocumentFormat(t *testing.T) {
	sources, err := filepath.Glob("../../agent/document/internal/*/*.go")
	if err != nil || len(sources) == 0 {
		t.Fatalf("found no readers: %v", err)
	}

	rows := uploadRows(t)
	reader := regexp.MustCompile(`(?m)^func (?:Read|(?:\(.*\) )?Read([A-Z]+))\(`)
	for _, source := range sources {
		text, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range reader.FindAllSubmatch(text, -1) {
			format := strings.TrimSpace(filepath.Base(filepath.Dir(source)) + " " + strings.ToLower(string(match[1])))
			if !hasRow(rows, "document "+format) {
				t.Errorf("the format %s has no row", format)
			}
		}
	}
}

// texts returns an input for each pattern, in which the part between « and » is repeated.
func texts(patterns ...string) []input { return textsOf(uploadSize, patterns...) }

func textsOf(size int, patterns ...string) (inputs []input) {
	for _, pattern := range patterns {
		before, rest, _ := strings.Cut(pattern, "«")
		piece, after, _ := strings.Cut(rest, "»")
		text := before + strings.Repeat(piece, size/len(piece)) + after
		inputs = append(inputs, input{strconv.Quote(pattern), []byte(text)})
	}
	return inputs
}

// archives returns each input as a part of an uncompressed ZIP file, so that its size is that of the XML.
func archives(t *testing.T, others map[string]string, part string, inputs []input) []input {
	for i, in := range inputs {
		var content bytes.Buffer
		archive := zip.NewWriter(&content)
		add := func(name, text string) {
			w, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store})
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.WriteString(w, text) // to memory
		}

		add(part, string(in.data))
		for name, text := range others {
			if name != part {
				add(name, text)
			}
		}
		if err := archive.Close(); err != nil {
			t.Fatal(err)
		}
		inputs[i].data = content.Bytes()
	}
	return inputs
}

// relationships returns the references of an Office part, from pairs of a kind and a target.
func relationships(pairs ...string) string {
	var text strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		fmt.Fprintf(&text, `<Relationship Id=%q Type=%q Target=%q/>`, pairs[i], pairs[i], pairs[i+1])
	}
	return "<Relationships>" + text.String() + "</Relationships>"
}

func splitting(name string) func(*testing.T, []byte) {
	return func(t *testing.T, data []byte) {
		_, _ = document.Split(t.Context(), name, data, document.Options{Upload: true, CellFormats: cellformat.New})
	}
}

// uploadRows returns the decoders of uploaded files.
func uploadRows(t *testing.T) []row {
	const mail = "From: a@example.com\nTo: b@example.com\nSubject: a\nMIME-Version: 1.0\n"
	decodeText := func(_ *testing.T, data []byte) { _, _ = textfile.DecodeAs(data, "windows-1252") }

	return slices.Concat(officeRows(t), []row{
		{name: "text file", perByte: 10, decode: decodeText, inputs: texts("«a »", "«\xe9a »", "\xff\xfe«a\x00»")},
		{name: "document text", perByte: 20, decode: splitting("a.txt"), inputs: texts("«a »", "«\n»", "«a\n\n»", "«data:a,»")},
		{name: "document csv", perByte: 200, decode: splitting("a.csv"), inputs: texts(
			"«,»", "«a,»", "«a\n»", "«a,b\n»", "«\"»", "«\"a,\n»", "a,b\n«\"a\"b,c,d\n»",
		)},
		{name: "document markdown", perByte: 200, decode: splitting("a.md"), inputs: texts(
			"«# a\n»", "«- a\n»", "«>»", "«a\n\n»", "«a\n»", "«[»", "«*a»", "«`a»",
			"«[a]: b\n»", "a|b\n-|-\n«a|b\n»", "«<!--a-->b»",
		)},
		{name: "document webpage", perByte: 200, decode: splitting("a.html"), inputs: texts(
			"«<p>»", "«<p>a»", "«<div>»", "«<b>a»", "<p «a »>", "<table>«<td>»",
			"<style>«a{display:none}»</style>", "<style>«a,»b{display:none}</style>", "<style>«a »b{display:none}</style>",
			`<p class="«a »">a`, `<p style="«a:b;»">a`, "«&amp;»", "«<h1>a</h1>»",
		)},
		{name: "document email", perByte: 200, decode: splitting("a.eml"), inputs: texts(
			mail+"«a:b\n»\na", mail+"Cc: «a@b,»\n\na", mail+"\n«> a\n»", mail+"Cc: «=?utf-8?q?a?= »\n\na",
			mail+"Content-Type: multipart/mixed; boundary=b\n\n«--b\n\na\n»--b--\n",
			mail+"«Content-Type: message/rfc822\n\n»a", mail+"Content-Type: text/plain«;a=b»\n\na",
			"«From a Mon Jan  1 00:00:00 2024\n"+mail+"\na\n\n»",
		)},
		// Each fragment of HTML has its own parser, whose buffers are freed before the next.
		{name: "document markdown fragments", perByte: 3000, decode: splitting("a.md"), inputs: textsOf(10<<10, "«<p>\n\n»")},
		{name: "document email fragments", perByte: 600, decode: splitting("a.eml"), inputs: texts(
			mail + "Content-Type: multipart/mixed; boundary=b\n\n«--b\nContent-Type: text/html\n\na\n»--b--\n",
		)},
		// A process of its own, with a limit on its memory, decodes the file.
		{name: "document pdf", perByte: 5, decode: splitting("a.pdf"), inputs: texts("%PDF-1.4\n«[»", "%PDF-1.4\n«<<>>»")},
		{name: "openapi schema", perByte: 800, decode: importOpenAPI, inputs: fill(
			`{"openapi":"3.0.0","paths":{"/":{"get":{"parameters":[{"name":"a","in":"query","schema":{"enum":HOLE}}]}}}}`, uploadSize,
		)},
		{name: "openapi", perByte: 300, decode: importOpenAPI, inputs: append(
			fill(`{"openapi":"3.0.0","a":HOLE}`, uploadSize),
			texts("a:\n«- a\n»", "«a:\n»", "a: [«a: b,»]", "a: «[»", "a: &a [b]\nc: [«*a,»]", "«---\n»", "a:\n«-\n»", "«#\n»")...,
		)},
	})
}

func largestUploadRows(t *testing.T) []row {
	form.RequireLong(t)
	largest := func(patterns ...string) []input { return textsOf(largestUpload, patterns...) }
	nestedLists := strings.Repeat("-\x00 \x00", 100) + "\n\x00" // in UTF-16

	return []row{
		{name: "document csv largest", perByte: 5, decode: splitting("a.csv"), inputs: largest("«,»", "«a\n»")},
		{name: "document markdown largest", perByte: 20, decode: splitting("a.md"), inputs: largest("«a\n»", "«<p>\n\n»")},
		{name: "document webpage largest", perByte: 20, decode: splitting("a.html"), inputs: largest(
			"«<p>»", "<table>«<tr><td colspan=60000>»",
		)},
		{name: "document office docx largest", perByte: 30, decode: splitting("a.docx"), inputs: archives(
			t, nil, "word/document.xml", largest("«<p/>»"),
		)},
		{name: "openapi largest", perByte: 5, decode: importOpenAPI, inputs: largest(
			"[«0,»0]", "«a:\n»", "«a:\u0085»", "«a:\u2028»", "«a:\u2029»", "\xff\xfe«"+nestedLists+"»",
		)},
	}
}

func importOpenAPI(_ *testing.T, data []byte) {
	if d, err := openapi.ParseUpload("a.yaml", data); err == nil {
		_, _ = d.Import(openapi.Options{ToolID: "tool.a", URL: toolURL})
	}
}

func officeRows(t *testing.T) []row {
	const namespace = ` xmlns:r="r"`
	word := map[string]string{"word/document.xml": "<p><t>a</t></p>"}
	workbook := map[string]string{
		"_rels/.rels":                relationships("officeDocument", "xl/workbook.xml"),
		"xl/_rels/workbook.xml.rels": relationships("worksheet", "sheet.xml", "styles", "styles.xml", "sharedStrings", "texts.xml"),
		"xl/workbook.xml":            `<workbook` + namespace + `><sheets><sheet name="a" r:id="worksheet"/></sheets></workbook>`,
		"xl/sheet.xml":               "<worksheet><sheetData><row><c><v>1</v></c></row></sheetData></worksheet>",
		"xl/styles.xml":              "<styleSheet/>",
		"xl/texts.xml":               "<sst/>",
	}
	presentation := map[string]string{
		"_rels/.rels":                     relationships("officeDocument", "ppt/presentation.xml"),
		"ppt/_rels/presentation.xml.rels": relationships("slide", "slide.xml"),
		"ppt/presentation.xml":            `<p` + namespace + `><sldIdLst><sldId r:id="slide"/></sldIdLst></p>`,
	}
	const sheet, sheetEnd = "<worksheet><sheetData>", "</sheetData></worksheet>"

	return []row{
		{name: "document office docx", perByte: 200, decode: splitting("a.docx"), inputs: append(
			archives(t, word, "word/document.xml", texts(
				"«<p/>»", "«<p><t>a</t></p>»", "«<p>»", `<p «a="" »/>`, "<tbl><tr>«<tc/>»</tr></tbl>",
			)),
			archives(t, word, "word/numbering.xml", texts("<n>«<abstractNum><lvl/></abstractNum>»</n>"))...,
		)},
		{name: "document office xlsx", perByte: 100, decode: splitting("a.xlsx"), inputs: slices.Concat(
			archives(t, workbook, "xl/sheet.xml", texts(
				sheet+"«<row/>»"+sheetEnd, sheet+"«<row><c><v>1</v></c></row>»"+sheetEnd,
				sheet+`«<row><c r="XFD1"><v>1</v></c></row>»`+sheetEnd,
				`<worksheet><mergeCells>«<mergeCell ref="A1:XFD99999"/>»</mergeCells></worksheet>`,
			)),
			archives(t, workbook, "xl/texts.xml", texts("<sst>«<si/>»</sst>", "<sst><si>«<r><t>a</t></r>»</si></sst>")),
			archives(t, workbook, "xl/styles.xml", texts("<styleSheet><cellXfs>«<xf/>»</cellXfs></styleSheet>")),
		)},
		{name: "document office pptx", perByte: 160, decode: splitting("a.pptx"), inputs: archives(t, presentation, "ppt/slide.xml", texts(
			"<sld>«<sp/>»</sld>", "<sld><sp>«<p><r><t>a</t></r></p>»</sp></sld>", "<sld><tbl><tr>«<tc/>»</tr></tbl></sld>",
		))},
	}
}

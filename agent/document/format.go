package document

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/credential"
	"github.com/nexixai/agentos/agent/document/internal/email"
	"github.com/nexixai/agentos/agent/document/internal/office"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/pdf"
)

// What files begin with. Office uses OLE compound files for its old formats, and for encryption.
const (
	zipSignature = "PK\x03\x04"
	oleSignature = "\xd0\xcf\x11\xe0"
)

var (
	wordExtensions   = strings.Fields(".docx .docm .dotx")
	officeExtensions = strings.Fields(".xlsx .xlsm .xltx .xltm .pptx .pptm .ppsx .potx")
)

// conversion chooses the reader for one file.
type conversion struct {
	s        *passage.Splitter
	optional bool // see Document.Optional
}

// read passes a file to the reader of its format. The content counts for more than the name: many
// programs export HTML or CSV as ".xls".
func (c *conversion) read(ctx context.Context, content []byte, o Options) error {
	extension := strings.ToLower(path.Ext(c.s.Name()))
	switch {
	case credential.IsFileName(c.s.Name()):
		return ErrCredentials
	case len(content) > MaxFile:
		return fmt.Errorf("the file must be at most %d MiB", MaxFile>>20)
	case extension == ".pdf", bytes.HasPrefix(content, []byte("%PDF-")):
		return pdf.Read(ctx, c.s, content)
	case slices.Contains(wordExtensions, extension):
		return office.ReadDOCX(c.s, content)
	case bytes.HasPrefix(content, []byte(zipSignature)):
		return c.zipFile(extension, content, o)
	case bytes.HasPrefix(content, []byte(oleSignature)):
		return unsupported(oleExtension(extension, content), content)
	case len(content) == 0 && slices.Contains(officeExtensions, extension):
		return errors.New("the file is empty")
	case len(content) > passage.MaxText && isBinary(content):
		return unsupported(extension, content)
	case len(content) > passage.MaxText:
		return fmt.Errorf("a file other than PDF, DOCX, XLSX or PPTX must be at most %d MiB", passage.MaxText>>20)
	case email.Detect(extension, content):
		err := email.Read(c.s, content, o.Charset)
		mayQuoteMail := extension == ".txt" || extension == ".md"
		if !mayQuoteMail || !errors.Is(err, email.ErrDamaged) {
			return err
		}

		c.s.ClearOmissions()
		c.s.Warn("the text begins like a mail that can't be decoded, so it is stored as it is")
	}
	return readText(c.s, extension, content, o.Charset)
}

// zipFile reads a ZIP file according to its main part.
func (c *conversion) zipFile(extension string, content []byte, o Options) error {
	a, err := office.Open(c.s, content)
	if err != nil {
		return err
	}

	main, err := a.MainPart()
	if err != nil {
		return err
	}

	c.optional = true
	switch {
	case strings.HasSuffix(main, "workbook.bin"):
		return unsupported(".xlsb", content)
	case strings.HasPrefix(main, "xl/"), path.Base(main) == "workbook.xml":
		return readWorkbook(a, main, o.CellFormats)
	case strings.HasPrefix(main, "ppt/"):
		return a.ReadPPTX(main)
	case strings.HasPrefix(main, "word/"):
		return office.ReadDOCX(c.s, content)
	}

	// OpenDocument begins with its media type, uncompressed.
	for kind, actual := range map[string]string{"text": ".odt", "spreadsheet": ".ods", "presentation": ".odp"} {
		if bytes.Contains(content[:min(len(content), 128)], []byte("opendocument."+kind)) {
			return unsupported(actual, content)
		}
	}
	return unsupported(extension, content)
}

// oleExtension returns the extension that fits the names of a compound file's streams. A known
// extension stays, because a file can have the streams of the files that it embeds.
func oleExtension(extension string, content []byte) string {
	if !slices.Contains(officeExtensions, extension) && describe(extension) != "" {
		return extension
	}

	for _, stream := range []struct{ name, extension string }{
		{"__substg1.0_", ".msg"},
		{"EncryptedPackage", "encrypted"},
		{"PowerPoint Document", ".ppt"},
		{"WordDocument", ".doc"},
		{"Workbook", ".xls"},
	} {
		inUTF16 := strings.Join(strings.Split(stream.name, ""), "\x00")
		if bytes.Contains(content, []byte(inUTF16)) {
			return stream.extension
		}
	}
	return extension
}

// binaryFormats describe the formats that can't be loaded. Each is known by extensions, by media
// types, or by the first half of a media type.
var binaryFormats = []struct{ names, description string }{
	{".doc .dot", "a document in Word's old format; save it as DOCX"},
	{".xls .xlt", "a workbook in Excel's old format; save it as XLSX"},
	{".xlsb", "a workbook in Excel's binary format; save it as XLSX"},
	{".ppt .pps .pot", "a presentation in PowerPoint's old format; save it as PPTX"},
	{"encrypted", "an encrypted Office document; save a copy without a password"},
	{strings.Join(officeExtensions, " "), "a damaged or encrypted Office document; save it again, without a password"},
	{".odt .ott", "an OpenDocument text; save it as DOCX"},
	{".ods .ots", "an OpenDocument spreadsheet; save it as XLSX"},
	{".odp .otp", "an OpenDocument presentation; save it as PPTX"},
	{".pages", "a Pages document; save it as DOCX"},
	{".numbers", "a Numbers spreadsheet; save it as XLSX"},
	{".wpd .wps", "a WordPerfect or Works document; save it as DOCX"},
	{".msg .oft", "an Outlook message; save it as EML"},
	{".pst .ost", "an Outlook mailbox; save its messages as EML"},
	{".one", "a OneNote notebook; save it as DOCX or PDF"},
	{".odg .vsd .vsdx .dwg", "a drawing; save it as PDF"},
	{".xps .oxps .pub .indd .djvu application/postscript", "a page layout; save it as PDF"},
	{".epub .mobi .azw3 .chm", "an e-book; save it as HTML or PDF"},
	{".db .sqlite .sqlite3 .mdb .accdb .dbf .parquet .avro", "a database or a data set; save its tables as CSV"},
	{"image .tif .tiff .heic .avif .psd", "an image; recognise its text with OCR, and save that as PDF or text"},
	{"audio video application/ogg .mp3 .m4a .flac .mov", "a recording; save a transcript as text"},
	{
		"application/zip application/x-gzip application/x-rar-compressed .7z .tar .bz2 .xz .zst",
		"an archive; unpack it, and load its files",
	},
	{"font", "a font, which has no text to load"},
	{"application/wasm .exe .dll .so .dylib .class .pyc", "a program, which has no text to load"},
}

func describe(name string) string {
	for _, format := range binaryFormats {
		if slices.Contains(strings.Fields(format.names), name) {
			return format.description
		}
	}
	return ""
}

// isBinary reports whether a file doesn't begin like a text. A signature alone is too weak: a
// bitmap's is "BM".
func isBinary(content []byte) bool {
	return hasControls(content) && !strings.HasPrefix(http.DetectContentType(content), "text/")
}

func hasControls(content []byte) bool {
	return slices.ContainsFunc(content[:min(len(content), 512)], func(b byte) bool { return b < '\t' })
}

// unsupported returns an error that says what a binary file is, and what to save it as.
func unsupported(extension string, content []byte) error {
	unknown := errors.New("the file has an unknown binary format; save it as PDF, DOCX, XLSX, PPTX or plain text")
	return cmp.Or(describeBinary(extension, content), unknown)
}

// describeBinary is unsupported for the known formats. It returns nil for others.
func describeBinary(extension string, content []byte) error {
	mediaType := http.DetectContentType(content)
	for _, name := range []string{extension, mediaType, path.Dir(mediaType)} {
		if description := describe(name); description != "" {
			return errors.New("the file is " + description)
		}
	}
	return nil
}

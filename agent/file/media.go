package file

import (
	"bytes"
	"mime"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/textfile"
)

// The media types of files whose content isn't recognised.
const (
	plainText = "text/plain"
	anyBytes  = "application/octet-stream"
)

// signatures are the first bytes of the formats that models take. What they say is believed more than a name or a header: services refuse
// an image of another type than announced.
var signatures = [...]struct{ prefix, mediaType string }{
	{"\x89PNG\r\n\x1a\n", "image/png"},
	{"\xff\xd8\xff", "image/jpeg"},
	{"GIF87a", "image/gif"},
	{"GIF89a", "image/gif"},
	{"%PDF-", "application/pdf"},
}

// inspector finds out what a file is from its bytes, which arrive in pieces.
type inspector struct {
	declared, name string // the media type and the name that the uploader gives

	head     []byte // the first bytes
	rest     []byte // the beginning of a character at the end of the last piece
	binary   bool   // the bytes can't be a text in UTF-8
	controls bool   // they can't be one in a legacy charset either
	escapes  bool   // they have ESC, with which ISO-2022-JP leaves ASCII

	charset   string // as it is declared
	inMarkup  bool   // the content declares the charset
	converted *textfile.Checker
}

// headBytes is how much of a file its format shows in.
const headBytes = 16

// add inspects the next piece. Only the first piece of HTML or XML can declare a charset.
func (i *inspector) add(piece []byte) {
	if i.converted == nil {
		i.charset, i.inMarkup = i.declaredCharset(piece)
		i.converted = textfile.NewChecker(i.charset)
	}
	if missing := headBytes - len(i.head); missing > 0 {
		i.head = append(i.head, piece[:min(missing, len(piece))]...)
	}

	i.controls = i.controls || hasControls(piece)
	i.escapes = i.escapes || bytes.IndexByte(piece, '\x1b') >= 0
	if !i.binary {
		i.checkUTF8(piece)
	}
	if i.charset != "" || i.isWide() {
		i.converted.Add(piece)
	}
}

func (i *inspector) isUTF8() bool { return !i.binary && len(i.rest) == 0 }

// isWide reports whether the file has the byte order mark of UTF-16.
func (i *inspector) isWide() bool {
	return bytes.HasPrefix(i.head, []byte("\xff\xfe")) || bytes.HasPrefix(i.head, []byte("\xfe\xff"))
}

func (i *inspector) checkUTF8(piece []byte) {
	if bytes.IndexByte(piece, 0) >= 0 {
		i.binary = true
		return
	}
	for len(i.rest) > 0 && len(piece) > 0 && !utf8.FullRune(i.rest) { // the character that the last piece ended in
		i.rest, piece = append(i.rest, piece[0]), piece[1:]
	}
	if len(i.rest) > 0 && utf8.FullRune(i.rest) {
		i.binary = !utf8.Valid(i.rest)
		i.rest = nil
	}
	end := len(piece)
	for back := 1; back < utf8.UTFMax && back <= len(piece); back++ {
		if at := len(piece) - back; utf8.RuneStart(piece[at]) {
			if !utf8.FullRune(piece[at:]) {
				end = at
			}
			break
		}
	}
	i.binary = i.binary || !utf8.Valid(piece[:end])
	i.rest = append(i.rest, piece[end:]...)
}

// mediaType returns the type of the bytes that were added. What they don't show is taken from the type that the uploader declares, and from
// the file's name.
func (i *inspector) mediaType() string {
	head := string(i.head)
	for _, s := range signatures {
		if strings.HasPrefix(head, s.prefix) {
			return s.mediaType
		}
	}
	if len(head) >= 12 && head[:4] == "RIFF" && head[8:12] == "WEBP" {
		return "image/webp"
	}
	said := typeOf(i.declared, i.name)
	switch text := i.isWide() || i.isUTF8(); {
	case text && IsText(said):
		return said
	case text:
		return plainText
	case IsText(said) || recognised(said): // it isn't what it's called
		return anyBytes
	}
	return said
}

// typeOf returns the media type that the uploader declares or, if that says nothing, the one that the name suggests.
func typeOf(declared, name string) string {
	media, _, err := mime.ParseMediaType(declared)
	switch {
	case err != nil, len(media) > maxMediaType, media == anyBytes, media == "application/x-www-form-urlencoded": // the last is what curl says of everything
	case strings.Count(media, "/") == 1:
		return media
	}
	dot := strings.LastIndexByte(name, '.')
	if known := extensions()[strings.ToLower(name[dot+1:])]; dot >= 0 && known != "" {
		return known
	}
	return anyBytes
}

// extensions returns the types of files by the ends of their names. The table of the operating system differs between nodes.
func extensions() map[string]string {
	const openDocument = "application/vnd.oasis.opendocument."
	return map[string]string{
		"txt": plainText, "log": plainText, "md": "text/markdown", "csv": "text/csv", "tsv": "text/tab-separated-values", "html": "text/html",
		"htm": "text/html", "xml": "application/xml", "json": "application/json", "jsonl": "application/jsonl", "yaml": "application/yaml",
		"yml": "application/yaml", "svg": "image/svg+xml",
		"docx": officeTypes + "wordprocessingml.document", "xlsx": officeTypes + "spreadsheetml.sheet",
		"pptx": officeTypes + "presentationml.presentation",
		// Only outside agents take these.
		"doc": "application/msword", "xls": "application/vnd.ms-excel",
		"odt": openDocument + "text", "ods": openDocument + "spreadsheet", "zip": "application/zip",
		"mp3": "audio/mpeg", "wav": "audio/wav", "mp4": "video/mp4", "tif": "image/tiff", "tiff": "image/tiff",
	}
}

func recognised(mediaType string) bool {
	for _, s := range signatures {
		if s.mediaType == mediaType {
			return true
		}
	}
	return mediaType == "image/webp"
}

// IsImage reports whether a media type is that of an image which models take.
func IsImage(mediaType string) bool {
	return strings.HasPrefix(mediaType, "image/") && recognised(mediaType)
}

// IsText reports whether a media type is that of a text.
func IsText(mediaType string) bool {
	switch mediaType {
	case "application/json", "application/jsonl", "application/xml", "application/yaml", "application/x-yaml", "application/javascript", "application/sql",
		"application/toml", "application/x-sh":
		return true
	}
	return strings.HasPrefix(mediaType, "text/") || strings.HasSuffix(mediaType, "+xml") || strings.HasSuffix(mediaType, "+json")
}

// IsMarkup reports whether a media type is HTML or XML, whose content can declare its charset.
func IsMarkup(mediaType string) bool {
	return mediaType == "text/html" || strings.HasSuffix(mediaType, "/xml") || strings.HasSuffix(mediaType, "+xml")
}

// IsPDF reports whether a media type is that of a PDF.
func IsPDF(mediaType string) bool { return mediaType == "application/pdf" }

// Served returns the media type with which a browser gets the bytes: one that it shows or saves, and never executes.
func Served(mediaType string) string {
	switch {
	case recognised(mediaType):
		return mediaType
	case IsText(mediaType):
		return "text/plain; charset=utf-8"
	}
	return anyBytes
}

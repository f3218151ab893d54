package file

import (
	"mime"
	"strings"

	"golang.org/x/text/encoding/htmlindex"

	"github.com/nexixai/agentos/internal/textfile"
)

// western is what Excel and Notepad save in western Europe and America. The names ISO-8859-1 and
// US-ASCII stand for it too (WHATWG Encoding, section 4.2).
const western = "windows-1252"

// legacyText returns the media type and the charset of a text that isn't in UTF-8 and has no byte
// order mark. Both are "" for anything else.
func (i *inspector) legacyText(declared, name string) (mediaType, charset string) {
	head := string(i.head)
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"} {
		if strings.HasPrefix(head, mark) {
			return "", ""
		}
	}
	mediaType = typeOf(declared, name)
	if mediaType == "application/vnd.ms-excel" { // what browsers on Windows declare for CSV
		mediaType = typeOf("", name)
	}
	if !IsText(mediaType) || recognised(i.mediaType(declared, name)) {
		return "", ""
	}
	charset = western
	if _, parameters, _ := mime.ParseMediaType(declared); parameters["charset"] != "" {
		encoding, err := htmlindex.Get(parameters["charset"])
		if err != nil {
			return "", ""
		}
		charset, _ = htmlindex.Name(encoding)
	}
	isUTF8 := !i.binary && len(i.rest) == 0
	switch {
	case charset == "utf-8", charset == "replacement":
		return "", ""
	case charset == western && isUTF8: // libraries declare it by default, whatever they send
		return "", ""
	case i.controls && !strings.HasPrefix(charset, "utf-16"):
		return "", ""
	}
	return mediaType, charset
}

// hasControls reports whether a piece has control characters that no text contains.
func hasControls(piece []byte) bool {
	for _, b := range piece {
		if b < ' ' && (b < '\t' || b > '\r') && b != 0x1a && b != 0x1b {
			return true
		}
	}
	return false
}

// text returns the content of a text file in UTF-8.
func (f *File) text(content []byte) ([]byte, error) {
	if f.Charset == "" {
		return textfile.Decode(content), nil
	}
	encoding, err := htmlindex.Get(f.Charset)
	if err != nil {
		return nil, err
	}
	return encoding.NewDecoder().Bytes(content)
}

// ContentType returns the type with which the file's bytes are served; see Served.
func (f *File) ContentType() string {
	if f.Charset != "" {
		return plainText + "; charset=" + f.Charset
	}
	return Served(f.MediaType)
}

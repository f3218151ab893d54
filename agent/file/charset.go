package file

import (
	"bytes"
	"cmp"
	"errors"
	"mime"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
)

// western is what Excel and Notepad save in western Europe and America. The names ISO-8859-1 and
// US-ASCII stand for it too (WHATWG Encoding, section 4.2).
const western = "windows-1252"

// legacyText returns the media type and the charset of a text that isn't in UTF-8 and has no byte
// order mark. Both are "" for anything else. It refuses a text that declares no charset and doesn't
// read as a western one: short texts give too little evidence for choosing among the others.
func (i *inspector) legacyText(declared, name string) (mediaType, charset string, err error) {
	head := string(i.head)
	for _, mark := range []string{"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"} {
		if strings.HasPrefix(head, mark) {
			return "", "", nil
		}
	}
	mediaType = typeOf(declared, name)
	if mediaType == "application/vnd.ms-excel" { // what browsers on Windows declare for CSV
		mediaType = typeOf("", name)
	}
	if !IsText(mediaType) || recognised(i.mediaType(declared, name)) {
		return "", "", nil
	}
	charset = western
	_, parameters, _ := mime.ParseMediaType(declared)
	if parameters["charset"] != "" {
		encoding, err := htmlindex.Get(parameters["charset"])
		if err != nil {
			return "", "", nil
		}
		charset, _ = htmlindex.Name(encoding)
	}
	isUTF8 := !i.binary && len(i.rest) == 0
	switch {
	case charset == "utf-8", charset == "replacement":
		return "", "", nil
	case charset == western && isUTF8: // libraries declare it by default, whatever they send
		return "", "", nil
	case i.controls && !strings.HasPrefix(charset, "utf-16"):
		return "", "", nil
	case parameters["charset"] == "" && !i.spelling.western():
		return "", "", fault.New(fault.InvalidRequest,
			"Failed to decode %.200q as UTF-8 or Windows-1252. Save the file as UTF-8, or set its charset in the media type, "+
				"such as \"text/csv; charset=windows-1251\".",
			cmp.Or(name, "the file")).With("reason", ReasonCharset)
	}
	return mediaType, charset, nil
}

// ReasonCharset is the reason of the error for a text whose charset has to be declared.
const ReasonCharset = "charset"

// TextType returns the media type that declares a file as a text in a charset, or "" if that is unknown.
func TextType(name, charset string) string {
	if _, err := htmlindex.Get(charset); err != nil {
		return ""
	}
	mediaType := typeOf("", name)
	if !IsText(mediaType) {
		mediaType = plainText
	}
	return mime.FormatMediaType(mediaType, map[string]string{"charset": charset})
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

// ErrCharset is the error of DecodeText for a text whose charset has to be declared.
var ErrCharset = errors.New("the text must be in UTF-8, UTF-16 or Windows-1252, or have a declared charset")

// DecodeText returns a text in UTF-8, by the rules for uploaded files. charset may be empty, and
// applies only to a text that isn't Unicode.
func DecodeText(content []byte, charset string) (text []byte, err error) {
	text = textfile.Decode(content)
	valid, converted := utf8.Valid(text), len(text) != len(content)
	switch {
	case bytes.IndexByte(text, 0) >= 0, !valid && hasControls(text):
		return nil, errors.New("not a plain text file: it contains NUL or other control characters")
	case valid, converted:
		return text, textfile.Check(text)
	}
	var words spelling
	if words.add(text); charset == "" && !words.western() {
		return nil, ErrCharset
	}
	return (&File{Charset: cmp.Or(charset, western)}).text(text)
}

// ContentType returns the type with which the file's bytes are served; see Served.
func (f *File) ContentType() string {
	if f.Charset != "" {
		return plainText + "; charset=" + f.Charset
	}
	return Served(f.MediaType)
}

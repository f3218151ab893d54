package file

import (
	"cmp"
	"mime"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
)

// ReasonCharset is the reason of the error for a text whose charset has to be declared.
const ReasonCharset = "charset"

// declaredCharset returns the charset of a file's media type or, for HTML and XML, of its first bytes.
func (i *inspector) declaredCharset(head []byte) (charset string, inMarkup bool) {
	_, parameters, _ := mime.ParseMediaType(i.declared)
	if parameters["charset"] != "" {
		return parameters["charset"], false
	}
	if !IsMarkup(typeOf(i.declared, i.name)) {
		return "", false
	}
	return textfile.MarkupCharset(head), true
}

// describe sets the media type and the charset of the bytes that were added. It refuses a text that
// isn't UTF-8, has no byte order mark, and isn't valid in a declared charset.
func (i *inspector) describe(f *File) error {
	f.MediaType = i.mediaType()

	textType := typeOf(i.declared, i.name)
	if textType == "application/vnd.ms-excel" && IsText(typeOf("", i.name)) { // what browsers on Windows declare for CSV
		textType = typeOf("", i.name)
	}
	if !IsText(textType) || recognised(f.MediaType) {
		return nil
	}

	isUTF8 := i.isUTF8()
	charset := textfile.Effective(i.charset, isUTF8)
	isOverridden := strings.HasPrefix(string(i.head), "\ufeff") || i.isWide()
	hasShifts := charset == "iso-2022-jp" && i.escapes // its bytes are all valid in UTF-8
	isOutdated := i.inMarkup && isUTF8 && !hasShifts   // an editor has converted the file
	if isOverridden || isOutdated {
		charset = ""
	}

	isValid := isUTF8
	if charset != "" || i.isWide() {
		isValid = i.converted.Finish()
	}
	isNamedAsBinary := i.name != "" && !IsText(typeOf("", i.name))

	switch {
	case isValid && charset != "":
		f.MediaType = textType
		f.Charset = charset
		return nil
	case isValid:
		return nil
	}

	f.MediaType = anyBytes
	if i.controls && isNamedAsBinary { // a client's default media type
		return nil
	}
	return fault.New(fault.InvalidRequest,
		"The encoding of %.200q is not %s. Save the file as UTF-8, or set its charset in the media type, "+
			"such as \"text/csv; charset=windows-1252\".",
		cmp.Or(i.name, "the file"), cmp.Or(charset, "UTF-8, or UTF-16 with a byte order mark")).With("reason", ReasonCharset)
}

// TextType returns the media type that declares a file as a text in a charset, or "" if that is unknown.
// An Office file keeps its type, because one charset is given for all files of a form or a command.
func TextType(name, charset string) string {
	if textfile.Name(charset) == "" {
		return ""
	}
	mediaType := typeOf("", name)
	if IsOffice(mediaType) {
		return mediaType
	}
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
func (f *File) text(content []byte) []byte { return textfile.Convert(content, f.Charset) }

// ContentType returns the type with which the file's bytes are served; see Served.
func (f *File) ContentType() string {
	if f.Charset != "" {
		return plainText + "; charset=" + f.Charset
	}
	return Served(f.MediaType)
}

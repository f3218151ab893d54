package textfile

import (
	"bytes"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
)

// MarkupHead is the number of bytes within which HTML or XML declares its charset.
const MarkupHead = 4096

var markupCharset = regexp.MustCompile(`(?i)<(?:meta[^>]*charset|\?xml[^>]*encoding)\s*=\s*["']?([\w-]+)`)

// Name returns the standard name of a charset (WHATWG Encoding, section 4.2), or "" if the charset
// isn't supported.
func Name(charset string) string {
	encoding, err := htmlindex.Get(charset)
	if err != nil {
		return ""
	}

	name, _ := htmlindex.Name(encoding) // each encoding of the index has a name
	if name == "replacement" {
		return ""
	}
	return name
}

// Effective returns the name of the charset in which a text with this declaration is read, or "" for
// UTF-8. Valid UTF-8 stays UTF-8 if it is declared as Windows-1252, whose other names are ISO-8859-1
// and US-ASCII: those are the defaults of MIME (RFC 2046, section 4.1.2) and of Java's servlets.
func Effective(charset string, isUTF8 bool) string {
	name := Name(charset)
	isDefault := name == "windows-1252" && isUTF8
	if name == "utf-8" || isDefault {
		return ""
	}
	return name
}

// UnlessUTF8 returns charset, or "" if content is a text in UTF-8. It is for a charset that applies
// to many files, or that stays in a file when an editor converts the file.
func UnlessUTF8(content []byte, charset string) string {
	hasShifts := Name(charset) == "iso-2022-jp" && bytes.IndexByte(content, '\x1b') >= 0 // it has only ASCII bytes
	isWide := strings.HasPrefix(Name(charset), "utf-16") && bytes.IndexByte(content, 0) >= 0
	if hasShifts || isWide || !utf8.Valid(content) {
		return charset
	}
	return ""
}

// MarkupCharset returns the charset that the start of HTML or XML declares, or "". A declaration of
// Unicode says nothing: one that can be read as ASCII isn't in UTF-16.
func MarkupCharset(content []byte) string {
	match := markupCharset.FindSubmatch(content[:min(len(content), MarkupHead)])
	if match == nil {
		return ""
	}

	name := Name(string(match[1]))
	if strings.HasPrefix(name, "utf-") {
		return ""
	}
	return name
}

package ui

import (
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/web/console/internal/form"
)

// Encodings returns the choices for files that aren't Unicode.
func Encodings() []form.Option {
	return []form.Option{
		{Value: "", Label: "Unicode (UTF-8 or UTF-16)"},
		{Value: "windows-1252", Label: "Western (Windows-1252, ISO 8859-1)"},
		{Value: "iso-8859-15", Label: "Western (ISO 8859-15)"},
		{Value: "macintosh", Label: "Western (Mac Roman)"},
		{Value: "windows-1250", Label: "Central European (Windows-1250)"},
		{Value: "iso-8859-2", Label: "Central European (ISO 8859-2)"},
		{Value: "windows-1257", Label: "Baltic (Windows-1257)"},
		{Value: "windows-1251", Label: "Cyrillic (Windows-1251)"},
		{Value: "koi8-r", Label: "Cyrillic (KOI8-R)"},
		{Value: "windows-1253", Label: "Greek (Windows-1253)"},
		{Value: "windows-1254", Label: "Turkish (Windows-1254)"},
		{Value: "windows-1255", Label: "Hebrew (Windows-1255)"},
		{Value: "windows-1256", Label: "Arabic (Windows-1256)"},
		{Value: "windows-874", Label: "Thai (Windows-874)"},
		{Value: "windows-1258", Label: "Vietnamese (Windows-1258)"},
		{Value: "gb18030", Label: "Chinese, simplified (GB18030, GBK)"},
		{Value: "big5", Label: "Chinese, traditional (Big5)"},
		{Value: "shift_jis", Label: "Japanese (Shift JIS)"},
		{Value: "euc-jp", Label: "Japanese (EUC-JP)"},
		{Value: "euc-kr", Label: "Korean (EUC-KR)"},
		{Value: "utf-16le", Label: "UTF-16 LE without a byte order mark (Windows)"},
		{Value: "utf-16be", Label: "UTF-16 BE without a byte order mark"},
	}
}

// CheckEncoding returns an error unless a form's field "charset" is empty or names an encoding.
func CheckEncoding(charset string) error {
	if charset != "" && textfile.Name(charset) == "" {
		return fault.Invalid("charset", "The encoding must be a known character encoding, such as windows-1252 or shift_jis.")
	}
	return nil
}

package webpage

import "regexp"

var (
	htmlStart   = regexp.MustCompile(`(?i)^\s*(<\?xml[^>]*>\s*)?<(!doctype html|html)`)
	htmlCharset = regexp.MustCompile(`(?i)<(?:meta[^>]*charset|\?xml[^>]*encoding)\s*=\s*["']?([\w-]+)`)
)

// Detect reports whether a file is a page, by its extension or by its first bytes.
func Detect(extension string, head []byte) bool {
	return extension == ".html" || extension == ".htm" || extension == ".xhtml" || htmlStart.Match(head)
}

// DeclaredCharset returns the charset that the start of a page declares, or "".
func DeclaredCharset(content []byte) string {
	if match := htmlCharset.FindSubmatch(content[:min(len(content), 4096)]); match != nil {
		return string(match[1])
	}
	return ""
}

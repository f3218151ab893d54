package webpage

import "regexp"

var htmlStart = regexp.MustCompile(`(?i)^\s*(<\?xml[^>]*>\s*)?<(!doctype html|html)`)

// Detect reports whether a file is a page, by its extension or by its first bytes.
func Detect(extension string, head []byte) bool {
	return extension == ".html" || extension == ".htm" || extension == ".xhtml" || htmlStart.Match(head)
}

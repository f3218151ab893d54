// Package apidocs contains the API documentation page: Swagger UI and a few lines that point it to this node's own
// documents. Everything it needs is in the binary; it makes no requests to other hosts.
//
// The Swagger UI files in files/ are unmodified, and compressed where that makes them much smaller. fetch.sh names
// their version and downloads them again.
package apidocs

import (
	"embed"
	"fmt"
	"path"
	"strings"
)

//go:embed files
var files embed.FS

// Policy is the page's Content-Security-Policy header: it allows only content from the node itself, and no inline scripts or
// styles. (Images may be data: URLs, because Swagger UI's style sheet embeds its icons that way.)
const Policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// File is one file of the page.
type File struct {
	Name string // "" for the page itself, index.html
	// Text is the file's content. If the file is stored compressed, Gzip is set instead.
	Text, Gzip []byte
}

// Files returns all files of the page.
func Files() ([]File, error) {
	entries, err := files.ReadDir("files")
	if err != nil {
		return nil, fmt.Errorf("apidocs: %w", err)
	}
	var out []File
	for _, e := range entries {
		content, err := files.ReadFile(path.Join("files", e.Name()))
		if err != nil {
			return nil, fmt.Errorf("apidocs: %w", err)
		}
		name, compressed := strings.CutSuffix(e.Name(), ".gz")
		switch {
		case name == "index.html":
			out = append(out, File{Text: content})
		case compressed:
			out = append(out, File{Name: name, Gzip: content})
		default:
			out = append(out, File{Name: name, Text: content})
		}
	}
	return out, nil
}

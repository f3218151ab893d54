package api

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"

	"github.com/nexixai/agentos/api/internal/apidocs"
	"github.com/nexixai/agentos/api/internal/runbooks"
	"github.com/nexixai/agentos/docs"
	"github.com/nexixai/agentos/internal/fault"
)

// page is a static file that everybody may read.
type page struct {
	kind string // its media type
	gzip []byte // set when the file is kept compressed
	// load returns the whole file. Files are loaded on first use, as many of them are never requested.
	load func() (*loaded, error)
}

// loaded is a page's content and its ETag.
type loaded struct {
	text []byte
	etag string // without quotes
}

// pageRoutes returns the routes of the files that belong to the pages. The pages themselves are in the table of routes; these
// files are no operations of the API, and so are not in its documents.
func (s *Server) pageRoutes() []Route {
	var routes []Route
	for _, template := range []string{"/openapi/{name}/examples/{file}", "/docs/{file}", "/runbooks/", "/runbooks/{name}"} {
		routes = append(routes, Route{Method: http.MethodGet, Template: template, Open: true, serve: (*call).readPage})
	}
	return append(routes, Route{Method: http.MethodGet, Template: "/docs", Open: true, serve: (*call).toDocs})
}

// loadPages returns the pages by path.
func loadPages() (map[string]*page, error) {
	pages := make(map[string]*page)
	documents, err := docs.Files()
	if err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	for name, text := range documents {
		pages["/openapi/"+name] = newPage(name, func() ([]byte, error) { return text, nil })
	}
	for _, name := range docs.Names() {
		pages["/openapi/"+name+".yaml"] = newPage(name+".yaml", func() ([]byte, error) { return docs.Standalone(name) })
		pages["/docs/"+name+".yaml"] = newPage(name+".yaml", func() ([]byte, error) { return docs.Reading(name) })
	}
	files, err := apidocs.Files()
	if err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	for _, f := range files {
		p := newPage(f.Name, func() ([]byte, error) { return f.Text, nil })
		if f.Gzip != nil {
			p = newPage(f.Name, func() ([]byte, error) { return unpack(f.Gzip) })
			p.gzip = f.Gzip
		}
		pages["/docs/"+f.Name] = p
	}
	books, err := runbooks.Pages(docs.Runbooks())
	if err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	for name, text := range books {
		p := newPage(name, func() ([]byte, error) { return text, nil })
		if path.Ext(name) == "" {
			p.kind = pageKind("")
		}
		pages["/runbooks/"+name] = p
	}
	return pages, nil
}

func newPage(name string, read func() ([]byte, error)) *page {
	return &page{kind: pageKind(name), load: sync.OnceValues(func() (*loaded, error) {
		text, err := read()
		if err != nil {
			return nil, fmt.Errorf("api: failed to load page %s: %w", name, err)
		}
		sum := sha256.Sum256(text)
		return &loaded{text: text, etag: hex.EncodeToString(sum[:16])}, nil
	})}
}

func unpack(b []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// pageKind returns the media type of a page by its name. The HTML page has the name ""; files without an extension are licences.
func pageKind(name string) string {
	switch path.Ext(name) {
	case ".yaml":
		return "application/yaml"
	case ".json":
		return "application/json"
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".png":
		return "image/png"
	}
	if name == "" {
		return "text/html; charset=utf-8"
	}
	return "text/plain; charset=utf-8"
}

// readPage responds with the file at the request's path, compressed if the client accepts that, or with 304 if the client already
// has it.
func (c *call) readPage() error {
	pages, err := c.s.pages()
	if err != nil {
		return err
	}
	p := pages[c.Path]
	if p == nil {
		c.Audited = true // nobody was denied anything
		return fault.New(fault.NotFound, "There is no such path.")
	}
	whole, err := p.load()
	if err != nil {
		return err
	}
	body, etag := whole.text, `"`+whole.etag+`"`
	packed := p.gzip != nil && acceptsGzip(c.Request.Header.Values("Accept-Encoding"))
	if packed {
		body, etag = p.gzip, `"`+whole.etag+`-gzip"`
	}
	c.SetStandardHeaders()
	h := c.Writer.Header()
	h.Set("Cache-Control", "no-cache") // may be cached, but has to be revalidated by its ETag
	h.Set("ETag", etag)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Content-Security-Policy", apidocs.Policy)
	if p.gzip != nil {
		h.Set("Vary", "Accept-Encoding")
	}
	if c.NotModified(etag) {
		return nil
	}
	if packed {
		h.Set("Content-Encoding", "gzip")
	}
	return c.WriteBody(http.StatusOK, p.kind, body)
}

// toDocs redirects to /docs/, the only path of the page, because its files are below that path.
func (c *call) toDocs() error {
	c.SetStandardHeaders()
	c.Writer.Header().Set("Location", "docs/") // relative, so that it also works behind a path prefix
	return c.WriteBody(http.StatusPermanentRedirect, "text/plain; charset=utf-8", []byte("The page is at docs/.\n"))
}

// acceptsGzip reports whether this Accept-Encoding header allows gzip (RFC 9110, section 12.5.3).
func acceptsGzip(accept []string) bool {
	any := false
	for _, part := range strings.Split(strings.Join(accept, ","), ",") {
		coding, weight, _ := strings.Cut(part, ";")
		_, q, _ := strings.Cut(strings.ReplaceAll(weight, " ", ""), "=")
		refused := q != "" && strings.Trim(q, "0.") == ""
		switch coding = strings.TrimSpace(coding); {
		case strings.EqualFold(coding, "gzip"), strings.EqualFold(coding, "x-gzip"):
			return !refused
		case coding == "*":
			any = !refused
		}
	}
	return any
}

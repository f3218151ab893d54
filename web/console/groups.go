package console

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/web/console/internal/apiimport"
	"github.com/nexixai/agentos/web/console/internal/backends"
	"github.com/nexixai/agentos/web/console/internal/connections"
	"github.com/nexixai/agentos/web/console/internal/deletions"
	"github.com/nexixai/agentos/web/console/internal/documents"
	"github.com/nexixai/agentos/web/console/internal/partners"
	"github.com/nexixai/agentos/web/console/internal/targets"
	"github.com/nexixai/agentos/web/console/internal/toolcheck"
	"github.com/nexixai/agentos/web/console/internal/trends"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// groups returns the pages that have their own packages.
func groups() []ui.Group {
	converters := ui.NewConverters()
	return []ui.Group{
		backends.Group(), apiimport.Group(converters), documents.Group(converters), partners.Group(), trends.Group(),
		connections.Group(), targets.Group(), toolcheck.Group(), deletions.Group(),
	}
}

// allPages returns the pages of this package, and those of the groups.
func allPages() []page {
	all := slices.Clone(pages)
	for _, g := range groups() {
		for _, r := range g.Routes {
			patterns := []string{r.Pattern}
			if strings.HasPrefix(r.Pattern, "/") {
				patterns = []string{"GET " + r.Pattern, "POST " + r.Pattern}
			}
			for _, pattern := range patterns {
				all = append(all, page{pattern: pattern, files: r.Uploads, serve: func(q *request) error { return r.Serve(q.ui()) }})
			}
		}
	}
	return all
}

// ui returns the request as groups get it.
func (q *request) ui() *ui.Request {
	return &ui.Request{
		Request: q.r, API: q.api, TenantID: q.tenantID(), Organization: q.c.o.Organization,
		AdminAPI: q.c.o.Operators, AdminURL: q.c.o.AdminURL, May: q.rights().May, Show: q.showPage, Open: q.open,
		CellFormats:   q.c.o.CellFormats,
		UploadRefusal: q.uploadRefusal,
		Detour:        detour{q},
	}
}

func (q *request) showPage(p ui.Page) error {
	if p.Refusal != nil {
		q.refuse(p.Refusal)
	}
	return q.show(p.Template, p.Title, p.View)
}

// openedBy is the context key of the request that has opened a page.
type openedBy struct{}

// open responds with another page. Unlike a redirect, it can show notes.
func (q *request) open(address string, notes ...string) error {
	r, err := http.NewRequestWithContext(context.WithValue(q.r.Context(), openedBy{}, q), http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	if q.address = address; len(notes) > 0 {
		q.done = &done{Text: notes[0], Warnings: notes[1:]}
	}
	r.Header, r.RemoteAddr = q.r.Header, q.r.RemoteAddr
	q.c.mux.ServeHTTP(q.w, r)
	return nil
}

// Package documents has the console's pages that upload, list, search and delete documents. They are
// stored as "agentos memory load" stores them.
package documents

import (
	"cmp"
	"embed"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/docload"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

const (
	defaultNamespace = "documents"
	// listPages is how many pages of passages are read for one page of documents.
	listPages = 15
)

// Group returns the pages.
func Group(converters *ui.Converters) ui.Group {
	return ui.Group{Templates: templates, Routes: []ui.Route{
		{Pattern: "GET /documents", Serve: list},
		{Pattern: "POST /documents", Serve: remove},
		{Pattern: "/documents/new", Uploads: true, Serve: func(q *ui.Request) error { return upload(q, converters) }},
	}}
}

func pathOf(namespace string) string {
	return ui.Path("documents") + "?namespace=" + url.QueryEscape(namespace)
}

// listView is the view of documents.html.
type listView struct {
	Namespace, Search string
	// Tools has a search tool for each namespace that has any.
	Tools     map[string]string
	Documents []entry
	Results   []client.MemoryResult
	Next      string
}

type entry struct {
	// Hash is the first part of its passages' keys.
	Hash, Source string
	Passages     int
	// Partial says that another page may have more of its passages.
	Partial bool
	Updated time.Time
}

func searchTools(q *ui.Request) (byNamespace map[string]string, first string) {
	byNamespace = make(map[string]string)
	for pages, cursor := 0, ""; pages < listPages && q.May("agents:read"); pages++ {
		page, err := q.API.Tools().Page(q.Context(), cursor, client.MaxLimit)
		for _, t := range ui.Items(page, err) {
			if namespace := form.GetText(t.Config, "namespace"); t.Kind == "search" && namespace != "" {
				byNamespace[namespace], first = t.ID, cmp.Or(first, namespace)
			}
		}
		if err != nil || page.Next == "" {
			break
		}
		cursor = page.Next
	}
	return byNamespace, first
}

func list(q *ui.Request) (err error) {
	tools, first := searchTools(q)
	v := &listView{Namespace: cmp.Or(q.Query("namespace"), first, defaultNamespace), Search: q.Query("search"), Tools: tools}
	if v.Search != "" {
		v.Results, err = q.API.SearchMemory(q.Context(), v.Namespace, client.MemoryQuery{Query: v.Search, Limit: 10})
	} else {
		err = v.read(q)
	}
	if err != nil {
		return err
	}
	return q.Show(ui.Page{Template: "documents.html", Title: "Documents", View: v})
}

// read lists documents. The passages of each are adjacent in the order of keys.
func (v *listView) read(q *ui.Request) error {
	v.Next = q.Query("cursor")
	for pages := 0; pages == 0 || v.Next != "" && pages < listPages; pages++ {
		page, err := q.API.Memories(v.Namespace).Page(q.Context(), v.Next, client.MaxLimit)
		if err != nil {
			return err
		}
		for _, m := range page.Items {
			v.add(&m, q.Query("cursor") != "")
		}
		v.Next = page.Next
	}
	if n := len(v.Documents); n > 0 && v.Next != "" {
		v.Documents[n-1].Partial = true
	}
	slices.SortFunc(v.Documents, func(a, b entry) int { return strings.Compare(a.Source, b.Source) })
	return nil
}

func (v *listView) add(m *client.Memory, continued bool) {
	source := docload.Source(m.Key, m.Metadata)
	if source == "" {
		return
	}
	hash, _, _ := strings.Cut(m.Key, ".")
	if n := len(v.Documents); n == 0 || v.Documents[n-1].Hash != hash {
		v.Documents = append(v.Documents, entry{Hash: hash, Source: source, Partial: n == 0 && continued})
	}
	d := &v.Documents[len(v.Documents)-1]
	if d.Passages++; m.UpdatedAt.After(d.Updated) {
		d.Updated = m.UpdatedAt
	}
}

// remove deletes the passages of one document.
func remove(q *ui.Request) error {
	namespace, prefix := q.PostForm.Get("namespace"), q.PostForm.Get("hash")+"."

	var keys []string
	for m, err := range q.API.With(client.Call{Consistency: client.Linearizable}).Memories(namespace).All(q.Context()) {
		if err != nil {
			return err
		}
		if strings.HasPrefix(m.Key, prefix) && docload.Source(m.Key, m.Metadata) != "" {
			keys = append(keys, m.Key)
		}
	}

	if err := docload.Delete(q.Context(), q.API, namespace, keys); err != nil {
		return err
	}
	return q.Open(pathOf(namespace), "The document was deleted.")
}

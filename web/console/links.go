package console

import (
	"bytes"
	"context"
	"fmt"
	"html"
	"regexp"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// listingTimeout keeps a page from waiting for the catalog of a silent peer.
const listingTimeout = time.Second

// listing holds the IDs on the first page of a list.
type listing struct {
	ids []string
	// partial says that the list may have further IDs.
	partial bool
}

// exists reports whether a link to an object in a section of the console, such as "agents", would
// open. Runs, audit records and routes outlive the objects that they name.
//
// It reads each list once per request, because asking for a deleted object would leave a record in
// the audit log. An object that may be beyond the list's first page is assumed to exist.
func (q *request) exists(section, objectID string) bool {
	if section == "runs" || section == "files" { // these are too many to list
		r := q.rights()
		found := r.CanOpen == nil || r.CanOpen(q.r.Context(), section, objectID)
		return found && r.May("runs:read")
	}

	if q.listings == nil {
		q.listings = make(map[string]listing)
	}

	l, known := q.listings[section]
	if !known {
		l = q.listSection(section)
		q.listings[section] = l
	}
	return l.partial || slices.Contains(l.ids, objectID)
}

// runOrFileLink matches a link to a run or a file, and captures its class, section, ID and content.
// Only templates can produce a match, because all other text is escaped.
var runOrFileLink = regexp.MustCompile(`(?s)<a (?:class="([^"]*)" )?href="` + Root + `(runs|files)/([^"/?#]+)"[^>]*>(.*?)</a>`)

// unlinkMissing replaces each link to a run or a file that the reader can't open with the link's text.
// Retention deletes runs and files that almost any page may still name.
func (q *request) unlinkMissing(page []byte) []byte {
	return runOrFileLink.ReplaceAllFunc(page, func(link []byte) []byte {
		match := runOrFileLink.FindStringSubmatch(string(link))
		class, section, objectID, content := match[1], match[2], match[3], match[4]

		justListed := class == "row"
		if justListed || objectID == "new" {
			return link
		}
		if q.exists(section, objectID) {
			return q.withFileName(link, objectID, content)
		}

		const text = `<span class="%s" title="%s">%s</span> <span class="quiet">(not available)</span>`
		return fmt.Appendf(nil, text, class, objectID, content)
	})
}

// withFileName puts the name of a file into a link that has only the file's ID, as a run's input does.
func (q *request) withFileName(link []byte, fileID, content string) []byte {
	if content != "file "+short(fileID) {
		return link
	}

	f, err := q.api.GetFile(q.ui().Probe(), fileID)
	if err != nil {
		return link
	}
	return bytes.Replace(link, []byte(">"+content+"<"), []byte("><bdi>"+html.EscapeString(f.Name)+"</bdi><"), 1)
}

func (q *request) listSection(section string) listing {
	if !slices.ContainsFunc(q.entries(), func(e entry) bool { return e.Path == section }) {
		return listing{}
	}

	ctx, cancel := context.WithTimeout(q.r.Context(), listingTimeout)
	defer cancel()

	switch section {
	case "agents":
		return listIDs(ctx, q.api.Agents(), func(a client.Agent) string { return a.ID })
	case "tools":
		return listIDs(ctx, q.api.Tools(), func(t client.Tool) string { return t.ID })
	case "schedules":
		return listIDs(ctx, q.api.Schedules(), func(s client.Schedule) string { return s.ID })
	case "webhooks":
		return listIDs(ctx, q.api.Webhooks(), func(w client.Webhook) string { return w.ID })
	case "policies":
		return listIDs(ctx, q.api.Rulesets(), func(r client.Ruleset) string { return r.ID })
	case "catalog":
		return listIDs(ctx, q.api.Catalog(), func(e client.CatalogEntry) string { return e.Organization + "/" + e.AgentID })
	}
	return listing{partial: true}
}

func listIDs[T any](ctx context.Context, list *client.List[T], idOf func(T) string) listing {
	page, err := list.Page(ctx, "", client.MaxLimit)
	if err != nil {
		return listing{partial: !fault.Is(err, fault.Forbidden)}
	}

	l := listing{partial: page.Next != ""}
	for _, item := range page.Items {
		l.ids = append(l.ids, idOf(item))
	}
	return l
}

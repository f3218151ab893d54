package console

import (
	"net/http"
	"net/url"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/dependents"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// dependentsView is the view of dependents.html, which asks before an object in use is deleted.
type dependentsView struct {
	*objects
	ID         string
	Dependents []dependents.Dependent
}

// PathOf returns the address of a dependent's page, or "".
func (dependentsView) PathOf(d dependents.Dependent) string {
	switch d.Kind {
	case "agent", "tool", "schedule", "route", "webhook":
		return ui.Path(d.Kind+"s", d.ID)
	case "offer":
		return ui.Path("offers")
	}
	return ""
}

// remove deletes an object. If others refer to it, it names them and asks first.
func (o *objects) remove(q *request, objectID string) error {
	ctx, here := q.r.Context(), ui.Path(o.Page, objectID)
	if q.form("anyway") == "" {
		found, err := dependents.Find(ctx, q.api, o.kind.Noun, objectID)
		if err != nil {
			return q.again(err, here, o.get)
		}
		if len(found) > 0 {
			q.address = here
			return q.show("dependents.html", "Delete "+objectID+"?", dependentsView{o, objectID, found})
		}
	}
	_, err := q.api.Do(ctx, client.Request{Method: http.MethodDelete, Path: o.kind.Path + "/" + url.PathEscape(objectID)})
	if err != nil {
		return q.again(err, here, o.get)
	}
	return q.redirect(Root + o.Page)
}

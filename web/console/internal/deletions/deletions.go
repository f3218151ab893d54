// Package deletions has the console's page that deletes a run or a user's data.
package deletions

import (
	"embed"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// Group returns the page.
func Group() ui.Group {
	return ui.Group{Templates: templates, Routes: []ui.Route{
		{Pattern: "GET /deletions", Serve: show},
		{Pattern: "POST /deletions", Serve: order},
	}}
}

// view is the view of deletions.html.
type view struct {
	Order   client.DeletionOrder
	Problem string
	// Result is the response to Order, or nil. Undecided says that a confirmation would change something,
	// and Waiting that a buyer's request can be refused.
	Result             *client.DeletionResult
	Undecided, Waiting bool
	Open               []client.RunDeletion
}

func show(q *ui.Request) error {
	return respond(q, &view{Order: client.DeletionOrder{RunID: q.Query("run")}}, nil)
}

// order is a POST even if it changes nothing, so that no address has a user's id.
func order(q *ui.Request) error {
	field := func(name string) string { return strings.TrimSpace(q.PostFormValue(name)) }
	v := &view{Order: client.DeletionOrder{
		RunID: field("run"), UserID: field("user"), Buyer: field("buyer"), Confirm: field("decision") != "",
	}}

	if field("decision") == "refuse" {
		v.Order.Refusal = field("reason")
		if v.Order.Refusal == "" {
			return respond(q, v, fault.Invalid("reason", "A refusal must have a reason."))
		}
	}

	result, err := q.API.DeleteRuns(q.Context(), v.Order)
	if err != nil {
		return respond(q, v, err)
	}

	v.Result = result
	for _, d := range result.Deletions {
		v.Waiting = v.Waiting || d.Status == "waiting"
		v.Undecided = v.Undecided || v.Waiting || d.Status == "planned"
	}
	return respond(q, v, nil)
}

func respond(q *ui.Request, v *view, refusal error) (err error) {
	if v.Open, err = ui.All(q.Context(), q.API.RunDeletions()); err != nil {
		return err
	}
	if refusal != nil {
		v.Problem = fault.Of(refusal).Message
	}
	return q.Show(ui.Page{Template: "deletions.html", Title: "Delete data", View: v, Refusal: refusal})
}

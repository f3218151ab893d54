package ui

import (
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/web/console/internal/form"
)

// FormPage describes the page of a form. It is the view of form.html.
type FormPage struct {
	Title, Intro, Button string
	// Parent is the name of the page at ParentPath, which the reader came from.
	Parent, ParentPath string
	Fields             form.Fields
	// Edits says that the form changes a stored object. Its edits then apply to the present value, so
	// that they don't undo what somebody else has changed in other fields.
	Edits bool

	// ShowForm sets the rest.
	Form   *form.View
	Action string
	Sent   bool
}

// Uploads reports whether the form has files.
func (p *FormPage) Uploads() bool {
	return len(p.Fields) > 0 && (p.Fields[0].Kind == form.File || p.Fields[0].Kind == form.Files)
}

// Form shows a form for value, whose JSON names are those of the fields. If the form was sent, it calls
// save with the edited value instead. save responds, or returns an error that is shown in the form.
func Form[T any](q *Request, p *FormPage, value T, save func(T) error) error {
	present := json.RawMessage(rawjson.MustMarshal(value))
	if q.Method != http.MethodPost {
		return q.showForm(p, present, nil, nil)
	}
	shown := q.Shown()
	if !json.Valid(shown) {
		return fault.Invalid("text", "The form is incomplete; reload the page.")
	}
	if !p.Edits {
		present = shown
	}
	var edited T
	definition, err := p.Fields.Apply(shown, present, q.PostForm)
	if err == nil {
		err = strictjson.DecodeKnown(definition, &edited)
	}
	if err == nil {
		err = save(edited)
	}
	if err == nil {
		return nil
	}
	return q.ShowForm(p, err)
}

// Shown returns the value that a submitted form had when it was opened.
func (q *Request) Shown() json.RawMessage { return json.RawMessage(q.PostForm.Get("text")) }

// ShowForm shows the form that was sent once more, with its input. refusal may be nil.
func (q *Request) ShowForm(p *FormPage, refusal error) error {
	return q.showForm(p, q.Shown(), q.PostForm, refusal)
}

func (q *Request) showForm(p *FormPage, definition json.RawMessage, sent url.Values, refusal error) error {
	var field, problem string
	if f := fault.Of(refusal); f != nil {
		field, _ = f.Details["field"].(string)
		problem = f.Message
	}
	p.Form, p.Action, p.Sent = p.Fields.View(definition, sent, field, problem), q.URL.RequestURI(), sent != nil
	return q.Show(Page{Template: "form.html", Title: p.Title, View: p, Refusal: refusal})
}

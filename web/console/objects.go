package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/targets"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// objects are one kind of what a tenant has: a list, and a page for each with its definition as JSON and a form to try it.
type objects struct {
	Title, One string // Agents, agent
	Page       string // the path of its pages below Root
	Explains   string // what they are, and how to get one
	kind       resourcekind.Kind
	plural     string // the field of the API's response that holds a list
	// writes and tries are the scopes that changing and trying one needs.
	writes, tries string
	// Blank is what a new one begins as; "" means that none can be made here.
	Blank string
	// begin returns Blank with what the reader's tenant has; nil means that it stays as it is.
	begin func(q *request, blank string) string
	// fields returns the form for a definition; nil means that it is edited only as JSON.
	fields func(definition json.RawMessage) form.Fields
	// settle completes the edits of a form that began with shown; nil means that they are complete.
	settle func(q *request, shown, edited json.RawMessage) (json.RawMessage, error)
	// empty returns a pointer to the client's type.
	empty func() any
	// line returns how the list shows one, and own whether it can be changed.
	line func(raw json.RawMessage, nonRedacting client.NonRedactingRulesets) (l objectLine, own bool)
	// try tries one with a text, and returns what came of it. Hint says what the text is; "" means that there is nothing to try.
	try  func(q *request, objectID, text string) (*tried, error)
	Hint string
	// Secret says that the text is a secret, and isn't shown again.
	Secret bool
	// beside reads what the page of one shows beside its definition; nil means nothing. acts are its further buttons, by the value of do.
	beside func(q *request, v *objectView, raw json.RawMessage) error
	acts   map[string]action
	// annotate adds to the list what the objects' definitions don't say; nil means nothing.
	annotate func(q *request, v *objectsView)
	// page shows one; nil means object.html.
	page func(q *request, v *objectView) error
}

// action does something with one object, and returns the page to which that leads. If it has
// warnings, it sets q.done and returns the object's page.
type action func(q *request, objectID string) (path string, err error)

// objectLine is an object as the list shows it.
type objectLine struct {
	ID, Name, Gist, Status string
	Price                  string
	Tags                   []string
	Faults                 []string   // tags that say what doesn't work
	Last, Next             *time.Time // when it has done something by itself, and when it will
}

// tried is what came of trying something.
type tried struct {
	Status, Text string
	Notes        []string
}

// objectsView is the view of objects.html.
type objectsView struct {
	*objects
	Lines    []objectLine
	New      bool // the reader can make one
	Pages    paging
	Warnings []string
	// Faulty are the targets of routes that aren't healthy.
	Faulty *targets.Table
}

// objectView is the view of object.html.
type objectView struct {
	*objects
	objectLine
	New, Own bool
	Try      bool
	Text     string // the definition, as it is or as somebody has written it
	Wrong    *misfit
	WrongID  string // why a new one can't have its id
	Saved    bool
	// Draft says that Text was sent, and isn't stored.
	Draft bool
	// Fields is nil while the definition is edited as JSON. Others are the fields that only that shows.
	Fields *form.View
	Others []string
	// ManagedBy is the set of "agentos apply" that the object belongs to.
	ManagedBy string
	Overlap
	etag     string // of the answer that it was read from
	Warnings []string
	Input    string // what was tried last, with its result
	Result   *tried
	Once     string
	// nonRedacting are the rulesets of a route that redact nothing.
	nonRedacting client.NonRedactingRulesets
	// What only some kinds have; see beside.
	Schedule *scheduleCard
	Webhook  *webhookCard
	Backup   *backupCard
	Callers  *callers
	Tool     *client.Tool
	Route    *routeCard
	// IsDefault and MayBeDefault concern a ruleset. DefaultAt is its page on the admin listener, if this isn't that.
	IsDefault, MayBeDefault bool
	DefaultAt               string
}

// list shows all objects, page by page.
func (o *objects) list(q *request) error {
	cursor := q.query("cursor")
	query := url.Values{}
	if cursor != "" {
		query.Set("cursor", cursor)
	}
	a, err := q.api.Do(q.r.Context(), client.Request{Method: http.MethodGet, Path: o.kind.Path, Query: query})
	if err != nil {
		return err
	}
	var body map[string]json.RawMessage
	var all []json.RawMessage
	var next string
	if err := cmp.Or(json.Unmarshal(a.Body, &body), json.Unmarshal(body[o.plural], &all), json.Unmarshal(body["next_cursor"], &next)); err != nil {
		return fmt.Errorf("failed to read the list of %s: %w", o.plural, err)
	}
	v := objectsView{objects: o, New: o.Blank != "" && q.rights().May(o.writes), Pages: q.paging(o.Page, next)}
	v.Warnings = a.Warnings()
	nonRedacting := a.NonRedactingRulesets()
	for _, raw := range all {
		l, _ := o.line(raw, nonRedacting)
		v.Lines = append(v.Lines, l)
	}
	if o.annotate != nil {
		o.annotate(q, &v)
	}
	return q.show("objects.html", o.Title, v)
}

// get shows one object.
func (o *objects) get(q *request) error {
	v, err := o.read(q, q.r.PathValue("id"))
	if err != nil {
		return err
	}
	return o.show(q, v)
}

func (o *objects) show(q *request, v *objectView) error {
	if o.page != nil {
		return o.page(q, v)
	}
	return o.showDefinition(q, v)
}

// showDefinition shows an object with object.html.
func (o *objects) showDefinition(q *request, v *objectView) error {
	v.Once = q.once("once")
	o.addForm(q, v)
	return q.show("object.html", cmp.Or(v.ID, "New "+o.One), v)
}

func (o *objects) read(q *request, objectID string) (*objectView, error) {
	a, err := q.api.Do(q.r.Context(), client.Request{Method: http.MethodGet, Path: o.kind.Path + "/" + url.PathEscape(objectID)})
	if err != nil {
		return nil, err
	}
	return o.view(q, a)
}

// view returns the view of the object in an answer.
func (o *objects) view(q *request, a *client.Answer) (*objectView, error) {
	var body map[string]json.RawMessage
	if err := json.Unmarshal(a.Body, &body); err != nil || len(body[o.kind.Noun]) == 0 {
		return nil, fmt.Errorf("failed to read the %s: %w", o.kind.Noun, err)
	}
	v := &objectView{objects: o, Warnings: a.Warnings(), nonRedacting: a.NonRedactingRulesets(), etag: a.ETag()}
	v.objectLine, v.Own = o.line(body[o.kind.Noun], v.nonRedacting)
	v.Own = v.Own && o.Blank != "" && q.rights().May(o.writes)
	v.Try = o.Hint != "" && q.rights().May(o.tries)
	v.ManagedBy = decoded[struct {
		Set string `json:"managed_by"`
	}](body[o.kind.Noun]).Set
	without := o.omitted()
	if !v.Own {
		without = nil
	}
	v.Text = definition(body[o.kind.Noun], without)
	v.Overlap = overlapOf(v.Text)
	if o.beside != nil {
		if err := o.beside(q, v, body[o.kind.Noun]); err != nil {
			return nil, err
		}
	}
	return v, nil
}

// omitted returns the fields that are not part of a definition. A put without managed_by keeps it.
func (o *objects) omitted() []string {
	return append([]string{o.kind.IDField, "managed_by"}, o.kind.ReadOnly...)
}

// blank shows the form for a new object.
func (o *objects) blank(q *request) error {
	need := q.ui().Need
	if strings.HasPrefix(o.kind.Path, "/v1/admin/") {
		need = q.ui().NeedAdminAPI
	}
	if err := need(o.writes); err != nil {
		return err
	}
	if q.rights().Restricted() { // such a reader defines nothing, whatever its scopes
		return errNoPage
	}

	text := o.Blank
	if o.begin != nil {
		text = o.begin(q, text)
	}
	return o.show(q, &objectView{objects: o, New: true, Own: true, Text: text})
}

// put stores an object as it was written. If the node refuses it, the page shows the reason beside the text.
func (o *objects) put(q *request) error {
	objectID, made := q.r.PathValue("id"), false
	if objectID == "" {
		objectID, made = strings.TrimSpace(q.form(o.IDInput())), true
	}
	if q.form("do") == "delete" {
		return o.remove(q, objectID)
	}
	if act := o.acts[q.form("do")]; act != nil {
		to, err := act(q, objectID)
		if err != nil {
			return q.again(err, ui.Path(o.Page, objectID), o.get)
		}
		if q.done != nil { // a redirect would lose its warnings
			return q.after(*q.done, to, o.get)
		}
		return q.redirect(to)
	}
	text, wrong := o.edited(q)
	overlap, wrongID := q.overlap(), ""
	if do := q.form("do"); do == "form" || do == "json" {
		q.status = http.StatusOK
		return o.correct(q, &objectView{objectLine: objectLine{ID: objectID}, New: made, Text: text, Overlap: overlap, Wrong: wrong})
	}
	if made && !id.Valid(objectID) {
		wrongID = fmt.Sprintf("The ID must be 1 to %d letters, digits, '.', '_' or '-'.", id.MaxLen)
	}
	if wrong == nil && wrongID == "" {
		var a *client.Answer
		var err error
		if made {
			a, err = o.create(q, objectID, text)
		} else {
			a, err = o.replace(q, objectID, text, &overlap)
		}
		if err == nil && !overlap.Happened {
			v, err := o.view(q, a)
			if err != nil {
				return err
			}
			q.address, v.Saved = ui.Path(o.Page, v.ID), true
			return o.show(q, v)
		}
		if overlap.Happened {
			return o.correct(q, &objectView{objectLine: objectLine{ID: objectID}, Text: text, Overlap: overlap})
		}
		if !correctable(fault.Of(err)) {
			return err
		}
		wrong = misfitOf(q.refuse(err), text, o.kind.Noun)
		if made && wrong.Field == o.kind.IDField {
			wrong, wrongID = nil, wrong.Message
		}
	}
	return o.correct(q, &objectView{objectLine: objectLine{ID: objectID}, New: made, Text: text, Overlap: overlap, Wrong: wrong, WrongID: wrongID})
}

// correct shows the form again that could not be saved.
func (o *objects) correct(q *request, v *objectView) error {
	q.status = cmp.Or(q.status, http.StatusBadRequest)
	q.address = ui.NewPath(o.Page)
	if !v.New {
		q.address = ui.Path(o.Page, v.ID)
		if stored, err := o.read(q, v.ID); err == nil { // it may be deleted, or the store unavailable
			stored.Text, stored.Overlap, stored.Wrong = v.Text, v.Overlap, v.Wrong
			v = stored
		}
	}

	v.objects, v.Own, v.Draft, v.ManagedBy = o, true, true, q.form("managed_by")
	return o.show(q, v)
}

// create stores a new object, which must not replace another that has its id.
func (o *objects) create(q *request, objectID, text string) (*client.Answer, error) {
	if err := o.free(q, objectID); err != nil {
		return nil, err
	}
	a, err := o.store(q, objectID, text, client.Call{IfNoneMatch: "*"})
	if tenancy.IsChanged(err) {
		err = o.taken(objectID)
	}
	return a, err
}

// replace stores an object that exists, unless somebody has changed it since the form began, which overlap then says.
func (o *objects) replace(q *request, objectID, text string, overlap *Overlap) (a *client.Answer, err error) {
	err = q.unlessOverlap(overlap, text, func() (string, string, error) {
		v, err := o.read(q, objectID)
		if err != nil {
			return "", "", err
		}
		return v.Text, v.etag, nil
	}, func(merged string, call client.Call) error {
		a, err = o.store(q, objectID, merged, call)
		return err
	})
	return a, err
}

func (o *objects) store(q *request, objectID, text string, call client.Call) (*client.Answer, error) {
	return q.api.With(call).Do(q.r.Context(), client.Request{
		Method: http.MethodPut,
		Path:   o.kind.Path + "/" + url.PathEscape(objectID), Body: map[string]json.RawMessage{o.kind.Noun: json.RawMessage(text)}, Slow: true,
	})
}

// free returns an error if the tenant has an object with this id.
func (o *objects) free(q *request, objectID string) error {
	a, err := q.api.Do(q.ui().Probe(), client.Request{Method: http.MethodGet, Path: o.kind.Path + "/" + url.PathEscape(objectID)})
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	var body map[string]json.RawMessage
	if err := json.Unmarshal(a.Body, &body); err != nil {
		return fmt.Errorf("failed to read the %s: %w", o.kind.Noun, err)
	}
	if _, own := o.line(body[o.kind.Noun], nil); !own && o.kind.Noun == "agent" { // another organisation's may have the same id
		return nil
	}
	return o.taken(objectID)
}

// taken is the error for a new object whose id another one has.
func (o *objects) taken(objectID string) error {
	article := "a"
	if o.One == "agent" {
		article = "an"
	}
	return fault.New(fault.Conflict, "There is already %s %s with the ID %s.",
		article, o.One, objectID).With("field", o.kind.IDField)
}

// tryOut tries an object with the text of the form, and shows the result beside it.
func (o *objects) tryOut(q *request) error {
	objectID := q.r.PathValue("id")
	text := strings.ReplaceAll(q.form("text"), "\r\n", "\n")
	result, err := o.try(q, objectID, text)
	if err != nil {
		if !correctable(fault.Of(err)) {
			return err
		}
		result = &tried{Status: "failed", Text: reason(q.refuse(err))}
	}
	v, err := o.read(q, objectID)
	if err != nil {
		return err
	}
	if o.Secret {
		text = ""
	}
	q.address, v.Input, v.Result = ui.Path(o.Page, objectID), text, result
	return o.show(q, v)
}

// Path is the address of an object's page.
func (l objectLine) Path(page string) string { return ui.Path(page, l.ID) }

// decoded returns a value of the API's type, as far as the JSON fits it.
func decoded[T any](raw json.RawMessage) T {
	var v T
	_ = json.Unmarshal(raw, &v)
	return v
}

// some returns the texts that aren't empty.
func some(texts ...string) []string {
	return slices.DeleteFunc(texts, func(t string) bool { return t == "" })
}

// Example is an id for a new one.
func (o *objects) Example() string {
	return map[string]string{"agents": "agt_support", "tools": "tool.orders", "policies": "pol_strict", "schedules": "sch_morning", "webhooks": "whk_shop", "issuers": "keycloak", "backups": "nightly", "routes": "rte_summaries", "budgets": "per-user"}[o.Page]
}

// Rows is the height of the field with the definition, in lines.
func (v *objectView) Rows() int { return min(max(strings.Count(v.Text, "\n")+3, 12), 36) }

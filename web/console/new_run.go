package console

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// newRunView is the view of new-run.html.
type newRunView struct {
	Agents                           []client.Agent
	Agent, Text, Conversation, Label string
	User, Class                      string
	Classes                          []string
	// Like is a run that the new one is to be bound like, or "".
	Like     string
	Waits    []choice // how long the run may wait for people
	Attached []attachment
	Once     string // the idempotency key of the form
}

// waits are the times to choose from that a run may wait for approvals and answers, beyond its time-out.
func waits(chosen string) []choice {
	list := []choice{{Name: "agent default"}, {Name: "1 hour", Value: "1h"}, {Name: "1 day", Value: "24h"}, {Name: "7 days", Value: "168h"}, {Name: "30 days", Value: "720h"}}
	for i := range list {
		list[i].Chosen = list[i].Value == chosen
	}
	return list
}

// showNewRun shows the form that starts a run. Its fields can be set in the address. Anybody can make up such a link, so that it must not hide
// a part of the input from whoever sends the form.
func (q *request) showNewRun() error {
	if err := q.ui().Need("runs:create"); err != nil {
		return err
	}
	given := func(name string) (string, bool) {
		return string(visible([]byte(q.query(name)))), q.r.URL.Query().Has(name)
	}
	if q.problem != nil {
		given = func(name string) (string, bool) { return q.form(name), q.r.PostForm.Has(name) }
	}
	v := newRunView{Attached: q.attachments(), Once: q.once("once")}
	if runID := cmp.Or(q.form("like"), q.query("like")); runID != "" {
		r, err := q.api.GetRun(q.r.Context(), runID)
		switch {
		case err == nil:
			v.bindLike(r)
		case q.problem == nil || !fault.Is(err, fault.NotFound): // only of a deleted run the form may lose what bound it
			return err
		}
	}
	for name, field := range map[string]*string{
		"agent": &v.Agent, "text": &v.Text, "conversation": &v.Conversation, "label": &v.Label, "user": &v.User, "class": &v.Class,
	} {
		if text, ok := given(name); ok {
			*field = text
		}
	}
	v.Classes, v.Waits = classes, waits(q.form("wait"))
	if v.Like != "" {
		v.Waits[0].Name = "same as the original run"
	}
	agents, err := ui.All(q.r.Context(), q.api.Agents())
	if err != nil && q.problem == nil && !fault.Is(err, fault.Forbidden) { // whoever may not list agents may still know one
		return err
	}
	if err == nil {
		v.Agents = agents
	}
	return q.show("new-run.html", "New run", v)
}

// bindLike fills in what the form shows of the run that the new one is to be like.
func (v *newRunView) bindLike(r *client.Run) {
	v.Like, v.Agent, v.Conversation = r.ID, r.AgentID, r.ConversationID
	if r.Context != nil {
		v.User = r.Context.UserID
	}
	if r.PolicyContext != nil {
		v.Class = r.PolicyContext.DataClassification
	}
	v.Label = labelText(r.Labels)
}

// wanted returns the request for the run that the form describes. What a form has no field for is as in the run that it names as like.
func (q *request) wanted() (client.RunCreate, error) {
	var req client.RunCreate
	if runID := q.form("like"); runID != "" {
		r, err := q.api.GetRun(q.r.Context(), runID)
		if fault.Is(err, fault.NotFound) {
			err = fault.Invalid("like",
				"Cannot copy the settings of run %s: the run no longer exists. Check the user and data class in the form, then "+
					"submit it again.",
				runID)
		}
		if err != nil {
			return req, err
		}
		if r.Candidate {
			return req, fault.Invalid("like", "That run has tried an unsaved draft, and a reply would run the saved agent instead.")
		}
		req = r.Request()
	}
	if req.Context == nil {
		req.Context = new(client.RunContext)
	}
	if req.PolicyContext == nil {
		req.PolicyContext = new(client.PolicyContext)
	}
	fields := q.r.PostForm
	if fields.Has("label") {
		labels, err := labelsOf(q.form("label"))
		if err != nil {
			return req, err
		}
		if req.Context.Labels = labels; len(labels) == 0 {
			req.Context.Labels = nil
		}
	}
	if fields.Has("user") {
		req.Context.UserID = strings.TrimSpace(q.form("user"))
	}
	if fields.Has("class") {
		req.PolicyContext.DataClassification = q.form("class")
	}
	if fields.Has("conversation") {
		req.Conversation = nil
		if c := strings.TrimSpace(q.form("conversation")); c != "" {
			req.Conversation = &client.Conversation{ID: c, IfBusy: q.form("busy")}
		}
	}
	if text := q.form("wait"); text != "" {
		wait, err := time.ParseDuration(text)
		if err != nil {
			return req, fault.Invalid("wait", "The wait time must be a duration such as 24h.")
		}
		if req.Options == nil {
			req.Options = new(client.RunOptions)
		}
		req.Options.MaxWaitMS = wait.Milliseconds()
		req.Options.Explicit.MaxWaitMS = true
	}
	req.Context, req.PolicyContext = unlessEmpty(req.Context), unlessEmpty(req.PolicyContext)
	var err error
	req.Input, err = q.input()
	return req, err
}

// unlessEmpty returns part, or nil if there is nothing in it, so that the request leaves it out.
func unlessEmpty[T any](part *T) *T {
	if reflect.ValueOf(part).Elem().IsZero() {
		return nil
	}
	return part
}

// createRun starts a run.
func (q *request) createRun() error {
	req, err := q.wanted()
	if err != nil {
		return q.again(err, Root+"runs/new", (*request).showNewRun)
	}
	agentID := strings.TrimSpace(q.form("agent"))
	r, err := q.api.With(client.Call{IdempotencyKey: q.form("once")}).CreateRun(q.r.Context(), agentID, req)
	if fault.Is(err, fault.NotFound) {
		err = fault.Invalid("agent", "Agent %s was not found locally or through a route.", agentID)
	}
	if err != nil {
		err = q.aboutAttachments(err)
		q.discardRefused(err)
		return q.again(err, Root+"runs/new", (*request).showNewRun)
	}
	if back := q.form("back"); back != "" {
		return q.redirect(ownPath(back))
	}
	return q.redirect(ui.Path("runs", r.ID))
}

// input returns what the run is to work on: a text, and files if there are any. They stay attached if the form has to be sent again.
func (q *request) input() (client.Text, error) {
	text := strings.ReplaceAll(q.form("text"), "\r\n", "\n")
	made, err := q.upload()
	for _, f := range made {
		kind := "file"
		switch f.MediaType {
		case "image/png", "image/jpeg", "image/gif", "image/webp":
			kind = "image"
		}
		q.r.PostForm.Add("attached", kind+" "+f.ID+" "+f.Name)
		if f.Created {
			q.r.PostForm.Add("created", f.ID)
		}
	}
	if err != nil {
		return client.Text{}, err
	}
	if strings.TrimSpace(text) == "" {
		return client.Text{}, fault.Invalid("text", "Enter an input for the run.")
	}
	attached := q.attachments()
	if len(attached) == 0 {
		return client.Text{Text: text}, nil
	}
	var parts []client.InputPart
	for _, a := range attached {
		parts = append(parts, client.InputPart{Type: a.Type, FileID: a.FileID})
	}
	parts = append(parts, client.InputPart{Type: "text", Text: text})
	return client.Text{Type: "messages", Messages: []client.InputMessage{{Role: "user", Content: parts}}}, nil
}

// attachment is a file that a refused form has uploaded. Its checkbox has the three values, between spaces.
type attachment struct {
	Type, FileID, Name string
	// Created says that the node has the file only because of this form.
	Created bool
}

// attachments returns the uploaded files that the form still attaches.
func (q *request) attachments() (all []attachment) {
	for _, value := range q.r.PostForm["attached"] {
		kind, rest, _ := strings.Cut(value, " ")
		fileID, name, _ := strings.Cut(rest, " ")
		all = append(all, attachment{kind, fileID, name, slices.Contains(q.r.PostForm["created"], fileID)})
	}
	return all
}

// aboutAttachments returns a refusal with the names of the attached files instead of their ids.
func (q *request) aboutAttachments(err error) error {
	f := *fault.Of(err)
	for _, a := range q.attachments() {
		if a.Name != "" {
			f.Message = strings.ReplaceAll(f.Message, a.FileID, a.Name)
		}
	}
	return &f
}

// discardRefused takes the attachment that a refusal names off the form, and deletes its file if only the
// form needs the file.
func (q *request) discardRefused(refusal error) {
	field, _ := fault.Of(refusal).Details["field"].(string)
	for i, a := range q.attachments() {
		if !strings.HasPrefix(field, fmt.Sprintf("input.messages[0].content[%d].", i)) {
			continue
		}

		q.r.PostForm["attached"] = slices.Delete(q.r.PostForm["attached"], i, i+1)
		if a.Created {
			_ = q.api.DeleteFile(q.r.Context(), a.FileID) // otherwise the file expires
		}
	}
}

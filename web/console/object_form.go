package console

import (
	"cmp"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// edited returns the definition that was sent: as JSON, or as the edits of its fields.
func (o *objects) edited(q *request) (string, *misfit) {
	text := strings.ReplaceAll(q.form("text"), "\r\n", "\n")
	if wrong := unreadable(text, o.kind.Noun, o.empty()); wrong != nil || o.fields == nil || q.form("editor") != "form" {
		return text, wrong
	}
	shown := json.RawMessage(text)
	result, err := o.fields(shown).Apply(shown, shown, q.r.PostForm)
	if o.settle != nil {
		var refused error
		result, refused = o.settle(q, shown, result)
		err = cmp.Or(err, refused)
	}

	if text = definition(result, nil); err != nil {
		return text, misfitOf(fault.Of(err), text, o.kind.Noun)
	}
	return text, nil
}

// targetName matches the fields that name a route's target, which the labels of its other fields show.
var targetName = regexp.MustCompile(`^targets\.\d+\.(organization|stack_id|local)$`)

// addForm gives a view its fields, unless the definition is edited as JSON.
func (o *objects) addForm(q *request, v *objectView) {
	if o.fields == nil || !v.Own || q.editor() != "form" || unreadable(v.Text, o.kind.Noun, o.empty()) != nil {
		return
	}
	shown, sent, wrong := json.RawMessage(v.Text), url.Values(nil), cmp.Or(v.Wrong, new(misfit))
	if v.Draft && q.form("editor") == "form" { // v.Text has the secrets that were typed
		shown, sent = json.RawMessage(q.form("text")), q.r.PostForm
	}
	fields := o.fields(shown)
	for i := range fields {
		if strings.HasSuffix(fields[i].Name, ".agent_id") && q.rights().May("agents:read") {
			for _, a := range ui.Choices(q.r.Context(), q.api.Agents()) {
				fields[i].Options = append(fields[i].Options, form.Option{Value: a.ID, Label: a.Name})
			}
		}
	}
	if v.Fields = fields.View(shown, sent, wrong.Field, wrong.Message); !v.New || v.Draft {
		v.Others = slices.DeleteFunc(fields.Others(shown), func(name string) bool { return name == "kind" || targetName.MatchString(name) })
	}
}

// IDInput is the name of the field for a new object's id. A budget has another field "id".
func (o *objects) IDInput() string {
	if o.kind.Noun == "budget" {
		return o.kind.IDField
	}
	return "id"
}

// HasFields reports whether the definition can be edited in a form.
func (o *objects) HasFields() bool { return o.fields != nil }

// ToolKinds returns the tabs of a new tool.
func (v *objectView) ToolKinds() []choice {
	kinds := []choice{
		{Name: "HTTP endpoint", Value: "http"},
		{Name: "REST API", Value: "rest"},
		{Name: "MCP server", Value: "mcp"},
		{Name: "Document search", Value: "search"},
		{Name: "Agent", Value: "agent"},
		{Name: "A2A agent", Value: "a2a"},
		{Name: "Worker", Value: "worker"},
	}
	for i := range kinds {
		k := &kinds[i]
		if k.Path, k.Chosen = Root+"tools/new?kind="+k.Value, k.Value == form.GetText([]byte(v.Text), "kind"); k.Value == "rest" {
			k.Path = Root + "tools/import"
		}
	}
	return kinds
}

// editQuotas is the form for a tenant's budget and its most used limits.
func (q *request) editQuotas() error {
	u, tenantID := q.ui(), q.r.PathValue("tenant_id")
	if err := u.NeedAdminAPI("platform:admin"); err != nil {
		return err
	}
	var read client.Answer
	t, err := q.api.With(client.Call{Answer: &read}).GetTenant(u.Context(), tenantID)
	if err != nil {
		return err
	}
	t.Quotas.Models.TokenBudget = cmp.Or(t.Quotas.Models.TokenBudget, &client.TokenBudget{Window: "month"})
	p := &ui.FormPage{
		Title: "Budget and quotas", Button: "Save", Parent: ui.Named(t.Name, t.ID), ParentPath: ui.Path("tenants", t.ID),
		Intro:  "Leave a field empty for no limit. A limit of 0 blocks all use of the resource.",
		Fields: objectform.Quotas(), Edits: true,
	}
	return ui.Form(u, p, t.Quotas, func(quotas client.Quotas) error {
		if b := quotas.Models.TokenBudget; b != nil && b.MaxCostUSD == nil && b.MaxTokens == nil {
			quotas.Models.TokenBudget = nil
		}
		if _, err := q.api.With(client.Call{IfMatch: read.ETag()}).PutQuotas(u.Context(), tenantID, quotas); err != nil {
			return err
		}
		return u.Open(p.ParentPath, "Saved.")
	})
}

package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// tenantPart is a part of a tenant that is edited as JSON.
type tenantPart struct {
	Name, Title, Hint string
	noun              string // what the API calls it in errors
	empty             func() any
	of                func(*client.Tenant) any
	save              func(text json.RawMessage) client.Request // the path is behind that of the tenant
}

var tenantParts = []*tenantPart{
	{
		Name: "quotas", Title: "Quotas", Hint: "Set a quota to null for no limit.", noun: "quota_config",
		empty: func() any { return new(client.Quotas) }, of: func(t *client.Tenant) any { return t.Quotas },
		save: func(text json.RawMessage) client.Request {
			return client.Request{Method: http.MethodPut, Path: "/quotas", Body: map[string]json.RawMessage{"quota_config": text}}
		},
	},
	{
		Name: "entitlements", Title: "Entitlements", Hint: "These lists say what the tenant may use. Set a list to null to allow everything.",
		noun:  "tenant_update.entitlements",
		empty: func() any { return new(client.Entitlements) }, of: func(t *client.Tenant) any { return t.Entitlements },
		save: func(text json.RawMessage) client.Request {
			// An update leaves alone what isn't in it, and whoever has removed a line means no limit.
			var whole client.Entitlements
			if json.Unmarshal(text, &whole) == nil {
				text, _ = json.Marshal(whole)
			}
			return client.Request{Method: http.MethodPatch, Body: map[string]any{"tenant_update": map[string]json.RawMessage{"entitlements": text}}}
		},
	},
}

// partForm is the form for a part of a tenant: as it is, or as somebody has written it.
type partForm struct {
	*tenantPart
	Text  string
	Wrong *misfit
	Overlap
}

// Rows is the height of the field, in lines.
func (f *partForm) Rows() int { return min(max(strings.Count(f.Text, "\n")+2, 6), 24) }

// partForms returns the forms for a tenant. What was written stays if it couldn't be saved, for which refused may have the reason.
func (q *request) partForms(t *client.Tenant, refused *partForm) ([]*partForm, error) {
	var all []*partForm
	for _, p := range tenantParts {
		text, err := p.text(t)
		if err != nil {
			return nil, err
		}
		f := &partForm{tenantPart: p, Text: text, Overlap: overlapOf(text)}
		switch {
		case q.form("do") != p.Name || q.done != nil:
		case refused != nil:
			f = refused
		default:
			f.Text, f.Overlap = q.written(p), q.overlap()
		}
		all = append(all, f)
	}
	return all, nil
}

// text returns the part of a tenant as people edit it.
func (p *tenantPart) text(t *client.Tenant) (string, error) {
	raw, err := json.Marshal(p.of(t))
	if err != nil {
		return "", fmt.Errorf("failed to encode the %s of tenant %s: %w", p.Name, t.ID, err)
	}
	return definition(raw, nil), nil
}

// written is the part as it is in the form that was sent.
func (q *request) written(p *tenantPart) string {
	return strings.ReplaceAll(q.form(p.Name), "\r\n", "\n")
}

// savePart saves the part that the form is about. If that isn't possible as it was written, it returns the form with the reason.
func (q *request) savePart(tenantID string) (*partForm, error) {
	p := tenantParts[slices.IndexFunc(tenantParts, func(p *tenantPart) bool { return p.Name == q.form("do") })]
	f := &partForm{tenantPart: p, Text: q.written(p), Overlap: q.overlap()}
	if f.Wrong = unreadable(f.Text, p.noun, p.empty()); f.Wrong != nil {
		return f, nil
	}
	err := q.unlessOverlap(&f.Overlap, f.Text, func() (text, etag string, err error) {
		var a client.Answer
		t, err := q.api.With(client.Call{Answer: &a}).GetTenant(q.r.Context(), tenantID)
		if err == nil {
			text, err = p.text(t)
		}
		return text, a.ETag(), err
	}, func(merged string, call client.Call) error {
		r := p.save(json.RawMessage(merged))
		r.Path = "/v1/admin/tenants/" + url.PathEscape(tenantID) + r.Path
		_, err := q.api.With(call).Do(q.r.Context(), r)
		return err
	})
	if f.Happened {
		return f, nil
	}
	if fault.Is(err, fault.InvalidRequest) {
		f.Wrong = misfitOf(fault.Of(err), f.Text, p.noun)
		return f, nil
	}
	return nil, err
}

// unknownTools warns of tools in the entitlements that were sent which aren't known here: a slip of the pen would take a tool away from the
// tenant. Only tools that all tenants have can be known, and those of the reader's own.
func (q *request) unknownTools() (warnings []string) {
	if q.form("do") != "entitlements" {
		return nil
	}
	var e client.Entitlements
	if err := json.Unmarshal([]byte(q.form("entitlements")), &e); err != nil || len(e.ToolIDsAllowed) == 0 {
		return nil
	}
	known := make(map[string]bool)
	for t, err := range q.api.Tools().All(q.r.Context()) {
		if err != nil { // it is saved, and worth saying so
			return nil
		}
		known[t.ID] = true
		for _, o := range t.Offers {
			known[o.ID] = true
		}
	}
	for _, toolID := range e.ToolIDsAllowed {
		if !known[toolID] {
			warnings = append(warnings, fmt.Sprintf("%s is not a built-in tool; the entry has no effect unless the tenant has "+
				"a tool with that id.", toolID))
		}
	}
	return warnings
}

// Package backends has the console's pages that connect model servers, and show their health.
package backends

import (
	"cmp"
	"embed"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

const listPath = ui.Root + "backends"

// Group returns the pages.
func Group() ui.Group {
	return ui.Group{Templates: templates, Routes: []ui.Route{
		{Pattern: "GET /backends", Serve: list},
		{Pattern: "POST /backends", Serve: act},
		{Pattern: "/backends/new", Serve: connect},
		{Pattern: "/backends/{name}/edit", Serve: edit},
	}}
}

func list(q *ui.Request) error {
	scope := "tenants:admin"
	if q.ViewsCluster() {
		scope = "platform:read"
	}
	if err := q.NeedAdminAPI(scope); err != nil {
		return err
	}
	page, err := q.API.Backends().Page(q.Context(), q.Query("cursor"), 0)
	if err != nil {
		return err
	}

	v := listView{Items: make([]backendLine, len(page.Raw)), Next: page.Next}
	for i, raw := range page.Raw {
		line := &v.Items[i]
		if err := json.Unmarshal(raw, line); err != nil {
			return err
		}
		if !q.ViewsCluster() || line.Kind == "builtin" {
			continue
		}
		if b, err := q.API.GetBackend(q.Probe(), line.Name); err == nil { // the page is worth showing without the models
			line.Models = b.Models
		}
	}
	return q.Show(ui.Page{Template: "backends.html", Title: "Model backends", View: v})
}

// listView is the view of backends.html.
type listView struct {
	Items []backendLine
	Next  string
}

// backendLine is a backend with its models.
type backendLine struct {
	client.Backend
	FailingModels []string       `json:"failing_models"`
	Models        []client.Model `json:"-"`
}

// HealthOf returns the badge of one of the backend's models.
func (b backendLine) HealthOf(modelID string) string {
	othersFail := len(b.FailingModels) > 0 && !slices.Contains(b.FailingModels, modelID)
	if b.Healthy || othersFail {
		return "healthy"
	}
	return "unhealthy"
}

// act tests or disconnects a backend.
func act(q *ui.Request) error {
	name := q.PostForm.Get("name")
	if q.PostForm.Get("do") == "delete" {
		if err := q.API.DeleteBackend(q.Context(), name); err != nil {
			return err
		}
		return q.Open(listPath, name+" was disconnected.")
	}
	result, err := q.API.TestBackend(q.Context(), name, "")
	if err != nil {
		return err
	}
	if !result.Healthy {
		return fault.New(fault.Unavailable, "The test call to %s failed: %s", name, result.Reason)
	}
	return q.Open(listPath, fmt.Sprintf("%s answered in %d ms.", result.Model, result.LatencyMS))
}

// settings is the value of both forms.
type settings struct {
	Name      string            `json:"name"`
	Backend   client.BackendPut `json:"backend"`
	Tenants   []string          `json:"tenants"`
	Exclusive bool              `json:"exclusive"`
}

func page(title, button string, tenants []client.Tenant, stored *client.ConnectedBackend) *ui.FormPage {
	var options []form.Option
	for _, t := range tenants {
		options = append(options, form.Option{Value: t.ID, Label: ui.Named(t.Name, t.ID)})
	}
	key := form.Field{
		Name: "backend.key", Label: "API key", Kind: form.Secret,
		Hint: "The key is stored encrypted, and is never shown again.",
	}
	if stored != nil && stored.Key != "none" {
		key.Placeholder = "leave empty to keep the stored key"
	}

	emptyURL := "default: the provider’s standard URL"
	if stored != nil {
		emptyURL = ""
	}

	return &ui.FormPage{
		Title: title, Button: button, Parent: "Model backends", ParentPath: listPath, Edits: stored != nil,
		Intro: "The node tests the connection by requesting the provider’s list of models. If the test fails, nothing is saved.",
		Fields: form.Fields{
			{Name: "backend.kind", Label: "Provider", Kind: form.Select, Options: form.Options(backend.Kinds()...), Half: true},
			{Name: "name", Label: "Backend name", Placeholder: "default: the provider’s name", ReadOnly: stored != nil, Half: true},
			key,
			{
				Name: "backend.url", Label: "Base URL",
				Placeholder: emptyURL, Hint: "For a self-hosted server, the URL usually ends in /v1.",
			},
			{Name: "tenants", Label: "Tenants that own this backend", Kind: form.Checks, Options: options, Required: stored == nil},
			{
				Name: "exclusive", Label: "Allow only the selected tenants to use this backend", Kind: form.Flag,
				Hint: "If this is off, every tenant of the cluster that is entitled to the backend can use it, with this API key.",
			},
			{Name: "backend.region", Label: "Provider region", Hint: "Set a region only if the provider has regions.", Advanced: true},
			{
				Name: "backend.model_settings", Label: "Model settings", Kind: form.JSON, Advanced: true,
				Placeholder: `{"MODEL": {"extra_body": {"service_tier": "flex"}}}`,
				Hint: "A JSON object with an entry for each model. An entry sets the model’s limits, and its extra_body adds " +
					"provider-specific fields to each request. These settings are stored unencrypted.",
			},
		},
	}
}

func connect(q *ui.Request) error {
	if err := q.NeedAdminAPI("platform:admin"); err != nil {
		return err
	}
	tenants, likely := q.Tenants()
	blank := settings{Backend: client.BackendPut{Kind: "openai"}, Exclusive: true}
	if likely != "" {
		blank.Tenants = []string{likely}
	}
	return ui.Form(q, page("Connect a model", "Connect", tenants, nil), blank, func(s settings) error {
		if s.Name = cmp.Or(s.Name, s.Backend.Kind); !id.Valid(s.Name) {
			return fault.Invalid("name", "The name must have only letters, digits, '.', '_' and '-'.")
		}
		if _, err := q.API.GetBackend(q.Probe(), s.Name); err == nil {
			return fault.New(fault.Conflict, "The name must be new; %s is already connected.", s.Name).With("field", "name")
		}
		s.Backend.Exclusive = &s.Exclusive
		return put(q, s, client.Call{IfNoneMatch: "*"})
	})
}

func edit(q *ui.Request) error {
	if err := q.NeedAdminAPI("platform:admin"); err != nil {
		return err
	}
	var read client.Answer
	b, err := q.API.With(client.Call{Answer: &read}).GetBackend(q.Context(), q.PathValue("name"))
	if err != nil {
		return err
	}
	tenants, _ := q.Tenants()
	stored := settings{Name: b.Name, Tenants: b.Tenants, Exclusive: b.Exclusive, Backend: client.BackendPut{
		Kind: b.Kind, URL: b.URL, Region: b.Region, IdleTimeoutMS: b.IdleTimeoutMS, ModelSettings: b.ModelSettings,
	}}
	return ui.Form(q, page(b.Name, "Save", tenants, b), stored, func(s settings) error {
		if s.Backend.URL != b.URL && s.Backend.Key == nil && b.Key != "none" {
			return fault.Invalid("backend.key", "The API key must be entered again when you change the URL.")
		}
		if s.Backend.URL != b.URL && (len(b.HeaderNames) > 0 || b.CAPEM != "") { // the node would drop them
			return fault.Invalid("backend.url",
				"The URL of a backend with headers or a private CA must be changed with agentos models put.")
		}
		slices.Sort(s.Tenants)
		switch {
		case s.Exclusive == b.Exclusive && slices.Equal(s.Tenants, slices.Sorted(slices.Values(b.Tenants))):
			s.Tenants = []string{} // adds none
		case len(s.Tenants) == 0:
			return fault.Invalid("tenants", "You must choose at least one tenant.")
		default:
			s.Backend.Exclusive = &s.Exclusive // the tenants then replace the stored ones
		}
		return put(q, s, client.Call{IfMatch: read.ETag()})
	})
}

func put(q *ui.Request, s settings, call client.Call) error {
	call.Answer = new(client.Answer)
	b, err := q.API.With(call).PutBackend(q.Context(), s.Name, s.Backend, s.Tenants)
	if err != nil {
		return err
	}
	connected := fmt.Sprintf("%s is connected, and provides %s.", b.Name, ui.Plural(len(b.Models), "model"))
	notes := append([]string{connected}, call.Answer.Warnings()...)
	if slices.ContainsFunc(b.OtherTenants, func(other string) bool { return other != ui.PlatformTenant }) {
		notes = append(notes, "Other tenants can also use this backend: "+fault.Enumerate(b.OtherTenants)+".")
	}
	return q.Open(listPath, notes...)
}

package console

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// page is one address of the console.
type page struct {
	pattern string // the method, and the path below Root as http.ServeMux has it
	serve   func(*request) error
	open    bool // it needs no session
	files   bool // its form may have files
	reads   bool // its form needs no current copy of the store, and works without a quorum
}

// pages are the addresses that this package serves. One that changes something has the method POST.
var pages = []page{
	{pattern: "GET /{$}", serve: (*request).showOverview},
	{pattern: "POST /first-steps", serve: (*request).hideFirstSteps, reads: true},
	{pattern: "POST /viewed-tenant", serve: (*request).chooseTenant, reads: true},
	{pattern: "GET /sign-in", serve: (*request).showSignIn, open: true},
	{pattern: "POST /sign-in", serve: (*request).signIn, open: true, reads: true},
	{pattern: "GET /sign-in/with/{issuer}", serve: (*request).askIssuer, open: true},
	{pattern: "GET /signed-in", serve: (*request).signedIn, open: true},
	{pattern: "POST /sign-out", serve: (*request).endSession, reads: true},

	{pattern: "GET /runs", serve: (*request).listRuns},
	{pattern: "GET /runs/new", serve: (*request).showNewRun},
	{pattern: "POST /runs/new", serve: (*request).createRun, files: true},
	{pattern: "GET /runs/{run_id}", serve: (*request).showRun},
	{pattern: "GET /runs/{run_id}/live", serve: (*request).followRun},
	{pattern: "GET /runs/{run_id}/conversation", serve: (*request).showConversation},
	{pattern: "GET /runs/{run_id}/comparison", serve: (*request).showComparison},
	{pattern: "GET /runs/{run_id}/events/{sequence}", serve: (*request).showEvent},
	{pattern: "POST /runs/{run_id}/cancel", serve: (*request).cancelRun},
	{pattern: "POST /runs/{run_id}/again", serve: (*request).runAgain},
	{pattern: "POST /runs/{run_id}/resume", serve: (*request).resumeRun},
	{pattern: "POST /runs/{run_id}/calls/{tool_call_id}", serve: (*request).resolveCall},

	{pattern: "GET /calls", serve: (*request).listCalls},

	{pattern: "GET /conversations", serve: (*request).listConversations},
	{pattern: "GET /conversations/{conversation_id}", serve: (*request).showTalk},

	{pattern: "GET /files", serve: (*request).listFiles},
	{pattern: "POST /files", serve: (*request).addFiles, files: true},
	{pattern: "GET /files/{file_id}", serve: (*request).saveFile},
	{pattern: "POST /files/{file_id}", serve: (*request).deleteFile},

	{pattern: "GET /agents", serve: agents.list},
	{pattern: "GET /agents/new", serve: agents.blank},
	{pattern: "POST /agents/new", serve: (*request).postAgent},
	{pattern: "GET /agents/{id}", serve: agents.get},
	{pattern: "POST /agents/{id}", serve: (*request).postAgent},
	{pattern: "GET /agents/{id}/revisions", serve: (*request).listRevisions},
	{pattern: "POST /agents/{id}/revisions", serve: (*request).revertAgent},
	{pattern: "GET /tools", serve: tools.list},
	{pattern: "GET /tools/new", serve: tools.blank},
	{pattern: "POST /tools/new", serve: tools.put},
	{pattern: "GET /tools/{id}", serve: tools.get},
	{pattern: "POST /tools/{id}", serve: tools.put},
	{pattern: "GET /schedules", serve: schedules.list},
	{pattern: "GET /schedules/new", serve: schedules.blank},
	{pattern: "POST /schedules/new", serve: schedules.put},
	{pattern: "GET /schedules/{id}", serve: schedules.get},
	{pattern: "POST /schedules/{id}", serve: schedules.put},
	{pattern: "GET /webhooks", serve: webhooks.list},
	{pattern: "GET /webhooks/new", serve: webhooks.blank},
	{pattern: "POST /webhooks/new", serve: webhooks.put},
	{pattern: "GET /webhooks/{id}", serve: webhooks.get},
	{pattern: "POST /webhooks/{id}", serve: webhooks.put},
	{pattern: "GET /policies", serve: policies.list},
	{pattern: "GET /policies/new", serve: policies.blank},
	{pattern: "POST /policies/new", serve: policies.put},
	{pattern: "GET /policies/{id}", serve: policies.get},
	{pattern: "POST /policies/{id}", serve: policies.put},
	{pattern: "POST /policies/{id}/try", serve: policies.tryOut, reads: true},
	{pattern: "GET /models", serve: (*request).listModels},
	{pattern: "GET /models/{id}", serve: models.get},
	{pattern: "POST /models/{id}/try", serve: models.tryOut},

	{pattern: "GET /catalog", serve: (*request).listCatalog},
	{pattern: "GET /catalog/{organization}/{agent_id}", serve: (*request).showCatalogEntry},
	{pattern: "POST /catalog/{organization}/{agent_id}", serve: (*request).useOffer},
	{pattern: "GET /routes", serve: routes.list},
	{pattern: "GET /routes/new", serve: routes.blank},
	{pattern: "POST /routes/new", serve: routes.put},
	{pattern: "GET /routes/{id}", serve: routes.get},
	{pattern: "POST /routes/{id}", serve: routes.put},
	{pattern: "GET /peerings", serve: (*request).listPeerings},
	{pattern: "GET /peerings/{peering_id}", serve: (*request).showPeering},
	{pattern: "POST /peerings/{peering_id}", serve: (*request).changePeering},
	{pattern: "GET /peerings/{peering_id}/statements", serve: (*request).showStatements},
	{pattern: "GET /peerings/{peering_id}/statements.csv", serve: (*request).saveStatements},

	{pattern: "GET /peers", serve: (*request).listPeers},
	{pattern: "GET /peers/explain", serve: (*request).explainRoute},
	{pattern: "GET /peers/compare", serve: (*request).comparePeers},
	{pattern: "GET /peers/{stack_id}", serve: (*request).showPeer},
	{pattern: "GET /peers/{organization}/{stack_id}", serve: (*request).showPeer},

	{pattern: "GET /usage", serve: (*request).showUsage},
	{pattern: "GET /usage.csv", serve: (*request).saveUsage},
	{pattern: "GET /usage/budgets", serve: (*request).showBudgets},
	{pattern: "GET /budgets", serve: (*request).showBudgets},
	{pattern: "GET /budgets/new", serve: budgets.blank},
	{pattern: "POST /budgets/new", serve: budgets.put},
	{pattern: "GET /budgets/{id}", serve: budgets.get},
	{pattern: "POST /budgets/{id}", serve: budgets.put},

	{pattern: "GET /audit", serve: (*request).showAudit},

	{pattern: "GET /keys", serve: (*request).showKeys},
	{pattern: "GET /tenants", serve: (*request).listTenants},
	{pattern: "POST /tenants", serve: (*request).createTenant},
	{pattern: "GET /tenants/{tenant_id}", serve: (*request).showTenant},
	{pattern: "POST /tenants/{tenant_id}", serve: (*request).changeTenant},
	{pattern: "GET /tenants/{tenant_id}/quotas", serve: (*request).editQuotas},
	{pattern: "POST /tenants/{tenant_id}/quotas", serve: (*request).editQuotas},

	{pattern: "GET /issuers", serve: issuers.list},
	{pattern: "GET /issuers/new", serve: issuers.blank},
	{pattern: "POST /issuers/new", serve: issuers.put},
	{pattern: "GET /issuers/{id}", serve: issuers.get},
	{pattern: "POST /issuers/{id}", serve: issuers.put},
	{pattern: "POST /issuers/{id}/try", serve: issuers.tryOut, reads: true},

	{pattern: "GET /backups", serve: backups.list},
	{pattern: "GET /backups/new", serve: backups.blank},
	{pattern: "POST /backups/new", serve: backups.put},
	{pattern: "GET /backups/{id}", serve: backups.get},
	{pattern: "POST /backups/{id}", serve: backups.put},

	{pattern: "GET /cluster", serve: (*request).showCluster},
	{pattern: "POST /cluster/members/{stack_id}", serve: (*request).changeMember},
}

//go:embed templates static
var files embed.FS

// parseTemplates returns the template of each page, by the name of its file. parts.html, layout.html
// and *.part.html belong to all.
func parseTemplates() (map[string]*template.Template, error) {
	own, _ := fs.Sub(files, "templates") // the name is valid
	sources, shared := make(map[string]fs.FS), template.New("").Funcs(functions)
	for _, g := range append(groups(), ui.Group{Templates: own}) {
		if g.Templates == nil {
			continue
		}
		names, _ := fs.Glob(g.Templates, "*.html") // the pattern is valid
		for _, name := range names {
			if sources[name] = g.Templates; name == "layout.html" || name == "parts.html" || strings.HasSuffix(name, ".part.html") {
				if _, err := shared.ParseFS(g.Templates, name); err != nil {
					return nil, err
				}
			}
		}
	}
	all := make(map[string]*template.Template)
	for name, source := range sources {
		t, err := shared.Clone()
		if err == nil {
			all[name], err = t.ParseFS(source, name)
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// frame is what the layout shows around a page, and what the templates of pages get.
type frame struct {
	rights
	Title        string
	Organization string
	Banner       string
	TenantID     string
	// LoginEnds says when a sign-in that can't be renewed ends; "" for other sessions.
	LoginEnds string
	// Token is the hidden field of every form: {{template "token" .Token}}.
	Token string
	Menu  []*menuGroup
	// Operators says that there are admin calls.
	Operators bool
	// Problem is why a form could not be applied; nil if none was sent. Address is then that of the page, since the form has its own.
	Problem any
	Address string
	// Here is the address of a page that was read, and "" for the answer to a form.
	Here string
	// PlatformOnly says that the page shows the platform's own tenant, where operators look in vain for others' work.
	PlatformOnly bool
	// Choice is set where a viewer can choose the tenant.
	Choice *tenantChoice
	// Done is what a form has changed; nil if none was sent.
	Done *done
	// View is what the page is about.
	View any
}

// InPlatformTenant reports whether the reader's tenant is the platform's own, which isn't meant for work.
func (f frame) InPlatformTenant() bool { return f.TenantID == ui.PlatformTenant }

// show responds with the page in the template file name, which shows view.
func (q *request) show(name, title string, view any) error {
	f := frame{Title: title, Banner: q.c.o.Banner, Organization: q.c.o.Organization, Token: q.token(), Address: q.address, Done: q.done, View: view}
	if q.r.Method == http.MethodGet {
		f.Here = q.r.URL.RequestURI()
	}
	if q.problem != nil {
		f.Problem = q.problem
	}
	if q.session != nil {
		f.TenantID, f.LoginEnds = q.tenantID(), q.session.loginEnds()
		here, _, _ := strings.Cut(strings.TrimPrefix(cmp.Or(q.address, q.r.URL.Path), Root), "?")
		f.rights, f.Menu, f.Operators = q.rights(), q.menuAt(here), q.c.o.Operators
		if next := afterChoice(here); next != "" && f.Viewer() {
			f.Choice = &tenantChoice{Tenants: q.tenantChoices(), Next: next}
		}
		f.PlatformOnly = f.InPlatformTenant() && f.Here != "" &&
			slices.Contains([]string{"runs", "calls", "agents", "agents/new", "tools", "documents", "catalog"}, here)
	}
	page, err := q.render(name, "layout", f)
	if err != nil {
		return err
	}
	if q.status >= http.StatusBadRequest {
		page = legible(form.Refill(page, q.sent.method, q.sent.action, q.sent.values))
	}

	q.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if q.status != 0 {
		q.w.WriteHeader(q.status)
	}
	_, _ = q.w.Write(page) // the browser may be gone
	return nil
}

// render executes one template of a page's file. Whatever text it contains, no character of the result is invisible, except in form fields.
func (q *request) render(file, name string, view any) ([]byte, error) {
	all, err := q.c.templates()
	if err != nil {
		return nil, fmt.Errorf("console: %w", err)
	}
	t := all[file]
	if t == nil {
		return nil, fmt.Errorf("console: template %s not found", file)
	}
	var b bytes.Buffer
	if err := t.ExecuteTemplate(&b, name, view); err != nil {
		return nil, fmt.Errorf("console: %w", err)
	}
	return legible(q.unlinkMissing(b.Bytes())), nil
}

// staticFiles serves the style sheet, the script and the icon. Browsers ask each time whether their copy is still the node's: another node of
// the cluster may have another version.
func staticFiles() http.Handler {
	type file struct {
		text []byte
		etag string
	}
	known := sync.OnceValue(func() map[string]file {
		all := make(map[string]file)
		entries, _ := files.ReadDir("static")
		for _, e := range entries {
			text, _ := files.ReadFile("static/" + e.Name())
			all[e.Name()] = file{text, etagOf(text)}
		}
		return all
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f, ok := known()[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-cache")
		w.Header().Set("ETag", f.etag)
		http.ServeContent(w, r, r.URL.Path, modified, bytes.NewReader(f.text))
	})
}

package console

import (
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// This file lets a viewer choose the tenant that the pages are about. The choice is a plain cookie
// that becomes the header X-Tenant-Id, so it gives no right: the API decides.

// tenantChoice is the view of the form that chooses a tenant.
type tenantChoice struct {
	Tenants []client.Tenant
	Next    string
}

func (q *request) viewedCookie() string { return "tenant_" + q.c.o.ClusterID }

// viewChosenTenant makes the request's calls name the tenant that a viewer has chosen.
func (q *request) viewChosenTenant() {
	chosen := cookieValue(q.r, q.viewedCookie())
	if !id.Valid(chosen) || chosen == q.session.TenantID || !q.rights().Viewer() {
		return
	}

	q.viewed = chosen
	q.api = q.api.With(client.Call{TenantID: chosen})
	q.allowed.Scopes = slices.DeleteFunc(slices.Clone(q.allowed.Scopes), func(scope string) bool {
		return scope != "platform:read" && scope != "peers:read"
	})
}

// tenantID returns the tenant that the pages are about.
func (q *request) tenantID() string {
	if q.viewed != "" {
		return q.viewed
	}
	return q.session.TenantID
}

// tenantChoices returns the tenants that a viewer is offered. Only the admin listener can list them.
func (q *request) tenantChoices() []client.Tenant {
	if !q.c.o.Operators {
		return nil
	}

	own := q.api.With(client.Call{}) // the chosen tenant may be gone
	return ui.Items(own.Tenants().Page(q.r.Context(), "", client.MaxLimit))
}

// chooseTenant remembers a viewer's choice, and shows the first page of the section that the form was on.
func (q *request) chooseTenant() error {
	chosen := strings.TrimSpace(q.form("tenant"))
	if _, err := q.api.With(client.Call{TenantID: chosen}).WhoAmI(q.r.Context()); err != nil {
		return err
	}

	http.SetCookie(q.w, &http.Cookie{
		Name: q.viewedCookie(), Value: chosen, Path: Root, HttpOnly: true, SameSite: http.SameSiteLaxMode,
	})
	return q.redirect(ownPath(q.form("next")))
}

// afterChoice returns the page to show after the choice of a tenant. here is the current page's path
// below Root. The object of that page may not exist in the other tenant. The result is "" for a page
// that is about no tenant.
func afterChoice(here string) string {
	section, _, _ := strings.Cut(here, "/")
	switch section {
	case "":
		return Root + "?of=tenant"
	case "tenants":
		return Root + "keys"
	case "routes", "budgets", "usage", "audit", "offers", "customers", "partners", "peers":
		return Root + section
	}
	return ""
}

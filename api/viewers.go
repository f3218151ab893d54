package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// viewers returns the route, opened to the scope platform:read: see Route.Viewers.
func (r Route) viewers() Route {
	r.Viewers = true
	return r
}

// isViewer reports whether the caller may read about the whole cluster, but doesn't administer it.
func (c *call) isViewer() bool {
	return c.auth.Has(tenancy.PlatformRead) && !c.auth.Has(tenancy.PlatformAdmin)
}

// mayReadSettings reports whether the caller may read its tenant's routes, offers and costs.
func (c *call) mayReadSettings() bool {
	return c.auth.Views(c.auth.TenantID) == nil
}

// actingFor returns the caller's identity in the tenant that X-Tenant-Id names.
func (c *call) actingFor(tenantID string) (*tenancy.Auth, error) {
	if c.route.Viewers {
		return c.s.o.Tenants.ViewFor(c.auth, tenantID)
	}

	acting, err := c.s.o.Tenants.ActFor(c.auth, tenantID)
	if err != nil && c.isViewer() { // the header isn't the obstacle if the operation is closed
		return nil, cmp.Or(c.checkScope(), err)
	}
	return acting, err
}

// omissionWarning accompanies a tenant's audit log that a viewer reads.
const omissionWarning = "The records of memory and files, and some details, are omitted, because they name what the tenant has stored. " +
	"Only an administrator can read or verify the whole log."

// omittedActions returns the prefixes of the actions that the caller may not read in an audit chain.
func (c *call) omittedActions(chain string) []string {
	if chain == "" || c.auth.Administers(chain) == nil {
		return nil
	}
	return []string{"file.", "memory."}
}

// hideDetails removes what a viewer may not read from the records of a tenant's audit log. Only the
// listed kinds of action keep details: others have a webhook's URL, or an error that quotes an input.
func hideDetails(records []audit.Record) {
	shown := []string{"audit", "backend", "budget", "call", "http", "key", "offer", "policy", "route", "run", "tenant", "tier"}

	for i := range records {
		r := &records[i]
		kind, _, _ := strings.Cut(r.Action, ".")
		if !slices.Contains(shown, kind) {
			r.Details = nil
		}

		if address, ok := r.Details["url"].(string); ok {
			r.Details["url"] = maskedURL(address)
		}

		code := fault.Code(r.Outcome)
		mayQuoteInput := code == fault.PolicyBlocked || code == fault.PayloadTooLarge
		if mayQuoteInput && r.Action == "http.post" { // a peer's run that was refused
			delete(r.Details, "reason")
		}
	}
}

// hideCredentials removes the parts of a backend into which an operator may have written a key.
func hideCredentials(d *backend.Description) {
	d.URL = maskedURL(d.URL)

	d.Settings = maps.Clone(d.Settings)
	for name, settings := range d.Settings {
		settings.ExtraBody = nil
		d.Settings[name] = settings
	}
}

// maskedURL masks the whole query of a URL, and whatever else in it looks like a key.
func maskedURL(address string) string {
	base, _, hasQuery := strings.Cut(address, "?")
	if hasQuery {
		return mask.URL(base) + "?" + mask.Asterisks
	}
	return mask.URL(base)
}

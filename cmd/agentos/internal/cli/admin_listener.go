package cli

import "github.com/nexixai/agentos/internal/fault"

// NeedsAdminListener reports whether a node has refused a call because only its admin listener serves it.
func NeedsAdminListener(err error) bool {
	return err != nil && fault.Of(err).Details["listener"] == "admin"
}

// ReadTenantSettings calls read with c, which has the key of a tenant's administrator. In production,
// only the admin listener serves a tenant's settings. It then calls read again with the same key at
// that listener, if the context or the deployment has its address.
func (a *App) ReadTenantSettings(c *Conn, read func(*Conn) error) error {
	err := read(c)
	if !NeedsAdminListener(err) || a.apiURL != "" {
		return err
	}

	defer func(admin, adminOnly bool) { a.admin, a.adminOnly = admin, adminOnly }(a.admin, a.adminOnly)
	a.UseAdminListener()
	a.RequireAdminListener()
	return a.WithConn(RoleTenantAdmin, read)
}

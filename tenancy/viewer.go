package tenancy

import "slices"

// Views is Administers for reads: it also returns nil for whoever has the scope platform:read.
func (a *Auth) Views(tenantID string) error {
	if a != nil && a.Has(PlatformRead) {
		return nil
	}
	return a.Administers(tenantID)
}

// ViewFor is ActFor for an operation that is open to the scope platform:read, whose holders may name
// any tenant. The roles that a viewer has in its own tenant give it nothing in another one.
func (d *Directory) ViewFor(auth *Auth, tenantID string) (*Auth, error) {
	if tenantID == "" || tenantID == auth.TenantID || !auth.Has(PlatformRead) {
		return d.ActFor(auth, tenantID)
	}

	acting, err := d.movedTo(auth, tenantID)
	if err != nil || auth.Has(PlatformAdmin) {
		return acting, err
	}

	acting.Roles = []Role{RolePlatformViewer}
	acting.Scopes = slices.DeleteFunc(ScopesOf(acting.Roles), func(s Scope) bool { return !auth.Has(s) })
	return acting, nil
}

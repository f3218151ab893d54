package tenancy

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Renew returns auth with the rights that its principal still has: those scopes of auth that one of the principal's valid keys grants, or the
// issuer's rule by which it signed in. It is for work that goes on, or begins, long after somebody asked for it. The error is fault.Forbidden if
// nothing grants any, or if a tenant that it acts in is disabled.
func (d *Directory) Renew(ctx context.Context, auth Auth) (Auth, error) {
	granted, err := d.scopesOf(ctx, auth.HomeTenantID, auth.Principal.ID)
	if err != nil {
		return auth, err
	}
	if auth.Login != nil && d.tokens != nil {
		granted = append(granted, d.tokens.Granted(&auth)...)
	}
	if len(granted) == 0 {
		return auth, fault.New(fault.Forbidden, "%s has no valid key any more, so nothing is done in its name.", auth.Principal.ID).With("principal_id", auth.Principal.ID)
	}
	auth.Scopes = slices.DeleteFunc(slices.Clone(auth.Scopes), func(s Scope) bool { return !slices.Contains(granted, s) })
	for _, tenantID := range []string{auth.TenantID, auth.HomeTenantID} {
		t, err := d.Tenant(ctx, tenantID)
		if err != nil {
			return auth, err
		}
		if t.Status == Disabled && !auth.Has(PlatformAdmin) {
			return auth, fault.New(fault.Forbidden, "The tenant %s is disabled; ask the platform's operator.", tenantID)
		}
	}
	return auth, nil
}

// scopesOf returns what the valid keys of a principal grant. It runs after every wait, so it decodes
// only the keys that mention the principal.
func (d *Directory) scopesOf(ctx context.Context, tenantID, principalID string) (scopes []Scope, err error) {
	err = d.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix(keyPlace(tenantID, "")), func(_ string, raw []byte) bool {
			var k keyRecord
			if bytes.Contains(raw, []byte(principalID+`"`)) && json.Unmarshal(raw, &k) == nil &&
				k.PrincipalID == principalID && (k.ExpiresAt == nil || d.now().Before(*k.ExpiresAt)) {
				k.complete()
				scopes = append(scopes, k.Scopes...)
			}
			return true
		})
	})
	return scopes, err
}

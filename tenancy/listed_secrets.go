package tenancy

import (
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
)

// Kinds of API keys in the list of secrets.
const (
	KindAdminKey = "admin_key"
	KindAPIKey   = "api_key"
)

// KeysBefore lists a tenant's API keys that were issued before a time, and are valid now.
func (c *Commands) KeysBefore(r storage.Reader, tenantID string, before, now time.Time) (listed []secret.Listed, err error) {
	err = c.keys.Each(r, tenantID, func(k *keyRecord) {
		hasExpired := k.ExpiresAt != nil && !k.ExpiresAt.After(now)
		if hasExpired || !k.CreatedAt.Before(before) {
			return
		}

		kind := KindAPIKey
		if slices.Contains(k.Roles, RolePlatformAdmin) {
			kind = KindAdminKey
		}

		replace := fmt.Sprintf("agentos keys delete %s --tenant %s", k.ID, tenantID)
		listed = append(listed, secret.Listed{TenantID: tenantID, Kind: kind, ID: k.ID, Exposed: true, Replace: replace})
	})
	return listed, err
}

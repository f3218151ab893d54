package schedule

import (
	"fmt"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
)

// Secrets lists the secrets of a tenant's triggers.
func (c *Commands) Secrets(r storage.Reader, tenantID string, exposes secret.Exposure) (listed []secret.Listed, err error) {
	err = c.table.Each(r, tenantID, func(v *stored) {
		if v.Sealed == nil {
			return
		}

		listed = append(listed, secret.Listed{
			TenantID: tenantID, Kind: "trigger", ID: v.ID, Exposed: exposes(v.Sealed),
			Replace: fmt.Sprintf("agentos schedules put %s --tenant %s --secret-file FILE", v.ID, tenantID),
		})
	})
	return listed, err
}

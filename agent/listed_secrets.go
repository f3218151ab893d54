package agent

import (
	"fmt"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
)

// Secrets lists a tenant's tools that have secrets. Secrets that aren't sealed yet count as exposed.
func (c *Commands) Secrets(r storage.Reader, tenantID string, exposes secret.Exposure) (listed []secret.Listed, err error) {
	err = c.tools.Each(r, tenantID, func(t *Tool) {
		isReadable := NeedsSealing(t)
		if !isReadable && len(t.SealedSecrets) == 0 {
			return
		}

		listed = append(listed, secret.Listed{
			TenantID: tenantID, Kind: "tool", ID: t.ID, Exposed: isReadable || exposes(t.SealedSecrets),
			Replace: fmt.Sprintf("agentos tools put %s --tenant %s --file FILE", t.ID, tenantID),
		})
	})
	return listed, err
}

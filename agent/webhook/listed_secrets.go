package webhook

import (
	"fmt"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
)

// Secrets lists the signing secrets of a tenant's webhooks, and the keys in their URLs.
func (c *Commands) Secrets(r storage.Reader, tenantID string, exposes secret.Exposure) (listed []secret.Listed, err error) {
	err = c.table.Each(r, tenantID, func(w *stored) {
		listed = append(listed, secret.Listed{
			TenantID: tenantID, Kind: "webhook", ID: w.ID, Exposed: exposes(w.Sealed),
			Replace: fmt.Sprintf("agentos webhooks delete %s --tenant %s, and put it again", w.ID, tenantID),
		})

		if w.SealedURL != nil {
			listed = append(listed, secret.Listed{
				TenantID: tenantID, Kind: "webhook_url", ID: w.ID, Exposed: exposes(w.SealedURL),
				Replace: fmt.Sprintf("agentos webhooks put %s --url URL --tenant %s", w.ID, tenantID),
			})
		}
	})
	return listed, err
}

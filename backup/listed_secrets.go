package backup

import (
	"fmt"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
)

// Secrets lists the targets that store the secret of an access key.
func (c *Commands) Secrets(r storage.Reader, exposes secret.Exposure) (listed []secret.Listed, err error) {
	err = c.table.Each(r, "", func(t *Target) {
		if t.S3 == nil || t.S3.Sealed == nil {
			return
		}

		listed = append(listed, secret.Listed{
			Kind: "backup_target", ID: t.Name, Exposed: exposes(t.S3.Sealed, t.S3.SealedToken),
			Replace: fmt.Sprintf("agentos backup targets put %s --s3-access-key ID --s3-secret-file FILE", t.Name),
		})
	})
	return listed, err
}

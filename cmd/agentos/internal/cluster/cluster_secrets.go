package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// sealKeyRows prints the fingerprints of a cluster's seal keys. key may be nil.
func sealKeyRows(t *cli.Table, key *client.ClusterSealKey) {
	if key == nil {
		return
	}

	t.Row("seal key", key.Fingerprint)
	if next := key.Next; next != nil && len(next.WaitsFor) > 0 {
		t.Row("next seal key", fmt.Sprintf("%s; waiting for %s", next.Fingerprint, strings.Join(next.WaitsFor, ", ")))
	} else if next != nil {
		t.Row("next seal key", next.Fingerprint)
	}

	for _, former := range key.Former {
		t.Row("former seal key", fmt.Sprintf("%s; needed only for backups made before %s", former.Fingerprint, cli.Cell(former.ReplacedAt)))
	}
}

// showSecrets prints the secrets that "cluster rekey" can't replace.
func showSecrets(ctx context.Context, a *cli.App, c *cli.Conn) error {
	secrets, err := c.ClusterSecrets(ctx)
	if err != nil {
		return err
	}
	if a.Output == "json" {
		return a.PrintJSON(c.Body())
	}

	t := a.NewTable("tenant", "kind", "id", "exposed", "to replace it")
	for _, s := range secrets {
		kind := s.Kind
		if s.Count > 0 {
			kind = fmt.Sprintf("%s (%d)", kind, s.Count)
		}
		t.Row(s.TenantID, kind, s.ID, s.Exposed, s.Replace)
	}
	return t.Flush()
}

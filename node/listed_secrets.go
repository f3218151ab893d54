package node

import (
	"context"
	"encoding/hex"
	"slices"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// listSecrets lists the secrets that "cluster rekey" can't replace, administrators' keys first. It
// decrypts nothing.
func (n *Node) listSecrets(ctx context.Context, read storage.Read) (listed []secret.Listed, index uint64, err error) {
	var keys trust.KeyList
	err = n.w.store.View(ctx, read, func(r storage.Snapshot) error {
		index = r.Index()
		record, err := registry.GetCluster(r)
		if err != nil {
			return err
		}

		keys = record.SealKeys
		listed, err = n.storedSecrets(r, keys)
		return err
	})
	if err != nil {
		return nil, index, err
	}

	var adminKeys, others []secret.Listed
	for _, row := range append(listed, n.secretSettings(keys)...) {
		if row.Kind == tenancy.KindAdminKey {
			adminKeys = append(adminKeys, row)
		} else {
			others = append(others, row)
		}
	}

	listed = slices.Concat(adminKeys, others)
	if keys.Active().Generation == trust.FirstGeneration { // no key is a former one
		for i := range listed {
			listed[i].Exposed = false
		}
	}
	return listed, index, nil
}

// storedSecrets lists the secrets of the whole cluster, and then those of each tenant.
func (n *Node) storedSecrets(r storage.Reader, keys trust.KeyList) (listed []secret.Listed, err error) {
	tenantIDs, err := tenancy.TenantIDs(r)
	add := func(rows []secret.Listed, failure error) {
		listed = append(listed, rows...)
		if err == nil {
			err = failure
		}
	}

	commands := &n.w.commands
	add(commands.backend.Secrets(r, keys.Exposes))
	add(commands.backup.Secrets(r, keys.Exposes))
	add(bucket.Secrets(r, keys.Exposes))
	add(commands.issuers.Secrets(r))

	for _, tenantID := range tenantIDs {
		if active := keys.Active(); active.Generation != trust.FirstGeneration {
			add(commands.tenancy.KeysBefore(r, tenantID, active.ActivatedAt, n.clusterTime()))
		}

		add(commands.agent.Secrets(r, tenantID, keys.Exposes))
		add(commands.toolAuth.Secrets(r, tenantID, keys.Exposes))
		add(commands.webhook.Secrets(r, tenantID, keys.Exposes))
		add(commands.schedule.Secrets(r, tenantID, keys.Exposes))
	}
	return listed, err
}

// secretSettings lists this node's settings that name a secret from outside the cluster.
func (n *Node) secretSettings(keys trust.KeyList) (listed []secret.Listed) {
	issuer := n.generatedAPIIssuer()
	hasNewAPICA := issuer != "" && issuer != keys.Active().ExposedAPIIssuer

	names := []string{
		"api-tls-key-file", "ca-key-file", "federation-proxy", "model-key-commands-file", "openai-key-file",
		"otlp-headers-file", "postgres-url-file",
	}

	for _, setting := range table {
		if !slices.Contains(names, setting.Name) || setting.Value(&n.o) == "" {
			continue
		}
		if setting.Name == "api-tls-key-file" && hasNewAPICA {
			continue
		}

		const replace = "replace the secret at its source, and install the new one on each node"
		listed = append(listed, secret.Listed{Kind: "setting", ID: Key(setting.Name), Exposed: true, Replace: replace})
	}
	return listed
}

// generatedAPIIssuer identifies the CA of the API's certificate if the command line has generated that
// CA, and is otherwise "".
func (n *Node) generatedAPIIssuer() string {
	if n.certs == nil {
		return ""
	}

	n.refreshCertificate()
	leaf := n.certs.current.Load().Leaf
	if leaf.Issuer.CommonName != trust.APICAName {
		return ""
	}
	return hex.EncodeToString(leaf.AuthorityKeyId)
}

package oidc

import (
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
)

// Secrets lists the issuers whose tokens a copy of the store, or of a node's files, may have revealed.
func (c *Commands) Secrets(r storage.Reader) (listed []secret.Listed, err error) {
	err = c.table.Each(r, "", func(i *Issuer) {
		hasConsole := i.Login != nil && i.Login.ConsoleURL+i.Login.AdminConsoleURL != ""
		if hasConsole {
			const replace = "revoke the refresh tokens of the console's client at the identity provider"
			listed = append(listed, secret.Listed{Kind: "issuer", ID: i.ID, Exposed: true, Replace: replace})
		}

		if i.TokenFile != "" {
			const replace = "replace the token in its token_file on each node"
			listed = append(listed, secret.Listed{Kind: "issuer_token_file", ID: i.ID, Exposed: true, Replace: replace})
		}
	})
	return listed, err
}

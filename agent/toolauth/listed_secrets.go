package toolauth

import (
	"fmt"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Secrets lists the tokens and the registered clients of a tenant's tools. Personal logins are counted.
func (c *Commands) Secrets(r storage.Reader, tenantID string, exposes secret.Exposure) ([]secret.Listed, error) {
	var toolIDs []string
	err := c.tools.ToolTable().Each(r, tenantID, func(t *agent.Tool) {
		if configOf(t) != nil {
			toolIDs = append(toolIDs, t.ID)
		}
	})
	if err != nil {
		return nil, err
	}

	var listed []secret.Listed
	for _, toolID := range toolIDs {
		ofTool, err := toolSecrets(r, tenantID, toolID, exposes)
		if err != nil {
			return nil, err
		}
		listed = append(listed, ofTool...)
	}
	return listed, nil
}

func toolSecrets(r storage.Reader, tenantID, toolID string, exposes secret.Exposure) (listed []secret.Listed, err error) {
	tool := fmt.Sprintf("%s --tenant %s", toolID, tenantID)
	add := func(kind string, count int, isExposed bool, replace string) {
		row := secret.Listed{TenantID: tenantID, Kind: kind, ID: toolID, Count: count, Exposed: isExposed, Replace: replace}
		listed = append(listed, row)
	}

	var tokens, clients record
	if _, err := jsonkv.Get(r, key(tenantID, toolID), &tokens); err != nil {
		return nil, err
	}
	if _, err := jsonkv.Get(r, clientsKey(tenantID, toolID), &clients); err != nil {
		return nil, err
	}

	if tokens.Sealed != nil {
		add("tool_tokens", 0, exposes(tokens.Sealed), "revoke them at the server; then agentos tools login "+tool+", or put a new client secret")
	}
	if clients.Sealed != nil {
		add("tool_clients", 0, exposes(clients.Sealed), "delete them at the server; then agentos tools delete "+tool+", and put it again")
	}

	exposed, others, err := countLogins(r, tenantID, toolID, exposes)
	replace := "revoke them at the server; then each person runs agentos tools login " + toolID
	if exposed > 0 {
		add("exposed_personal_logins", exposed, true, replace)
	}
	if others > 0 {
		add("personal_logins", others, false, replace)
	}
	return listed, err
}

// countLogins counts a tool's personal logins, including ended ones that are still stored.
func countLogins(r storage.Reader, tenantID, toolID string, exposes secret.Exposure) (exposed, others int, err error) {
	prefix := tenancy.TenantKey(tenantID, "tool-logins", toolID, "")
	err = r.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
		var login personalRecord
		if jsonkv.Decode(key, raw, &login) != nil {
			return true
		}

		if exposes(login.Sealed) {
			exposed++
		} else {
			others++
		}
		return true
	})
	return exposed, others, err
}

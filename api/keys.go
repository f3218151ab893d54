package api

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func (c *call) issueKey() error {
	tenantID, err := c.administered()
	if err != nil {
		return err
	}
	var create tenancy.KeyCreate
	if err := c.body(&create); err != nil {
		return err
	}
	k, replayed, index, err := c.s.o.Tenants.IssueKey(c.ctx(), c.actor(), tenantID, create)
	if err != nil {
		return err
	}
	warned := warnings(append(c.sharedMemoryWarnings(tenantID, k.AgentIDs), c.keyAgentWarnings(tenantID, k.AgentIDs)...))
	return c.result(index, nil, c.posted(replayed), member{"key", k}, warned)
}

func (c *call) listKeys() error {
	tenantID, err := c.viewed()
	if err != nil {
		return err
	}
	principalID := c.query.Get("principal_id")
	return listSome(c, "keys", func(ctx context.Context, r storage.Read, _, cursor string, limit int) ([]tenancy.Key, string, uint64, error) {
		if principalID != "" {
			return c.s.o.Tenants.ListKeysOf(ctx, r, tenantID, principalID, cursor, limit)
		}
		return c.s.o.Tenants.ListKeys(ctx, r, tenantID, cursor, limit)
	})
}

func (c *call) rotateKey() error {
	tenantID, err := c.administered()
	if err != nil {
		return err
	}
	keyID, err := c.ident("key_id")
	if err != nil {
		return err
	}
	var body struct {
		OverlapSeconds int64 `json:"overlap_seconds"`
	}
	if err := c.optionalBody(&body); err != nil {
		return err
	}
	overlap, err := seconds("overlap_seconds", body.OverlapSeconds)
	if err != nil {
		return err
	}
	k, replayed, index, err := c.s.o.Tenants.RotateKey(c.ctx(), c.actor(), tenantID, keyID, overlap)
	return c.result(index, err, c.replayed(replayed), member{"key", k})
}

func (c *call) revokeKey() error {
	tenantID, err := c.administered()
	if err != nil {
		return err
	}
	keyID, err := c.ident("key_id")
	if err != nil {
		return err
	}
	warn, err := c.flag("warnings")
	if err != nil {
		return err
	}
	if !warn {
		return c.noContent(c.s.o.Tenants.RevokeKey(c.ctx(), c.actor(), tenantID, keyID))
	}

	key, unread := c.s.o.Tenants.GetKey(c.ctx(), storage.Read{}, tenantID, keyID)
	index, err := c.s.o.Tenants.RevokeKey(c.ctx(), c.actor(), tenantID, keyID)
	if err != nil {
		return err
	}

	var texts []string
	if unread == nil {
		texts, unread = c.revocationWarnings(key)
	}
	if unread != nil {
		texts = []string{uncheckedRevocation}
	}
	return c.result(index, nil, http.StatusOK, warnings(texts))
}

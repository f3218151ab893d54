package api

import (
	"context"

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
	warned := warnings(c.sharedMemoryWarnings(tenantID, k.AgentIDs))
	return c.result(index, nil, c.posted(replayed), append([]member{{"key", k}}, warned...)...)
}

func (c *call) listKeys() error {
	tenantID, err := c.administered()
	if err != nil {
		return err
	}
	return listSome(c, "keys", func(ctx context.Context, r storage.Read, _, cursor string, limit int) ([]tenancy.Key, string, uint64, error) {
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
	return c.deleteOne("key_id", func(ctx context.Context, by tenancy.Actor, keyID string) (uint64, error) {
		return c.s.o.Tenants.RevokeKey(ctx, by, tenantID, keyID)
	})
}

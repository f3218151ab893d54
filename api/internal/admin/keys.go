package admin

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// IssueKey creates an API key in a tenant. The key's secret is only returned once.
func (h Handler) IssueKey() error {
	tenantID, err := h.administered()
	if err != nil {
		return err
	}
	var create tenancy.KeyCreate
	if err := h.DecodeBody(&create); err != nil {
		return err
	}
	k, replayed, index, err := h.services.Tenants.IssueKey(h.Context(), h.Actor(), tenantID, create)
	if err != nil {
		return err
	}
	found := append(h.sharedMemoryWarnings(tenantID, k.AgentIDs), h.keyAgentWarnings(tenantID, k.AgentIDs)...)
	return h.Result(index, nil, h.Posted(replayed), reply.Of("key", k), reply.Warnings(found))
}

// ListKeys responds with one page of a tenant's keys, optionally only for one principal.
func (h Handler) ListKeys() error {
	tenantID, err := h.viewed()
	if err != nil {
		return err
	}
	principalID := h.Query.Get("principal_id")
	list := func(
		ctx context.Context, r storage.Read, _, cursor string, limit int,
	) ([]tenancy.Key, string, uint64, error) {
		if principalID != "" {
			return h.services.Tenants.ListKeysOf(ctx, r, tenantID, principalID, cursor, limit)
		}
		return h.services.Tenants.ListKeys(ctx, r, tenantID, cursor, limit)
	}
	return request.ListPage(h.Call, "keys", list)
}

// RotateKey gives a key a new secret. The former secret stays valid during the requested overlap.
func (h Handler) RotateKey() error {
	tenantID, err := h.administered()
	if err != nil {
		return err
	}
	keyID, err := h.PathID("key_id")
	if err != nil {
		return err
	}
	var body struct {
		OverlapSeconds int64 `json:"overlap_seconds"`
	}
	if err := h.DecodeOptionalBody(&body); err != nil {
		return err
	}
	overlap, err := request.Seconds("overlap_seconds", body.OverlapSeconds)
	if err != nil {
		return err
	}
	k, replayed, index, err := h.services.Tenants.RotateKey(h.Context(), h.Actor(), tenantID, keyID, overlap)
	return h.Result(index, err, h.Replayed(replayed), reply.Of("key", k))
}

// RevokeKey revokes a key. On request, it responds with warnings about the work that will stop.
func (h Handler) RevokeKey() error {
	tenantID, err := h.administered()
	if err != nil {
		return err
	}
	keyID, err := h.PathID("key_id")
	if err != nil {
		return err
	}
	warn, err := h.Flag("warnings")
	if err != nil {
		return err
	}
	if !warn {
		return h.NoContent(h.services.Tenants.RevokeKey(h.Context(), h.Actor(), tenantID, keyID))
	}

	key, unread := h.services.Tenants.GetKey(h.Context(), storage.Read{}, tenantID, keyID)
	index, err := h.services.Tenants.RevokeKey(h.Context(), h.Actor(), tenantID, keyID)
	if err != nil {
		return err
	}

	var texts []string
	if unread == nil {
		texts, unread = h.revocationWarnings(key)
	}
	if unread != nil {
		texts = []string{uncheckedRevocation}
	}
	return h.Result(index, nil, http.StatusOK, reply.Warnings(texts))
}

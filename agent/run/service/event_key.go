package service

import (
	"context"
	"crypto/sha256"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// eventHashLength is the length of the hash that precedes the run's id in an event's record.
const eventHashLength = 2 * sha256.Size

// setEventKey gives the run an idempotency record that belongs to no principal or agent, so that
// no client's key can collide with it, and that fits any request.
func (a *CreateArgs) setEventKey(eventKey string) {
	a.Key = state.IdempotencyKey(a.TenantID, "", "", eventKey)
	a.Hash = run.Hash(eventKey)
}

// RunOfEvent returns the id of the run that was created with this run.Meta.EventKey, or "". It reads
// this node's copy of the store.
func (s *Service) RunOfEvent(ctx context.Context, tenantID, eventKey string) (runID string, err error) {
	args := &CreateArgs{TenantID: tenantID}
	args.setEventKey(eventKey)

	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		runID, err = findByKey(r, args)
		return err
	})
	return runID, err
}

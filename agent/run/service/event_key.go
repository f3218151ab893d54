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

// releaseEarlierEvent takes the key out of the record of the run that a succeeds. That run is of another
// event, so the new run must not count as its retry, which would keep it from being resumed.
func (a *CreateArgs) releaseEarlierEvent(tx storage.Tx) error {
	if a.Succeeds == "" {
		return nil
	}

	k := state.KeysOf(a.TenantID, a.Succeeds)
	rec, err := state.ReadRecord(tx, k)
	if state.Unreadable(err) { // it may have been deleted meanwhile
		return nil
	}
	if err != nil {
		return err
	}

	rec.Key = ""
	raw, err := storage.Encode(rec)
	tx.Set(k.RecordKey(), raw)
	return err
}

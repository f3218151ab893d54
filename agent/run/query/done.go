package query

import (
	"context"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// IsDone reports whether a request with an idempotency key has been completed, at whichever member.
func (s *Service) IsDone(ctx context.Context, tenantID string, i tenancy.Idempotency) (done bool, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		record, err := r.Get(i.RecordKey(tenantID))
		done = record != nil
		return err
	})
	return done, err
}

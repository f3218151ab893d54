package file

import (
	"context"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// Backup returns the backup that open makes, including the files in the bucket.
func (s *Service) Backup(
	ctx context.Context, request backup.Request, open func(replica.Patcher) (*replica.Backup, error),
) (*replica.Backup, error) {
	return s.bucket.Backup(ctx, request, pieceKey, open)
}

// Restore gives a restored state its files, and deletes those whose content r has given up.
func Restore(ctx context.Context, r *bucket.Restorer, tx storage.Tx, patches replica.Values) error {
	lost, err := r.Apply(ctx, tx, patches, pieceKey)
	if err != nil {
		return err
	}
	table := newTable()
	for _, b := range lost {
		f, err := table.Get(tx, b.TenantID, b.FileID)
		if fault.Is(err, fault.NotFound) { // its tenant was being deleted
			continue
		}
		if err == nil {
			err = forget(tx, f)
		}
		if err == nil {
			err = table.Delete(tx, tenancy.By{TenantID: b.TenantID, Principal: tenancy.NodePrincipal}, b.FileID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

package file

import (
	"context"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// ownerKey returns the key of a file in the index of its owner's files.
func ownerKey(tenantID, owner, fileID string) string {
	return tenancy.TenantKey(tenantID, "file-owner", owner, fileID)
}

// Owner implements ownership.Owners.
func (s *Service) Owner(ctx context.Context, read storage.Read, tenantID, fileID string) (string, error) {
	f, _, err := s.Get(ctx, read, tenantID, fileID)
	if err != nil {
		return "", err
	}
	return f.Owner, nil
}

// ListOwned is List for the files of one owner, or for all if owner is "".
func (s *Service) ListOwned(
	ctx context.Context, read storage.Read, tenantID, owner, cursor string, limit int,
) (list []File, next string, index uint64, err error) {
	if owner == "" {
		return s.List(ctx, read, tenantID, cursor, limit)
	}
	after, err := tenancy.ParseCursor(cursor, tenantID, "files", owner)
	if err != nil {
		return nil, "", 0, err
	}
	err = s.store.View(ctx, read, func(r storage.Snapshot) (err error) {
		index = r.Index()
		var keys []string
		keys, next, err = tenancy.Page(r, ownerKey(tenantID, owner, ""), after, limit, func(fileID string, _ []byte) (string, bool) {
			return s.c.table.Key(tenantID, fileID), true
		})
		for _, key := range keys {
			raw, err := r.Get(key)
			if err != nil {
				return err
			}
			if f, ok := s.records.Readable(key, raw); ok {
				list = append(list, f.File)
			}
		}
		return err
	})
	return list, tenancy.Cursor(tenantID, "files", owner, next), index, err
}

package tenancy

import (
	"context"

	"github.com/nexixai/agentos/storage"
)

// GetKey returns one of a tenant's keys, or fault.NotFound.
func (d *Directory) GetKey(ctx context.Context, read storage.Read, tenantID, keyID string) (key *Key, err error) {
	err = storage.Find(ctx, d.store, read, func(r storage.Snapshot) error {
		record, err := readKey(r, tenantID, keyID)
		if err != nil {
			return err
		}
		key = &record.Key
		return nil
	})
	return key, err
}

// ListKeysOf is ListKeys for the keys that a principal owns, has issued or has rotated.
func (d *Directory) ListKeysOf(
	ctx context.Context, read storage.Read, tenantID, principalID, cursor string, limit int,
) (list []Key, next string, index uint64, err error) {
	if limit, err = PageLimit(limit); err != nil {
		return nil, "", 0, err
	}
	after, err := ParseCursor(cursor, tenantID, "keys", principalID)
	if err != nil {
		return nil, "", 0, err
	}

	selected := func(keyID string, raw []byte) (Key, bool) {
		record, ok := d.keys.Readable(keyPlace(tenantID, keyID), raw)
		record.complete()
		return record.Key, ok && record.involves(principalID)
	}
	err = d.store.View(ctx, read, func(r storage.Snapshot) (err error) {
		index = r.Index()
		list, next, err = SizedPage(r, keyPlace(tenantID, ""), after, limit, selected)
		return err
	})
	return list, Cursor(tenantID, "keys", principalID, next), index, err
}

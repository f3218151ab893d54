package memory

import (
	"bytes"
	"context"
	"strings"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// List returns one page of a namespace, in the order of its keys, and the cursor of the next one or "".
// A page of large values may have fewer than limit.
func (s *Store) List(
	ctx context.Context, r storage.Read, tenantID, namespace, cursor string, limit int,
) (list []Item, next string, index uint64, err error) {
	if !ValidName(namespace) {
		return nil, "", 0, checkNames(namespace, "x")
	}
	if limit, err = tenancy.PageLimit(limit); err != nil {
		return nil, "", 0, err
	}
	after, err := tenancy.ParseCursor(cursor, tenantID, "memory", namespace)
	if err != nil {
		return nil, "", 0, err
	}
	prefix := itemKey(tenantID, namespace, "")
	keys := storage.Prefix(prefix)
	if after != "" {
		keys.From = prefix + after + "\x00"
	}
	err = s.store.View(ctx, r, func(v storage.Snapshot) error {
		index = v.Index()
		size := 0
		return v.Scan(keys, func(key string, raw []byte) bool {
			if size += len(raw); len(list) == limit || size > tenancy.PageBytes {
				next = tenancy.Cursor(tenantID, "memory", namespace, list[len(list)-1].Key)
				return false
			}
			if item, err := decodeItem(tenantID, namespace, strings.Clone(key[len(prefix):]), bytes.Clone(raw)); err == nil {
				list = append(list, *item)
			} else {
				size -= len(raw) // one that can't be read must not hide the others
			}
			return true
		})
	})
	return list, next, index, err
}

package responsestore

import (
	"context"
	"strings"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// PutUnmerged stores a response with a chunk for each message.
func (s *Store) PutUnmerged(ctx context.Context, tenantID, responseID string, input [][]byte) error {
	args := writeArgs{Keep: Kept, Record: record{ID: responseID, TenantID: tenantID}}
	return s.write(ctx, args, [textCount]suffix{
		{Chunks: split(input...)},
		{Chunks: split([]byte(`{"a":1}`))},
		{Chunks: split([]byte(`{"b":2}`))},
	})
}

// UntimeChunks moves the texts of a tenant's chunks to keys without a time.
func UntimeChunks(tx storage.Tx, tenantID string) (none struct{}, err error) {
	var chunkIDs []string
	prefix := tenancy.TenantKey(tenantID, "response-links", "")
	err = tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		chunkIDs = append(chunkIDs, strings.Clone(key[len(prefix):]))
		return true
	})
	if err != nil {
		return none, err
	}

	for _, chunkID := range chunkIDs {
		l, err := readLink(tx, tenantID, chunkID)
		if err != nil {
			return none, err
		}
		text, err := tx.Get(l.textKey(tenantID, chunkID))
		if err != nil {
			return none, err
		}

		tx.Set(textKey(tenantID, chunkID), text)
		tx.Delete(l.textKey(tenantID, chunkID))
		l.WrittenMS = 0
		if err := jsonkv.Set(tx, linkKey(tenantID, chunkID), l); err != nil {
			return none, err
		}
	}
	return none, nil
}

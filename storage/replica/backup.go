package replica

import (
	"context"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/nexixai/agentos/storage"
)

// StateHash reads the whole state and returns its hash and index. Two replicas at the same index are equal if their hashes are.
// Unlike Status.Hash, it covers what is actually on disk.
func (s *Store) StateHash(ctx context.Context) (hash, index uint64, err error) {
	d := xxhash.New()
	err = s.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		index = v.Index()
		var n [8]byte
		return v.Scan(storage.Range{}, func(key string, value []byte) bool {
			binary.BigEndian.PutUint32(n[:4], uint32(len(key)))
			binary.BigEndian.PutUint32(n[4:], uint32(len(value)))
			_, _ = d.Write(n[:])
			_, _ = d.WriteString(key)
			_, _ = d.Write(value)
			return ctx.Err() == nil
		})
	})
	if err == nil {
		err = ctx.Err()
	}
	return d.Sum64(), index, err
}

// LogBounds returns the first and last index of this node's log; both are 0 if it is empty.
func (s *Store) LogBounds() (first, last uint64) {
	s.logs.mu.RLock()
	defer s.logs.mu.RUnlock()
	return s.logs.first, s.logs.last
}

package memory

import "context"

// IndexBytes returns the size of each tenant's indexes. No search may be running.
func (s *Store) IndexBytes() map[string]int64 {
	sizes := map[string]int64{}
	for _, x := range s.indexes.byPrefix {
		sizes[x.tenantID] += x.text.Bytes() + x.changedBytes
	}
	return sizes
}

// HoldIndex locks an index, as a search does that builds it.
func (s *Store) HoldIndex(ctx context.Context, tenantID, namespace string) (release func()) {
	_, release, _ = s.indexes.acquire(ctx, tenantID, namespace)
	return release
}

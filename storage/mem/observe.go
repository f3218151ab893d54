package mem

import (
	"context"

	"github.com/nexixai/agentos/storage"
)

// observedSnapshot reports each read to Options.Observe.
type observedSnapshot struct {
	*snapshot
	observe func(bytes int)
}

func (s *Store) observed(ctx context.Context, v *snapshot) storage.Snapshot {
	if s.observe == nil {
		return v
	}
	return observedSnapshot{v, func(bytes int) { s.observe(ctx, bytes) }}
}

func (v observedSnapshot) Get(key string) ([]byte, error) {
	value, err := v.snapshot.Get(key)
	v.observe(len(key) + len(value))
	return value, err
}

func (v observedSnapshot) Scan(r storage.Range, visit func(string, []byte) bool) error {
	v.observe(len(r.From)) // finding the first key is work, even if there is none
	return v.snapshot.Scan(r, func(key string, value []byte) bool {
		v.observe(len(key) + len(value))
		return visit(key, value)
	})
}

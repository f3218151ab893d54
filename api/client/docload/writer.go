package docload

import (
	"context"
	"fmt"

	"github.com/nexixai/agentos/api/client"
)

// BatchChanges and BatchBytes limit a batch. A batch within these limits fits into one command of
// the store, with its vectors and usual keys.
const (
	BatchChanges = 250
	BatchBytes   = 448 << 10
)

// writer changes a namespace in batches.
type writer struct {
	c         *client.Client
	namespace string
	// size is the number of changes in the next batch. It shrinks when a batch stops early, so that
	// a load at its quota doesn't send the same passages many times.
	size int
}

func newWriter(c *client.Client, namespace string) *writer {
	return &writer{c: c, namespace: namespace, size: BatchChanges}
}

// apply applies the first few of count changes, and returns how many it applied. It applies at
// least one change unless it returns an error, which is about the first change.
func (w *writer) apply(ctx context.Context, count int, change func(i int) client.MemoryChange) (int, error) {
	var batch []client.MemoryChange
	for bytes := 0; len(batch) < min(count, w.size) && bytes < BatchBytes; {
		next := change(len(batch))
		bytes += len(next.Value) + len(next.Metadata)
		batch = append(batch, next)
	}

	applied, err := w.c.BatchMemory(ctx, w.namespace, batch)
	impossibleCount := applied < 1 || applied > len(batch)
	switch {
	case err == nil && impossibleCount:
		return 0, fmt.Errorf("the node reports %d applied changes of %d", applied, len(batch))
	case applied < len(batch):
		w.size = max(applied, 1)
	default:
		w.size = min(2*w.size, BatchChanges)
	}
	return applied, err
}

// deleteAll deletes keys, and calls deleted with the number of each batch's keys.
func (w *writer) deleteAll(ctx context.Context, keys []string, deleted func(count int)) error {
	size := w.size // deletions don't stop at the quota
	defer func() { w.size = size }()
	w.size = BatchChanges

	for len(keys) > 0 {
		count, err := w.apply(ctx, len(keys), func(i int) client.MemoryChange {
			return client.MemoryChange{Key: keys[i], Delete: true}
		})
		if err != nil {
			return err
		}

		keys = keys[count:]
		deleted(count)
	}
	return nil
}

// Delete deletes the values of keys in a namespace, in batches. A key without a value is not an error.
func Delete(ctx context.Context, api API, namespace string, keys []string) error {
	return newWriter(api.With(client.Call{}), namespace).deleteAll(ctx, keys, func(int) {})
}

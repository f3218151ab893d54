package leader

import (
	"context"
	"strings"
	"sync"

	"github.com/nexixai/agentos/storage"
)

// changedKeys collects the changes under Options.Track between two passes.
type changedKeys struct {
	mu sync.Mutex
	// keys is nil while all keys have to be read: on a follower, and at the beginning of a leadership.
	keys map[string]bool
}

func (c *changedKeys) observe(changes []storage.Change) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if changes == nil || changes[0].RangeEnd != "" {
		c.keys = nil
	}
	if c.keys == nil {
		return
	}
	for _, change := range changes {
		c.keys[strings.Clone(change.Key)] = true
	}
}

// take returns the keys that have changed, or nil if that is unknown, and begins to collect again.
func (c *changedKeys) take() map[string]bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	taken := c.keys
	c.keys = map[string]bool{}
	return taken
}

// Changed calls visit for each record under Options.Track that was written or deleted since the
// last call, with its key after that prefix. The value is nil if the record is gone, and is valid
// only during the call. The first call of a leadership, and one after an error, visits all records
// instead, and calls reset before. Only a pass may call Changed.
func (t *Task) Changed(ctx context.Context, reset func(), visit func(name string, value []byte)) error {
	keys := t.changed.take() // before the snapshot, so that a later change is in the next call
	if keys != nil && len(keys) == 0 {
		return nil
	}

	err := t.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		if keys == nil {
			reset()
			return r.Scan(storage.Prefix(t.o.Track), func(key string, value []byte) bool {
				visit(strings.Clone(key[len(t.o.Track):]), append([]byte{}, value...))
				return true
			})
		}

		for key := range keys {
			value, err := r.Get(key)
			if err != nil {
				return err
			}
			visit(key[len(t.o.Track):], value)
		}
		return nil
	})
	if err != nil {
		t.changed.observe(nil)
	}
	return err
}

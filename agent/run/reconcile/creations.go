package reconcile

import (
	"strings"
	"sync"

	"github.com/nexixai/agentos/storage"
)

// existing knows which keys, tenants and peerings exist, and so tells a change of one from a creation,
// which takes no right away. It is safe for concurrent use.
type existing struct {
	prefixes []string
	// changed is called for everything but a creation.
	changed func()

	mu     sync.Mutex
	keys   map[string]bool // nil unless this node leads
	loaded bool
}

// Applied implements storage.Watcher.
func (e *existing) Applied(_ uint64, changes []storage.Change) {
	if !e.onlyCreate(changes) {
		e.changed()
	}
}

// Jumped implements storage.Watcher.
func (e *existing) Jumped(uint64) {
	e.reset()
	e.changed()
}

func (e *existing) onlyCreate(changes []storage.Change) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.keys == nil {
		return false
	}

	created := e.loaded
	for _, c := range changes {
		if c.Value == nil || e.keys[c.Key] {
			created = false
		}
		if c.Value == nil {
			delete(e.keys, c.Key)
		} else {
			e.keys[strings.Clone(c.Key)] = true
		}
	}
	return created
}

func (e *existing) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.keys = nil
	e.loaded = false
}

// begin reports whether load has to be called, with a snapshot that is taken afterwards.
func (e *existing) begin() bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.keys == nil {
		e.keys = map[string]bool{}
	}
	return !e.loaded
}

// load adds the keys of a snapshot. One that was deleted since then costs a needless review at most.
func (e *existing) load(r storage.Snapshot) error {
	var stored []string
	for _, prefix := range e.prefixes {
		err := r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
			stored = append(stored, strings.Clone(key))
			return true
		})
		if err != nil {
			return err
		}
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if e.keys == nil { // the state was replaced
		return nil
	}

	for _, key := range stored {
		e.keys[key] = true
	}
	e.loaded = true
	return nil
}

package replica

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// Limits of a readCache. The garbage collector lets the process grow to a multiple of what it holds.
const (
	readCacheBytes  = 8 << 20
	maxWrittenValue = 4 << 10 // larger ones are rarely read back
	maxCachedValue  = 64 << 10
)

// readCache holds the results of repeated lookups in one state, including those that found nothing.
// It is for keys that every request reads and few change, such as a tenant, an agent or the store
// version: the engine has to search all newer tables for them. It also holds the small values that were
// written last, which a run's next step reads.
//
// A key is replaced or removed before a batch that changes it is committed. An entry therefore shows
// the state from its generation until now, and serves every reader that began since.
//
// The readers of one generation also share a snapshot, because the engine looks for something to
// compact whenever one is closed.
type readCache struct {
	// generation counts the beginnings and the ends of commits, so it is odd during one. A reader
	// loads it before its first access to the engine.
	generation atomic.Uint64

	mu     sync.Mutex
	shared *sharedSnapshot // of the current generation, or nil
	// entries and older are by the engine's key, which is in at most one of them. When entries has half
	// of readCacheBytes, it replaces older.
	entries, older map[string]cachedValue
	bytes          int // of entries
	seed           maphash.Seed
	missed         [1024]uint64 // hashes of recent misses; a key is added at its second miss
}

type cachedValue struct {
	value      []byte // nil if the key doesn't exist
	generation uint64
}

func newReadCache() *readCache {
	return &readCache{entries: map[string]cachedValue{}, older: map[string]cachedValue{}, seed: maphash.MakeSeed()}
}

// get returns the value of key in src, which a reader has opened at this generation.
func (c *readCache) get(src source, generation uint64, key []byte) ([]byte, error) {
	c.mu.Lock()
	e, found := c.entries[string(key)]
	if !found {
		e, found = c.older[string(key)]
	}
	repeated := !found && c.miss(key)
	c.mu.Unlock()
	if found && e.generation <= generation {
		return e.value, nil
	}
	value, err := get(src, key)
	if err == nil && repeated && len(value) <= maxCachedValue {
		c.add(key, cachedValue{value, generation})
	}
	return value, err
}

// miss records a miss, and reports whether key has missed before. The caller holds c.mu.
func (c *readCache) miss(key []byte) (repeated bool) {
	hash := maphash.Bytes(c.seed, key)
	slot := &c.missed[hash%uint64(len(c.missed))]
	repeated, *slot = *slot == hash, hash
	return repeated
}

// add adds an entry, unless a commit may have changed the key since its reader began.
func (c *readCache) add(key []byte, e cachedValue) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unchangedSince(e.generation) {
		c.put(key, e)
	}
}

func (c *readCache) put(key []byte, e cachedValue) {
	c.remove(key)
	size := len(key) + len(e.value) + rowOverhead
	if c.bytes+size > readCacheBytes/2 {
		clear(c.older)
		c.entries, c.older, c.bytes = c.older, c.entries, 0
	}
	c.entries[string(key)] = e
	c.bytes += size
}

// unchangedSince reports whether no commit has been in progress since this generation was loaded.
// The caller holds c.mu.
func (c *readCache) unchangedSince(generation uint64) bool {
	return generation%2 == 0 && generation == c.generation.Load()
}

func (c *readCache) remove(key []byte) {
	if e, found := c.entries[string(key)]; found {
		delete(c.entries, string(key))
		c.bytes -= len(key) + len(e.value) + rowOverhead
	} else {
		delete(c.older, string(key))
	}
}

func (c *readCache) clear() {
	clear(c.entries)
	clear(c.older)
	c.bytes = 0
}

// commit applies b to the cache, and commits it without a sync. Calls must not overlap.
func (c *readCache) commit(b *pebble.Batch) error {
	c.mu.Lock()
	committed := c.generation.Add(1) + 1
	defer c.generation.Add(1)
	for r := batchrepr.Read(b.Repr()); len(r) > 0; {
		switch kind, key, value, _, err := r.Next(); {
		case err != nil:
			r = nil
			c.clear()
		case kind == pebble.InternalKeyKindRangeDelete:
			c.clear()
		case kind == pebble.InternalKeyKindSet && len(value) > 0 && len(value) <= maxWrittenValue:
			c.put(key, cachedValue{slices.Clip(slices.Clone(value)), committed})
		default: // the empty values are those of indexes, which are scanned
			c.remove(key)
		}
	}
	outdated := c.shared
	c.shared = nil
	c.mu.Unlock()
	outdated.release()
	err := b.Commit(pebble.NoSync)
	if err != nil {
		c.reset()
	}
	return err
}

// reset drops everything, including the shared snapshot.
func (c *readCache) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clear()
	c.shared.release()
	c.shared = nil
}

// sharedSnapshot is a reference-counted snapshot of the engine.
type sharedSnapshot struct {
	*pebble.Snapshot
	generation uint64
	refs       atomic.Int64
}

// snapshot returns a snapshot of db that contains every completed commit. The caller must release it.
func (c *readCache) snapshot(db *pebble.DB) *sharedSnapshot {
	c.mu.Lock()
	s, generation := c.shared, c.generation.Load()
	if s != nil {
		s.refs.Add(1)
	}
	c.mu.Unlock()
	if s != nil {
		return s
	}
	s = &sharedSnapshot{Snapshot: db.NewSnapshot(), generation: generation}
	s.refs.Store(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shared == nil && c.unchangedSince(generation) {
		s.refs.Add(1)
		c.shared = s
	}
	return s
}

// release drops one reference. s may be nil.
func (s *sharedSnapshot) release() {
	if s != nil && s.refs.Add(-1) == 0 {
		_ = s.Close() // fails only if it is closed twice
	}
}

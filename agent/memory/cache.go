package memory

import (
	"context"
	"strings"
	"sync"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/storage"
)

const (
	defaultIndexBytes = 256 << 20
	// maxIndexes bounds the loops over all indexes: memory is reserved in units of this fraction of the limit.
	maxIndexes = 4096
	// changeBytes is the memory of a changed key, apart from its text.
	changeBytes = 64
)

// indexCache holds the indexes of the namespaces that were last searched on this node. As a watcher
// of the store, it only notes what has changed. Searches and the builder do the indexing.
type indexCache struct {
	limit int64 // bytes; one tenant gets at most half

	mu       sync.Mutex // never held while the store is read or text is analyzed
	byPrefix map[string]*namespaceIndex
	clock    uint64
}

// namespaceIndex is the index of one namespace.
type namespaceIndex struct {
	tenantID, prefix string

	lock     chan struct{} // capacity 1; guards the next four
	text     fulltext.Index
	next     string // the keys before it are indexed
	complete bool   // all keys are
	behind   int    // how many searches in a row have left values to the builder

	// The cache's mutex guards the rest.
	users        int // searches, and the builder
	building     bool
	used         uint64            // the clock at the last search
	reserved     int64             // bytes, of which a tenth is for changed
	changed      map[string]uint64 // the log index of each key's last change
	changedBytes int64
	invalidated  uint64 // the log index of a change that needs a rebuild, or 0
}

// acquire locks the index of a namespace. release may be called more than once.
func (c *indexCache) acquire(ctx context.Context, tenantID, namespace string) (x *namespaceIndex, release func(), err error) {
	prefix := itemKey(tenantID, namespace, "")
	c.mu.Lock()
	if x = c.byPrefix[prefix]; x == nil {
		x = &namespaceIndex{tenantID: tenantID, prefix: prefix, lock: make(chan struct{}, 1), changed: map[string]uint64{}}
		c.byPrefix[prefix] = x
	}
	c.clock++
	x.users, x.used = x.users+1, c.clock
	c.mu.Unlock()
	leave := func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.leave(x)
	}
	select {
	case x.lock <- struct{}{}:
		return x, sync.OnceFunc(func() { <-x.lock; leave() }), nil
	case <-ctx.Done():
		leave()
		return nil, nil, ctx.Err()
	}
}

// leave ends a use of x. c.mu must be held.
func (c *indexCache) leave(x *namespaceIndex) {
	x.users--

	useless := x.invalidated != 0 || x.reserved == 0
	if x.users == 0 && useless {
		delete(c.byPrefix, x.prefix)
	}
}

// beginBuild makes the builder a user of x, and returns false if it is one already.
func (c *indexCache) beginBuild(x *namespaceIndex) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if x.building {
		return false
	}
	x.building = true
	x.users++

	return true
}

// endBuild ends the builder's use of x.
func (c *indexCache) endBuild(x *namespaceIndex) {
	c.mu.Lock()
	defer c.mu.Unlock()

	x.building = false
	c.leave(x)
}

// isInvalid reports whether x must be rebuilt.
func (c *indexCache) isInvalid(x *namespaceIndex) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return x.invalidated != 0
}

// postpone notes a change again that takeChanges has returned.
func (c *indexCache) postpone(x *namespaceIndex, key string, index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.note(x, key, max(index, x.changed[key]))
}

// reserve reports whether x may use more than so many bytes. It evicts the least recently used
// indexes to make room, but only the tenant's own once that has its share.
func (c *indexCache) reserve(x *namespaceIndex, bytes int64) bool {
	if bytes > c.limit/2*7/8 { // or each search of a small namespace would evict x
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for bytes >= x.reserved {
		more := bytes - x.reserved + c.limit/maxIndexes + 1
		total, own := more, more
		for _, other := range c.byPrefix {
			if total += other.reserved; other.tenantID == x.tenantID {
				own += other.reserved
			}
		}
		if total <= c.limit && own <= c.limit/2 {
			x.reserved += more
			break
		}
		var oldest *namespaceIndex
		for _, other := range c.byPrefix {
			if other.users == 0 && (own <= c.limit/2 || other.tenantID == x.tenantID) && (oldest == nil || other.used < oldest.used) {
				oldest = other
			}
		}
		if oldest == nil {
			return false
		}
		delete(c.byPrefix, oldest.prefix)
	}
	return true
}

// takeChanges returns the keys that x must read again from a snapshot at a log index, or that it must
// be rebuilt. Changes after that snapshot stay noted.
func (c *indexCache) takeChanges(x *namespaceIndex, at uint64) (keys map[string]uint64, rebuild bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys, rebuild = x.changed, x.invalidated != 0
	if x.changed, x.changedBytes = map[string]uint64{}, 0; x.invalidated <= at {
		x.invalidated = 0
	}
	for key, index := range keys {
		if index > at {
			c.note(x, key, index)
		}
	}
	return keys, rebuild
}

// Applied implements storage.Watcher.
func (c *indexCache) Applied(index uint64, changes []storage.Change) {
	for _, change := range changes {
		_, rest, _ := strings.Cut(strings.TrimPrefix(change.Key, "tenant/"), "/")
		family, rest, found := strings.Cut(rest, "/")
		switch {
		case change.RangeEnd == "" && family == "memory":
			at := strings.LastIndexByte(change.Key, '/') + 1
			c.mu.Lock()
			if x := c.byPrefix[change.Key[:at]]; x != nil {
				c.note(x, strings.Clone(change.Key[at:]), index)
			}
			c.mu.Unlock()
		case change.RangeEnd == "":
		case family == "memory" || !found || !strings.HasPrefix(change.RangeEnd, strings.TrimSuffix(change.Key, rest)):
			c.invalidateRange(index, change.Key, change.RangeEnd)
		}
	}
}

// Jumped implements storage.Watcher.
func (c *indexCache) Jumped(index uint64) { c.invalidateRange(index, "", "\xff") }

func (c *indexCache) invalidateRange(index uint64, from, to string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for prefix, x := range c.byPrefix {
		if prefix < to && (from < prefix || strings.HasPrefix(from, prefix)) {
			c.invalidate(x, index)
		}
	}
}

// note records the change of a key, or gives x up if it has too many. c.mu must be held.
func (c *indexCache) note(x *namespaceIndex, key string, index uint64) {
	if x.changed[key] == 0 {
		x.changedBytes += changeBytes + int64(len(key))
	}
	if x.changedBytes > max(x.reserved, c.limit/maxIndexes)/10 {
		c.invalidate(x, index)
	} else {
		x.changed[key] = index
	}
}

// invalidate frees x as soon as no search uses it. c.mu must be held.
func (c *indexCache) invalidate(x *namespaceIndex, index uint64) {
	if x.invalidated = max(x.invalidated, index); x.users == 0 {
		delete(c.byPrefix, x.prefix)
	}
}

package cache

import (
	"context"
	"slices"
	"sync"
)

// Group collects the caches that are created with a store which embeds it. The zero value is ready
// for use, and it is safe for concurrent use.
type Group struct {
	mu     sync.Mutex
	caches []reloader // elements are never overwritten
}

// reloader is a Cache of any type.
type reloader interface {
	awaitReload(ctx context.Context) error
}

// grouped is a store that embeds a Group.
type grouped interface {
	add(c reloader) (remove func())
}

func (g *Group) add(c reloader) (remove func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.caches = append(g.caches, c)

	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.caches = slices.DeleteFunc(slices.Clone(g.caches), func(other reloader) bool { return other == c })
	}
}

// AwaitCaches returns once every cache has the changes that the store has reported to its watchers.
// It reads the store only for caches with a pending full read. It fails only if ctx ends: a cache
// whose data is damaged keeps its value, and must not stop the requests that repair it.
func (g *Group) AwaitCaches(ctx context.Context) error {
	g.mu.Lock()
	caches := g.caches
	g.mu.Unlock()

	for _, c := range caches {
		if err := c.awaitReload(ctx); err != nil {
			return err
		}
	}
	return nil
}

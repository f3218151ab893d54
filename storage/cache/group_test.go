package cache_test

import (
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/storage/cache"
)

type groupedStore struct {
	*testStore
	cache.Group
}

// A cache without Apply reads again in the background, so it trails even a current store.
func TestGroup_AwaitCaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &groupedStore{testStore: newTestStore(t)}
		c := cache.New(cache.Options[pairs]{Store: store, Prefixes: []string{"a/"}, What: "pairs", Read: readPairs})
		defer c.Close()

		busy := make(chan struct{})
		defer close(busy)
		c.Subscribe(func() { <-busy }) // holds up the cache's own goroutine
		synctest.Wait()

		want := func(value string, reads int64) {
			t.Helper()
			store.views.Store(0)
			err := store.AwaitCaches(t.Context())
			if got, _ := c.Get(); err != nil || got["a/1"] != value || store.views.Load() != reads {
				t.Errorf("got %v after %d reads (%v), want %q after %d", got, store.views.Load(), err, value, reads)
			}
		}

		store.set(t, "a/1", "new")
		want("new", 1)
		want("new", 0)

		store.jump()
		want("new", 1)

		store.down.Store(true)
		store.set(t, "a/1", "unreadable")
		want("new", 1)
		want("new", 0)
	})
}

package replica_test

import (
	"context"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
)

// A follower answers a command before it has applied it. A stale read that names the command's index
// has to wait for it; once the follower has the index, such a read needs no leader.
func TestCluster_StaleReadAtIndex(t *testing.T) {
	simulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		count := counter(reg)
		c := mustCluster(t, 3, reg, nil)
		leader, others := c.leader(t)
		behind := others[0]

		c.isolate(behind.id, leader.id, others[1].id)
		_, index, err := count.Do(t.Context(), leader.store, "", "new")
		if err != nil {
			t.Fatal(err)
		}

		read := func(ctx context.Context) error {
			options := storage.Read{Consistency: storage.Stale, MinIndex: index}
			return behind.store.View(ctx, options, func(s storage.Snapshot) error {
				if s.Index() < index {
					t.Errorf("got the state at index %d, want at least %d", s.Index(), index)
				}
				return nil
			})
		}

		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		if err := read(ctx); err == nil {
			t.Error("a follower that lacks the index has answered the read")
		}

		c.mend()
		c.mustWait(t, behind, read)

		c.isolate(behind.id, leader.id, others[1].id)
		if err := read(t.Context()); err != nil {
			t.Errorf("a read without a leader of an index that the follower has: %v", err)
		}
		c.mend()
	})
}

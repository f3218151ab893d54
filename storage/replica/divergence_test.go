package replica_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

func awaitDiverged(t *testing.T, c *cluster, n *node) {
	t.Helper()
	c.mustWait(t, n, func(ctx context.Context) error {
		_ = n.get().Ready(ctx) // as a node does when it starts
		if n.get().Diverged() == nil {
			return errors.New("it hasn't noticed")
		}
		return nil
	})
}

// A member that has applied entries that the majority has forgotten leaves the cluster with its data,
// whether or not its log still has these entries.
func TestCluster_DivergedAhead(t *testing.T) {
	for _, truncated := range []bool{false, true} {
		t.Run(fmt.Sprint("truncated=", truncated), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				reg := storage.NewRegistry()
				count := counter(reg)
				c := mustCluster(t, 3, reg, func(_ int, o *replica.Options) {
					if o.Dir, o.FS = "node", vfs.NewMem(); truncated {
						o.TrailingBytes = 1
					}
				})
				odd, absent, copied := c.nodes[0], c.nodes[1], c.nodes[2]
				c.mustAgree(t)
				c.mustStop(t, copied)
				old := vfs.NewMem()
				if _, err := vfs.Clone(copied.o.FS, old, "node", "node"); err != nil {
					t.Fatal(err)
				}
				c.mustStart(t, copied)
				c.mustStop(t, absent)
				const lost = 40
				for i := range lost {
					if _, _, err := count.Do(t.Context(), odd.store, "", fmt.Sprint("lost", i)); err != nil {
						t.Fatal(err)
					}
				}
				c.mustAgree(t)
				if truncated {
					if err := odd.store.Snapshot(); err != nil {
						t.Fatal(err)
					}
				}
				c.mustStop(t, odd)
				c.mustStop(t, copied)
				copied.o.FS = old
				c.mustStart(t, absent)
				c.mustStart(t, copied)
				c.mustAgree(t)
				for range 2 { // it stays out after a restart
					c.mustStart(t, odd)
					awaitDiverged(t, c, odd)
					if n, _ := mustCountAt(t, odd.store, storage.Stale); n != lost {
						t.Errorf("it has kept %d of its %d commands", n, lost)
					}
					if _, _, err := count.Do(t.Context(), odd.store, "", "refused"); err == nil {
						t.Error("it takes commands")
					}
					if _, _, err := count.Do(t.Context(), absent.store, "", "new"); err != nil {
						t.Errorf("the others don't go on: %v", err)
					}
					c.mustStop(t, odd)
				}
				c.mustAgree(t)
			})
		})
	}
}

// A member whose hash differs at the same index notices that with the next entry, and doesn't apply it.
func TestCluster_DivergedHash(t *testing.T) {
	simulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		count := counter(reg)
		c := mustCluster(t, 3, reg, nil)
		c.mustAgree(t)
		odd := c.nodes[2]
		c.mustStop(t, odd)
		leader, _ := c.leader(t)
		s := c.mustOpen(t, odd)
		s.SpoilHash()
		if err := s.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		odd.set(s)
		awaitDiverged(t, c, odd)
		if _, _, err := count.Do(t.Context(), leader.store, "", "new"); err != nil {
			t.Errorf("the others don't go on: %v", err)
		}
		if n, _ := mustCountAt(t, s, storage.Stale); n != 0 || leader.store.Diverged() != nil {
			t.Errorf("the member has applied %d commands, and the leader says %v", n, leader.store.Diverged())
		}
	})
}

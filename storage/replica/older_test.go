package replica_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// TestCluster_InstallLate delivers a state that the leader sent long ago, in the same term. The member has acknowledged entries
// since, so it must keep what it has.
// Requirements: Q3.
func TestCluster_InstallLate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		count := counter(reg)
		c := mustCluster(t, 3, reg, nil)
		leader, others := c.leader(t)
		late := others[0]
		if _, _, err := count.Do(t.Context(), leader.store, "", "early"); err != nil {
			t.Fatal(err)
		}
		send, err := leader.store.OpenSnapshot(late.id)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			if _, _, err := count.Do(t.Context(), late.store, "", fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
		c.mustWait(t, late, late.store.Ready)
		first, last := late.store.LogBounds()
		if err := send(); err == nil {
			t.Error("a state older than the member's own was taken")
		}
		if n, _ := mustCount(t, late.store); n != 21 {
			t.Errorf("the member counts %d, want 21", n)
		}
		if f, l := late.store.LogBounds(); f != first || l < last {
			t.Errorf("the member's log is %d–%d, and was %d–%d", f, l, first, last)
		}
		c.mustAgree(t)
	})
}

// TestCluster_InstallBelowTail gives a former leader many entries that the others overrule, while the others have truncated the
// entries that it lacks, and their state ends before that tail does. Raft would install that state, keep the removed tail for the
// end of its log, and request the state again and again (hashicorp/raft issue 697). Nobody else writes.
func TestCluster_InstallBelowTail(t *testing.T) {
	simulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		count := counter(reg)
		c := mustCluster(t, 3, reg, func(_ int, o *replica.Options) { o.TrailingBytes, o.SnapshotInterval = 1, time.Hour })
		late := c.nodes[2]
		c.mustLead(t, late)
		others := c.nodes[:2]
		c.isolate(late.id, others[0].id, others[1].id)
		agreed := late.store.LastIndex()
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() {
				if late.store.Barrier() == nil {
					t.Error("a leader that was cut off committed an entry")
				}
			})
		}
		wg.Wait()
		tail := late.store.LastIndex()
		for i := 0; ; i++ {
			if _, _, err := count.Do(t.Context(), others[0].store, "", fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
			behind := true
			for _, n := range others {
				c.mustWait(t, n, func(context.Context) error { return n.store.Snapshot() })
				first, _ := n.store.LogBounds()
				behind = behind && first > agreed+1
			}
			if behind {
				break
			}
		}
		if at := others[0].store.LastIndex(); at >= tail-20 {
			t.Fatalf("the others are at %d already, and the tail ends at %d", at, tail)
		}
		c.mend()
		want := others[0].store.Status().Applied
		c.mustWait(t, late, func(context.Context) error {
			if at := late.store.Status().Applied; at < want {
				return errors.New("it doesn't catch up")
			}
			return nil
		})
		c.mustAgree(t)
		c.mustLead(t, late)
	})
}

// TestCluster_InstallBeforeBarriers sends the state to a member while the last entries of the leader's log are barriers, which are
// not part of any state. One installation must be enough.
func TestCluster_InstallBeforeBarriers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		count := counter(reg)
		c := mustCluster(t, 3, reg, func(_ int, o *replica.Options) { o.TrailingBytes, o.SnapshotInterval = 1, time.Hour })
		c.mustLead(t, c.nodes[0])
		leader, late := c.nodes[0], c.nodes[2]
		c.isolate(late.id, leader.id, c.nodes[1].id)
		for i := range 5 {
			if _, _, err := count.Do(t.Context(), leader.store, "", fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
		for range 3 {
			if err := leader.store.Barrier(); err != nil {
				t.Fatal(err)
			}
		}
		if err := leader.store.Snapshot(); err != nil {
			t.Fatal(err)
		}
		var seen jumps
		defer late.store.Watch("", &seen)()
		c.mend()
		c.mustWait(t, late, func(context.Context) error {
			if at, want := late.store.LastIndex(), leader.store.LastIndex(); at < want || late.store.Status().Leader != leader.id {
				return fmt.Errorf("its log ends at %d, the leader's at %d", at, want)
			}
			return nil
		})
		if n := seen.n.Load(); n != 1 {
			t.Errorf("the state was installed %d times", n)
		}
	})
}

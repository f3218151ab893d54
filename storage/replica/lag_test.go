package replica_test

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
)

// slowFS delays each sync by a configurable time.
type slowFS struct {
	faultFS
	by atomic.Int64 // nanoseconds
}

func newSlowFS() *slowFS {
	f := &slowFS{faultFS: faultFS{FS: vfs.Default}} // the real file system, so that disk contents don't count as memory in use
	f.set(func(op, _ string) error {
		if d := time.Duration(f.by.Load()); op == "sync" && d > 0 {
			<-time.After(d)
		}
		return nil
	})
	return f
}

// peak samples the process's live heap until stop is called, which returns the maximum. Garbage does
// not count, because its amount depends on GOGC and on when the collector runs.
func peak() (stop func() uint64) {
	done := make(chan struct{})
	var most uint64
	var wg sync.WaitGroup
	wg.Go(func() {
		for tick := time.NewTicker(5 * time.Millisecond); ; {
			live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
			metrics.Read(live)
			most = max(most, live[0].Value.Uint64())
			select {
			case <-tick.C:
			case <-done:
				tick.Stop()
				return
			}
		}
	})
	return func() uint64 { close(done); wg.Wait(); return most }
}

// TestCluster_FarBehind runs a load of commands of nearly 1 MB while one follower is slow and another returns after missing
// more than the log keeps. Both must catch up without an election, and the leader's memory must stay within the limits of its
// buffers and caches.
// Requirements: N3, Q3.
func TestCluster_FarBehind(t *testing.T) {
	const most uint64 = 400 << 20 // for three members: write buffers, caches, entries in flight, backlog
	commands := form.Pick(12, 1500)
	reg := storage.NewRegistry()
	big := bulk(reg)
	disks := make([]*slowFS, 3)
	c := newSteadyCluster(t).mustVoters(t, 3, reg, func(i int, o *replica.Options) {
		disks[i] = newSlowFS()
		o.Dir, o.FS, o.TrailingBytes, o.SnapshotBytes = t.TempDir(), disks[i], 4<<20, 8<<20
	})
	leader, slow, late := c.nodes[0], c.nodes[1], c.nodes[2]
	term := leader.store.Status().Term
	var seen jumps
	defer late.store.Watch("", &seen)()
	load := func() {
		var wg sync.WaitGroup
		var next atomic.Int64
		for range 4 {
			wg.Go(func() {
				for i := next.Add(1); i <= int64(commands); i = next.Add(1) {
					if _, _, err := big.Do(t.Context(), leader.store, "", bulkArgs{fmt.Sprint(i % 16), 1000 << 10}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
	}
	c.isolate(late.id, leader.id, slow.id)
	disks[1].by.Store(int64(20 * time.Millisecond))
	load()
	c.mustWait(t, leader, func(context.Context) error { // the log is truncated in the background
		if first, _ := leader.store.LogBounds(); first <= late.store.LastIndex()+1 {
			return fmt.Errorf("its log still begins at %d", first)
		}
		return nil
	})
	runtime.GC()
	stop := peak()
	c.mend()
	load()
	caught := time.Now()
	c.mustWait(t, late, func(context.Context) error {
		if at, want := late.store.Status().Applied, leader.store.Status().Applied; at < want {
			return fmt.Errorf("at %d of %d", at, want)
		}
		return nil
	})
	used := stop()
	t.Logf("caught up %v after the load ended; %d installs; %d MiB in use at most", time.Since(caught), seen.n.Load(), used>>20)
	disks[1].by.Store(0)
	c.mustAgree(t)
	if seen.n.Load() == 0 {
		t.Error("the late follower was never that far behind")
	}
	if now := leader.store.Status().Term; now != term {
		t.Errorf("there was an election: term %d, then %d", term, now)
	}
	if used > most {
		t.Errorf("%d MiB were in use, want at most %d", used>>20, most>>20)
	}
}

// slowWatcher delays each entry that a member applies, and records how far its log was ahead at most.
type slowWatcher struct {
	store *replica.Store
	ahead atomic.Uint64
}

// Applied implements storage.Watcher.
func (w *slowWatcher) Applied(index uint64, _ []storage.Change) {
	<-time.After(50 * time.Millisecond)
	w.ahead.Store(max(w.ahead.Load(), w.store.LastIndex()-index))
}

// Jumped implements storage.Watcher.
func (*slowWatcher) Jumped(uint64) {}

// A member that catches up receives entries faster than it applies them, and raft holds the
// difference in memory.
func TestCluster_SlowState(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const commands, size = 300, 32 << 10
		reg := storage.NewRegistry()
		big := bulk(reg)
		c := newCluster(t)
		c.latency = time.Millisecond
		c.mustVoters(t, 3, reg, func(_ int, o *replica.Options) {
			o.Dir, o.FS, o.MemTableBytes, o.TrailingBytes = "node", vfs.NewMem(), 4*size, 2*commands*size
		})
		leader, late := c.nodes[0], c.nodes[2]
		c.isolate(late.id, leader.id, c.nodes[1].id)
		for range commands {
			if _, _, err := big.Do(t.Context(), leader.store, "", bulkArgs{"key", size}); err != nil {
				t.Fatal(err)
			}
		}
		slow := &slowWatcher{store: late.store}
		defer late.store.Watch("", slow)()
		c.mend()
		c.mustAgree(t)
		// The backlog has room for 32 of these entries, and each of two batches has as many.
		if ahead := slow.ahead.Load(); ahead == 0 || ahead > 100 {
			t.Errorf("the log was %d entries ahead of the state", ahead)
		}
	})
}

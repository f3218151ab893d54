package event_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// counted is a stage that counts reads of the store.
type counted struct {
	*stage
	reads atomic.Int64
}

func (c *counted) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	return c.stage.View(ctx, r, func(s storage.Snapshot) error { return read(&countedSnapshot{s, &c.reads}) })
}

type countedSnapshot struct {
	storage.Snapshot
	reads *atomic.Int64
}

func (s *countedSnapshot) Get(key string) ([]byte, error) {
	s.reads.Add(1)
	return s.Snapshot.Get(key)
}

func (s *countedSnapshot) Scan(r storage.Range, visit func(string, []byte) bool) error {
	s.reads.Add(1)
	return s.Snapshot.Scan(r, visit)
}

func mustCounted(tb testing.TB) *counted {
	tb.Helper()
	c := &counted{stage: mustStage(tb, event.Options{})}
	c.hub.Close()
	c.hub = event.New(event.Options{Store: c})
	return c
}

// Whoever creates a run usually follows its events a moment later. This works without scanning the store, although nobody
// followed the run before, but only for the newest runs, so that memory is bounded; older ones are read from the store.
func TestHub_Recent(t *testing.T) {
	s := mustCounted(t)
	defer s.close()
	follow := func(runID string, last uint64) {
		t.Helper()
		c := s.mustFollow(t, runID, 0)
		defer c.Close()
		expect(t, c, 0, last)
	}
	s.must(t, "run_0", 1, 3, false)
	s.must(t, "run_0", 4, 7, true)
	follow("run_0", 7)
	if n := s.reads.Load(); n != 0 {
		t.Errorf("a recent run cost its follower %d reads", n)
	}
	for n := range 700 {
		s.must(t, fmt.Sprintf("run_%d", n+1), 1, 2, true)
	}
	if held := s.hub.Held(); held > 1<<20 {
		t.Errorf("the hub holds %d bytes for runs that nobody follows", held)
	}
	follow("run_0", 7)
	if s.reads.Load() == 0 {
		t.Error("a run that is no longer recent cost its follower no read")
	}
	follow("run_700", 2)
}

// A recent run that has been removed is gone for new readers too.
func TestHub_RecentRemoved(t *testing.T) {
	s := mustCounted(t)
	defer s.close()
	s.must(t, "run_1", 1, 2, true)
	s.must(t, "run_2", 1, 2, true)
	cut := []write{{key: event.Key(head.TenantID, "run_1", 1)}, {key: event.Key(head.TenantID, "run_1", 2)}}
	if _, _, err := s.write.Do(t.Context(), s.Store, "", cut); err != nil {
		t.Fatal(err)
	}
	if _, err := s.hub.Follow(t.Context(), storage.Read{}, head.TenantID, "run_1", 0); !fault.Is(err, fault.NotFound) {
		t.Errorf("a removed run answers %v", err)
	}
	c := s.mustFollow(t, "run_2", 0)
	defer c.Close()
	expect(t, c, 0, 2)
}

// A watcher of stops sleeps through a run's steps, and misses no end, whenever it begins to watch.
func TestHub_WatchStops(t *testing.T) {
	s := mustCounted(t)
	defer s.close()
	watch := func(runID string) <-chan struct{} {
		stopped, release := s.hub.WatchStops(head.TenantID, runID)
		t.Cleanup(release)
		return stopped
	}
	s.must(t, "run_1", 1, 2, false)
	s.must(t, "run_2", 1, 2, false)
	early, other := watch("run_1"), watch("run_2")
	if s.must(t, "run_1", 3, 4, false); len(early) != 0 {
		t.Error("a step woke the watcher")
	}
	if s.must(t, "run_1", 5, 5, true); len(early) != 1 || len(other) != 0 {
		t.Errorf("the end woke %d watchers of its run, and %d of another", len(early), len(other))
	}
	late := watch("run_1")
	s.mustFollow(t, "run_1", 0).Close()
	if got := fmt.Sprint(len(late), len(watch("run_1")), len(watch("run_3"))); got != "1 1 1" {
		t.Errorf("woken after the end, after a reader, and for an unknown run: %s", got)
	}
	if s.Jumped(0); len(other) != 1 {
		t.Error("a replaced state woke no watcher")
	}
}

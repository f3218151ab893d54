package run_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// retentionStore is the store as the retention task sees it. It counts reads, and injects faults.
type retentionStore struct {
	storage.Store

	mu      sync.Mutex
	reads   map[string]int  // by key
	damaged map[string]bool // by key
	// failedReads says, by key, how many further reads fail, and failedDeletions how many deletions.
	failedReads     map[string]int
	failedDeletions int
}

type retentionSnapshot struct {
	storage.Snapshot
	store *retentionStore
}

func mustRetentionWorld(t *testing.T) (*world, *retentionStore) {
	s := &retentionStore{reads: map[string]int{}, damaged: map[string]bool{}, failedReads: map[string]int{}}
	w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) {
		s.Store = o.Store
		o.Store = s
	})
	return w, s
}

func (s *retentionStore) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	s.mu.Lock()
	fails := cmd.Kind == "run.expire" && s.failedDeletions > 0
	if fails {
		s.failedDeletions--
	}
	s.mu.Unlock()

	if fails {
		return nil, 0, fault.New(fault.Unavailable, "There is no quorum.")
	}
	return s.Store.Do(ctx, cmd)
}

func (s *retentionStore) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	if leader.NameOf(ctx) != "run_retention" {
		return s.Store.View(ctx, r, read)
	}
	return s.Store.View(ctx, r, func(v storage.Snapshot) error { return read(retentionSnapshot{v, s}) })
}

func (v retentionSnapshot) Get(key string) ([]byte, error) {
	v.store.mu.Lock()
	defer v.store.mu.Unlock()

	v.store.reads[key]++
	if v.store.failedReads[key] > 0 {
		v.store.failedReads[key]--
		return nil, fault.New(fault.Unavailable, "The disk doesn't answer.")
	}
	if v.store.damaged[key] {
		return []byte("damaged"), nil
	}
	return v.Snapshot.Get(key)
}

func stateKeyOf(runID string) string { return state.KeysOf(tenantID, runID).StateKey() }

// keep makes a run seem damaged, which keeps it for an unknown time, or ends that.
func (s *retentionStore) keep(runID string, kept bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.damaged[stateKeyOf(runID)] = kept
}

// mustKept creates ended runs that are kept.
func (s *retentionStore) mustKept(t *testing.T, w *world, count int) (runIDs []string) {
	w.session.id = w.mustSession(t, stackID, 1000)
	for range count {
		w.session.free = 1
		runID := w.mustCreate(t, text("kept")).ID
		w.mustEndInSession(t, runID)
		s.keep(runID, true)
		runIDs = append(runIDs, runID)
	}
	return runIDs
}

// mustEndInSession ends a run that was leased to the world's session at its creation.
func (w *world) mustEndInSession(t *testing.T, runID string) {
	w.mustEnd(t, run.Lease{TenantID: tenantID, RunID: runID, SessionID: w.session.id, Epoch: 1}, completed("ok"))
}

// takeReads returns how often a run's state was read since the last call.
func (s *retentionStore) takeReads(runID string) int {
	s.mu.Lock()
	defer s.mu.Unlock()

	n := s.reads[stateKeyOf(runID)]
	delete(s.reads, stateKeyOf(runID))
	return n
}

func (w *world) countStored(t *testing.T, runIDs []string) (n int) {
	for _, runID := range runIDs {
		if w.there(t, runID) {
			n++
		}
	}
	return n
}

func keyedRequest(i int) run.Request {
	req := text("kept for a day")
	req.IdempotencyKey = fmt.Sprint("key-", i)
	return req
}

// Runs that were kept past their period must go within an hour of becoming free, whether the search
// remembers each of them or has to walk the index again. They must not delay a run that expires later.
func TestRetention_Kept(t *testing.T) {
	for _, count := range []int{3, 10_001} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, store := mustRetentionWorld(t)
				kept := store.mustKept(t, w, count)
				plain := w.mustEnded(t, text("plain"))

				elapse(13 * time.Hour)
				w.store.Start()
				w.mustKeep(t, 10*time.Hour)
				elapse(2*time.Hour + time.Second)
				if got := w.countStored(t, kept); got != count || w.there(t, plain) {
					t.Fatalf("got %d kept runs and the other one %t, want %d and false", got, w.there(t, plain), count)
				}

				freed := []string{kept[0], kept[count/2], kept[count-1]}
				for _, runID := range freed {
					store.keep(runID, false)
				}
				elapse(time.Hour)
				if got := w.countStored(t, freed); got != 0 {
					t.Errorf("got %d runs an hour after they have become free, want 0", got)
				}
			})
		})
	}
}

// Kept runs rest for 20 ms each, however short the period is. Examining them must not read the runs of
// an agent with a longer period that lie between them.
func TestRetention_KeptRunsRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, store := mustRetentionWorld(t)
		longer := agent.Agent{ID: "agt_longer", RunRetentionMS: new((1000 * time.Hour).Milliseconds())}
		if _, _, _, err := w.catalog.PutAgent(t.Context(), actor(tenantID), longer); err != nil {
			t.Fatal(err)
		}

		kept := store.mustKept(t, w, 750)
		elapse(time.Second)
		w.session.free = 1
		between, _, _, err := w.runs.Create(t.Context(), actor(tenantID), longer.ID, text("between"), meta)
		if err != nil {
			t.Fatal(err)
		}
		w.mustEndInSession(t, between.ID)
		elapse(time.Second)
		store.mustKept(t, w, 750)

		w.store.Start()
		w.mustKeep(t, 10*time.Second)
		elapse(time.Minute)
		store.takeReads(kept[0])
		store.takeReads(between.ID)

		// They take a rest of 30 s, which ends with the last turn before that time.
		elapse(time.Hour)
		if got := store.takeReads(kept[0]); got < 120 || got > 125 {
			t.Errorf("got %d examinations in 3,600 turns, want 120 to 125", got)
		}
		if got := store.takeReads(between.ID); got != 0 {
			t.Errorf("got %d reads of the other agent's run, want 0", got)
		}
	})
}

// New kept runs must not postpone the examination of the others, however fast they arrive.
func TestRetention_KeptUnderInflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, store := mustRetentionWorld(t)
		w.store.Start()
		w.mustKeep(t, time.Second)
		first := store.mustKept(t, w, 1)[0]

		for second := range 16 {
			store.mustKept(t, w, 150)
			store.keep(first, second < 4)
			elapse(time.Second)
		}
		if w.there(t, first) {
			t.Error("got the run still stored 12 s after it has become free, want it deleted")
		}
	})
}

// Runs that only their idempotency keys keep are the ordinary case. Each must go in the first turn after
// its day, and must not be read meanwhile.
func TestRetention_KeptByKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, store := mustRetentionWorld(t)
		w.store.Start()
		w.mustKeep(t, 10*time.Minute)

		const batches, size = 4, 400
		var keyed []string
		firstFree := time.Now().Add(24 * time.Hour)
		for range batches {
			for range size {
				keyed = append(keyed, w.mustEnded(t, keyedRequest(len(keyed))))
			}
			elapse(time.Hour)
		}

		for batch := range batches {
			elapse(time.Until(firstFree.Add(time.Duration(batch)*time.Hour - time.Second)))
			before := w.countStored(t, keyed)
			elapse(time.Minute)
			after := w.countStored(t, keyed)
			if want := (batches - batch) * size; before != want || after != want-size {
				t.Fatalf("got %d runs before and %d after the day of batch %d, want %d and %d", before, after, batch, want, want-size)
			}
		}

		for _, runID := range keyed {
			if got := store.takeReads(runID); got > 3 {
				t.Fatalf("got %d reads of %s, want at most 3", got, runID)
			}
		}
	})
}

// After a transient error, the search must continue where it was, and lose none of that page's runs.
func TestRetention_TransientErrors(t *testing.T) {
	for name, inject := range map[string]func(s *retentionStore, runID string){
		"deleting": func(s *retentionStore, _ string) { s.failedDeletions = 3 },
		"reading":  func(s *retentionStore, runID string) { s.failedReads[stateKeyOf(runID)] = 3 },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, store := mustRetentionWorld(t)
				w.store.Start()
				w.mustKeep(t, time.Minute)
				keyed := w.mustEnded(t, keyedRequest(0))
				elapse(2 * time.Minute)

				var due []string
				for range 5 {
					due = append(due, w.mustEnded(t, text("due")))
					elapse(time.Millisecond)
				}
				store.takeReads(keyed)
				store.mu.Lock()
				inject(store, due[2])
				store.mu.Unlock()

				elapse(5 * time.Minute)
				if left, reads := w.countStored(t, due), store.takeReads(keyed); left != 0 || reads != 0 {
					t.Errorf("got %d due runs and %d reads of an older run, want 0 and 0", left, reads)
				}
			})
		})
	}
}

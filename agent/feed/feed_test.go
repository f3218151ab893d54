package feed_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// receiver takes entries, unless it is broken.
type receiver struct {
	mu     sync.Mutex
	broken error
	hangs  bool
	got    []string
}

func (r *receiver) Deliver(ctx context.Context, entries []feed.Entry) (done, refused int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hangs {
		<-ctx.Done()
		return 0, 0, ctx.Err()
	}
	if r.broken != nil {
		return 0, 0, r.broken
	}
	for _, e := range entries {
		r.got = append(r.got, fmt.Sprintf("%s/%s/%d", e.TenantID, e.RunID, e.Sequence))
	}
	return len(entries), 0, nil
}

func (r *receiver) set(broken error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.broken = broken
}

// told returns what the receiver was told of, in order.
func (r *receiver) told() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

type ending struct {
	RunID   string
	Waiting bool
}

// world is a store in which runs end.
type world struct {
	store   *mem.Store
	service *feed.Service
	end     storage.Call[ending, struct{}]
}

func newWorld(targets map[string]feed.Target) *world {
	w, reg := new(world), storage.NewRegistry()
	commands := feed.Define(reg)
	w.end = storage.Define(reg, "test.end", func(tx storage.Tx, e ending) (none struct{}, err error) {
		return none, feed.Note(tx, "tnt_a", e.RunID, 7, !e.Waiting)
	})
	w.store = mem.New(mem.Options{Registry: reg})
	w.service = feed.New(feed.Options{Store: w.store, Commands: commands, Targets: targets})
	return w
}

func (w *world) close() {
	w.service.Close()
	w.store.Close()
}

func (w *world) mustEnd(t *testing.T, runIDs ...string) {
	t.Helper()
	for _, id := range runIDs {
		if _, _, err := w.end.Do(t.Context(), w.store, "", ending{RunID: id}); err != nil {
			t.Fatal(err)
		}
	}
}

// left returns how many keys of the feed are in the store.
func (w *world) left(t *testing.T) (n int) {
	t.Helper()
	err := w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix("feed/"), func(string, []byte) bool { n++; return true })
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Every receiver is told of each run once, also if it was away, and of a run that waits only after a while.
func TestFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		good, late := new(receiver), &receiver{broken: errors.New("away")}
		w := newWorld(map[string]feed.Target{"good": {Receiver: good}, "late": {Receiver: late}})
		w.mustEnd(t, "too_early")
		w.store.Start()
		defer w.close()
		synctest.Wait()
		w.mustEnd(t, "run_b", "run_a")
		if _, _, err := w.end.Do(t.Context(), w.store, "", ending{"run_w", true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		want := []string{"tnt_a/run_a/7", "tnt_a/run_b/7"}
		if got := slices.Sorted(slices.Values(good.told())); !slices.Equal(got, want) || len(late.told()) > 0 {
			t.Errorf("told of %v and %v", got, late.told())
		}
		if s := w.service.Stats("late"); s.Backlog != 3 || s.Oldest < 2*time.Second || s.Failed == 0 || s.Delivered != 0 {
			t.Errorf("stats of one that is away: %+v", s)
		}
		late.set(nil)
		time.Sleep(2 * time.Minute)
		want = append(want, "tnt_a/run_w/7")
		for _, r := range []*receiver{good, late} {
			if got := slices.Sorted(slices.Values(r.told())); !slices.Equal(got, want) {
				t.Errorf("told of %v, want %v", got, want)
			}
		}
		if w.left(t) != 0 {
			t.Errorf("%d entries are left", w.left(t))
		}
		if s := w.service.Stats("late"); s.Backlog != 0 || s.Oldest != 0 || s.Delivered != 3 || s.Dropped != 0 {
			t.Errorf("stats in the end: %+v", s)
		}
	})
}

// What waits for a receiver that is away is bounded, and the newest stays.
func TestFeed_bounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away := &receiver{broken: errors.New("away")}
		w := newWorld(map[string]feed.Target{"away": {Receiver: away, Max: 2}})
		w.store.Start()
		defer w.close()
		synctest.Wait()
		for _, id := range []string{"run_c", "run_b", "run_a"} {
			w.mustEnd(t, id)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Minute)
		away.set(nil)
		time.Sleep(time.Minute)
		if want := []string{"tnt_a/run_b/7", "tnt_a/run_a/7"}; !slices.Equal(away.told(), want) || w.service.Stats("away").Dropped != 1 {
			t.Errorf("told of %v, want %v: %+v", away.told(), want, w.service.Stats("away"))
		}
	})
}

// A cluster whose leader has no receivers any more forgets them.
func TestFeed_off(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		commands := feed.Define(reg)
		store := mem.New(mem.Options{Registry: reg})
		with := feed.New(feed.Options{Store: store, Commands: commands, Targets: map[string]feed.Target{"old": {Receiver: new(receiver)}}})
		defer with.Close()
		without := feed.New(feed.Options{Store: store, Commands: commands})
		defer without.Close()
		store.Start()
		defer store.Close()
		time.Sleep(time.Hour)
		err := store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
			if raw, err := r.Get("feed-receivers"); raw != nil || err != nil {
				t.Errorf("the receivers are %s, %v", raw, err)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// A receiver that asks for a pause gets no request before it is over.
func TestFeed_busy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := &receiver{broken: &feed.Busy{Cause: errors.New("429"), Wait: time.Minute}}
		w := newWorld(map[string]feed.Target{"busy": {Receiver: busy}})
		w.store.Start()
		defer w.close()
		synctest.Wait()
		w.mustEnd(t, "run_a")
		time.Sleep(2 * time.Second)
		busy.set(nil)
		time.Sleep(57 * time.Second)
		early := busy.told()
		time.Sleep(5 * time.Second)
		if len(early) != 0 || len(busy.told()) != 1 {
			t.Errorf("within the minute: %v, after it: %v", early, busy.told())
		}
	})
}

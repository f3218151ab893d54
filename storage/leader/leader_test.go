package leader_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/storage/mem"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var due = leader.Index{Prefix: "due/"}

// store is a monitored store whose only command runs a function.
type store struct {
	*mem.Store
	leader.Monitor
	call storage.Call[func(storage.Tx), struct{}]
}

func newStore(t *testing.T) *store {
	reg := storage.NewRegistry()
	s := &store{Store: mem.New(mem.Options{Registry: reg})}
	s.call = storage.Define(reg, "do", func(tx storage.Tx, do func(storage.Tx)) (struct{}, error) {
		do(tx)
		return struct{}{}, nil
	})
	t.Cleanup(s.Close)
	return s
}

func (s *store) write(t *testing.T, do func(storage.Tx)) {
	if _, _, err := s.call.Do(context.Background(), s, "", do); err != nil && !errors.Is(err, storage.ErrClosed) {
		t.Error(err)
	}
}

func (s *store) add(t *testing.T, in time.Duration, tenantID, id string) {
	s.write(t, func(tx storage.Tx) { tx.Set(due.Key(tx.Now().Add(in).UnixMilli(), tenantID, id), nil) })
}

// pass lets virtual time pass, and waits until everything is idle.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// worker starts a task that handles the entries of due four at a time, and deletes those for which
// handle succeeds.
func (s *store) worker(t *testing.T, handle func(leader.Entry) error) {
	var task *leader.Task
	task = leader.Start(leader.Options{Store: s, Name: "test", Queue: due, Pass: func(ctx context.Context) (time.Duration, error) {
		entries, err := task.Due(ctx, 4, nil)
		for _, e := range entries {
			if task.Try(e.Key, func() error { return handle(e) }) {
				s.write(t, func(tx storage.Tx) { tx.Delete(e.Key) })
			}
		}
		if len(entries) > 0 {
			return 0, err
		}
		return leader.Idle, err
	}})
	s.Start()
}

// TestIndex pins the stored keys, which other releases read.
func TestIndex(t *testing.T) {
	seconds := leader.Index{Prefix: "a/b/", Seconds: true}
	for _, c := range []struct {
		x    leader.Index
		ms   int64
		want leader.Entry
	}{
		{due, 1798165318491, leader.Entry{Key: "due/1798165318491/tnt/x/y", MS: 1798165318491}},
		{due, -5, leader.Entry{Key: "due/0000000000000/tnt/x/y"}},
		{seconds, 1798165318491, leader.Entry{Key: "a/b/001798165318/tnt/x/y", MS: 1798165318000}},
	} {
		c.want.TenantID, c.want.ID = "tnt", "x/y"
		if got, ok := c.x.Parse(c.x.Key(c.ms, "tnt", "x", "y")); !ok || got != c.want {
			t.Errorf("got %+v, %v, want %+v", got, ok, c.want)
		}
	}
	if e, ok := due.Parse("due/soon/tnt/x"); ok || e != (leader.Entry{Key: "due/soon/tnt/x"}) {
		t.Errorf("a malformed key is %+v, %v", e, ok)
	}
}

// TestTask_WakeUps checks that an entry written during a pass is not missed, and that later
// entries cause no passes before their time.
func TestTask_WakeUps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		var passes atomic.Int32
		leader.Start(leader.Options{Store: s, Name: "test", Indexes: []leader.Index{due}, Watch: []string{"any/"}, Pass: func(context.Context) (time.Duration, error) {
			if passes.Add(1) == 1 {
				s.add(t, 5*time.Second, "tnt", "soon")
			}
			s.add(t, time.Minute, "tnt", "later")
			return leader.Idle, nil
		}})
		s.Start()
		for _, step := range []struct {
			after time.Duration
			want  int32
		}{{4999 * time.Millisecond, 1}, {time.Millisecond, 2}, {30 * time.Second, 2}} {
			if pass(step.after); passes.Load() != step.want {
				t.Fatalf("%d passes, want %d", passes.Load(), step.want)
			}
		}
		s.write(t, func(tx storage.Tx) { tx.Set("any/key", nil) })
		if pass(0); passes.Load() != 3 {
			t.Errorf("%d passes after a watched key has changed", passes.Load())
		}
	})
}

// TestTask_Fair checks that a tenant's entry doesn't wait for the backlog of another, also if it
// is written with a time in the past, and that every entry is handled once.
func TestTask_Fair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const backlog = 20_000
		s := newStore(t)
		s.write(t, func(tx storage.Tx) {
			for i := range backlog {
				tx.Set(due.Key(int64(i), "big", fmt.Sprint(i)), nil)
			}
		})
		s.add(t, 0, "small", "first")
		var order []string
		s.worker(t, func(e leader.Entry) error {
			if order = append(order, e.ID); len(order) == 1000 {
				s.add(t, -time.Hour, "small", "second")
			}
			return nil
		})
		pass(0)
		if first, second := slices.Index(order, "first"), slices.Index(order, "second"); first != 1 || second < 1000 || second > 1005 {
			t.Errorf("the small tenant's entries are at %d and %d", first, second)
		}
		if len(order) != backlog+2 {
			t.Errorf("%d entries were handled", len(order))
		}
	})
}

// TestTask_FailingItems checks that failing entries back off alone, show in the task's health, and
// are forgotten with their keys.
func TestTask_FailingItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		for i := range 10 {
			s.add(t, 0, "tnt", fmt.Sprint("bad", i))
		}
		s.add(t, time.Second, "tnt", "good")
		began := time.Now()
		var mu sync.Mutex
		tried := map[string][]time.Duration{}
		s.worker(t, func(e leader.Entry) error {
			mu.Lock()
			defer mu.Unlock()
			if tried[e.ID] = append(tried[e.ID], time.Since(began)/time.Millisecond); e.ID == "good" {
				return nil
			}
			return errors.New("damaged")
		})
		pass(2 * time.Second)
		mu.Lock()
		if !slices.Equal(tried["bad9"], []time.Duration{0, 250, 750, 1750}) || !slices.Equal(tried["good"], []time.Duration{1000}) {
			t.Errorf("attempts at %v", tried)
		}
		mu.Unlock()
		pass(28 * time.Second)
		if h := s.Tasks()[0]; h.FailingItems != 10 || h.Stalled {
			t.Errorf("%+v", h)
		}
		s.write(t, func(tx storage.Tx) { tx.DeleteRange(storage.Prefix(due.Prefix)) })
		if pass(30 * time.Second); s.Tasks()[0].FailingItems != 0 {
			t.Errorf("without entries: %+v", s.Tasks())
		}
	})
}

// TestTask_Go checks that a slow item runs once at a time and holds up no other, and that the end
// of the leadership waits for it.
func TestTask_Go(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		var slow, quick, ended atomic.Int32
		var task *leader.Task
		task = leader.Start(leader.Options{Store: s, Name: "test", Pass: func(ctx context.Context) (time.Duration, error) {
			task.Go("slow", func() error {
				slow.Add(1)
				<-ctx.Done()
				<-time.After(time.Second)
				ended.Add(1)
				return ctx.Err()
			})
			if quick.Load() < 3 {
				task.Go("quick", func() error { quick.Add(1); return nil })
			}
			return leader.Idle, nil
		}})
		s.Start()
		if pass(0); slow.Load() != 1 || quick.Load() < 3 || task.Running() != 1 {
			t.Errorf("slow ran %d times, quick %d times, and %d are running", slow.Load(), quick.Load(), task.Running())
		}
		if s.Close(); ended.Load() != 1 {
			t.Error("the leadership has ended before its item")
		}
	})
}

// TestTask_Stalled checks that a task is stalled while its passes keep failing or one hangs.
func TestTask_Stalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		var mode atomic.Value
		mode.Store("fail")
		task := leader.Start(leader.Options{Store: s, Name: "test", Pass: func(ctx context.Context) (time.Duration, error) {
			switch mode.Load() {
			case "fail":
				return 0, errors.New("no")
			case "hang":
				<-ctx.Done()
			}
			return time.Second, nil
		}})
		s.Start()
		for _, step := range []struct {
			mode    string
			after   time.Duration
			stalled bool
		}{
			{"fail", 29 * time.Second, false},
			{"fail", time.Second, true},
			{"work", 30 * time.Second, false},
			{"hang", 9 * time.Minute, false},
			{"hang", 2 * time.Minute, true},
		} {
			mode.Store(step.mode)
			pass(step.after)
			if h := task.Health(); h.Stalled != step.stalled || h.LastSuccess.IsZero() != (step.mode == "fail") {
				t.Errorf("after %+v: %+v", step, h)
			}
		}
		if s.Close(); task.Health() != (leader.Health{Name: "test"}) {
			t.Errorf("without leadership: %+v", task.Health())
		}
	})
}

// TestBatch checks that neither a failing item nor the size of a command fails the command.
func TestBatch(t *testing.T) {
	const fails, part = -1, storage.MaxCommandBytes * 2 / 5
	for _, c := range []struct {
		name            string
		sizes           []int
		tried           int
		failed, written []int
	}{
		{"failing", []int{1, fails, 1}, 3, []int{1}, []int{0, 2}},
		{"full", []int{part, part, part, 1}, 2, nil, []int{0, 1}},
		{"headroom", []int{1, storage.MaxCommandBytes - 100}, 1, nil, []int{0}},
		{"too large", []int{fails, 3 * part, 1}, 3, []int{0, 1}, []int{2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStore(t)
			var out leader.Outcome
			var written []int
			s.write(t, func(tx storage.Tx) {
				out = leader.Batch(tx, len(c.sizes), func(i int) error {
					tx.Set(fmt.Sprint(i), make([]byte, max(c.sizes[i], 0)))
					if v, _ := tx.Get(fmt.Sprint(i)); v == nil || c.sizes[i] == fails {
						return errors.New("damaged")
					}
					return nil
				})
				for i := range c.sizes {
					if v, _ := tx.Get(fmt.Sprint(i)); v != nil {
						written = append(written, i)
					}
				}
			})
			if out.Tried != c.tried || !slices.Equal(slices.Sorted(maps.Keys(out.Errors)), c.failed) || !slices.Equal(written, c.written) {
				t.Errorf("%+v, written %v", out, written)
			}
		})
	}
}

// TestSplit checks that each item is sent once successfully or fails alone, and that a store that
// is away doesn't make items fail.
func TestSplit(t *testing.T) {
	var sent []int
	out, err := leader.Split(100, 16, func(from, to int) error {
		switch {
		case from <= 5 && 5 < to, from <= 40 && 40 < to:
			return errors.New("damaged")
		case from >= 60 && to-from > 3:
			return fault.New(fault.PayloadTooLarge, "Too large.")
		}
		for i := from; i < to; i++ {
			sent = append(sent, i)
		}
		return nil
	})
	failed := slices.Sorted(maps.Keys(out.Errors))
	if err != nil || out.Tried != 100 || out.Err() == nil || !slices.Equal(failed, []int{5, 40}) || len(sent) != 98 || len(slices.Compact(sent)) != 98 {
		t.Errorf("%+v, %v; sent %v", out, err, sent)
	}
	out, err = leader.Split(100, 16, func(int, int) error { return storage.Closed() })
	if !errors.Is(err, storage.ErrClosed) || out.Tried != 0 || out.Err() != nil {
		t.Errorf("without a store: %+v, %v", out, err)
	}
}

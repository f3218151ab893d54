package queue_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// link is a store that can be disconnected.
type link struct {
	storage.Store
	cut     atomic.Bool                   // commands find no leader
	full    atomic.Bool                   // renewals are refused for lack of space
	deaf    atomic.Bool                   // commands reach the leader at another node, but get no response
	late    atomic.Pointer[chan struct{}] // responses wait for this
	muted   atomic.Bool                   // changes are not reported
	leaving func()                        // called before a watch ends
	watcher storage.Watcher
}

func (l *link) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	if l.cut.Load() {
		<-ctx.Done()
		return nil, 0, fault.New(fault.Unavailable, "cut off").With("service", "quorum")
	}
	if l.full.Load() && cmd.Kind == queue.RenewCommand {
		return nil, 0, fault.New(fault.Unavailable, "full").With("service", "disk")
	}
	result, index, err := l.Store.Do(ctx, cmd)
	if l.deaf.Load() {
		<-ctx.Done()
		return nil, 0, fault.New(fault.Unavailable, "no response").With("service", "quorum").Because(ctx.Err())
	}
	if late := l.late.Load(); late != nil {
		<-*late
	}
	return result, index, err
}

func (l *link) Status() storage.Status {
	if l.deaf.Load() {
		return storage.Status{Role: storage.Follower, Leader: "another"}
	}
	return l.Store.Status()
}

func (l *link) Watch(prefix string, w storage.Watcher) func() {
	l.watcher = w
	stop := l.Store.Watch(prefix, l)
	return func() {
		if l.leaving != nil {
			l.leaving()
		}
		stop()
	}
}

func (l *link) Applied(index uint64, changes []storage.Change) {
	if !l.muted.Load() {
		l.watcher.Applied(index, changes)
	}
}

func (l *link) Jumped(index uint64) { l.watcher.Jumped(index) }

// clock provides a boot clock and a wall clock that a test can shift.
type clock struct {
	began      time.Time
	boot, wall atomic.Int64 // added to the true time
}

func newClock() *clock                   { return &clock{began: time.Now()} }
func (c *clock) sleep() time.Duration    { return time.Since(c.began) + time.Duration(c.boot.Load()) }
func (c *clock) now() time.Time          { return time.Now().Add(time.Duration(c.wall.Load())) }
func (c *clock) suspend(d time.Duration) { c.boot.Add(int64(d)); c.wall.Add(int64(d)) }

const ttl = 9 * time.Second

func open(d *desk, l *link, c *clock, stack string) *queue.Sessions {
	s := queue.New(queue.Options{
		Store: l, Commands: d.commands, StackID: stack, Region: "usw2", Workers: 4, TTL: ttl, Boot: c.sleep, Now: c.now,
	})
	s.Start()
	synctest.Wait()
	return s
}

// lease assigns a run to a session, as the commands of package run do.
func (d *desk) lease(t testing.TB, session, run string, epoch uint64) queue.Lease {
	t.Helper()
	l := queue.Lease{TenantID: "tnt_a", RunID: run, SessionID: session, Epoch: epoch}
	d.must(t, func(tx storage.Tx) error {
		s, err := queue.GetSession(tx, session)
		if err == nil && s == nil {
			err = fmt.Errorf("no session %s", session)
		}
		if err == nil {
			queue.Acquire(tx, s, l)
		}
		return err
	})
	return l
}

func (d *desk) session(t testing.TB, session string) *queue.Session {
	t.Helper()
	var s *queue.Session
	if err := d.View(t.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
		s, err = queue.GetSession(r, session)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return s
}

// signals collects what Sessions signals to workers.
type signals struct {
	mu   sync.Mutex
	runs []string
}

func (x *signals) signal(_, run string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.runs = append(x.runs, run)
}

func (x *signals) take() []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	runs := x.runs
	x.runs = nil
	slices.Sort(runs)
	return runs
}

func receive(s *queue.Sessions) *queue.Lease {
	synctest.Wait()
	select {
	case l, ok := <-s.Leases():
		if ok {
			return &l
		}
	default:
	}
	return nil
}

func TestSessions_Leases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		l := &link{Store: d.Store}
		s := open(d, l, newClock(), "stk_a")
		defer s.Close()
		var seen signals
		defer s.Subscribe(seen.signal)()
		if s.Err() != nil || s.ID() == "" || s.Free() != 4 {
			t.Fatalf("session %q, %d free, %v", s.ID(), s.Free(), s.Err())
		}
		lease := d.lease(t, s.ID(), "run_1", 1)
		other := d.lease(t, s.ID(), "run_2", 1)
		if got := receive(s); got == nil || *got != lease {
			t.Fatalf("got %v, want %v", got, lease)
		}
		if err := s.Valid(t.Context(), lease); err != nil {
			t.Error(err)
		}
		older := lease
		older.Epoch = 0
		if err := s.Valid(t.Context(), older); !fault.Is(err, fault.Conflict) {
			t.Errorf("an older epoch is valid: %v", err)
		}
		if s.Free() != 2 || s.Held() != 2 || d.session(t, s.ID()).Leased != 2 {
			t.Errorf("%d free, %d held, %d counted", s.Free(), s.Held(), d.session(t, s.ID()).Leased)
		}
		d.must(t, func(tx storage.Tx) error { queue.RequestCancel(tx, lease); return nil })
		synctest.Wait()
		if got := seen.take(); !slices.Equal(got, []string{"run_1"}) {
			t.Errorf("a cancel told %v", got)
		}
		release := func(l queue.Lease) {
			d.must(t, func(tx storage.Tx) error { _, err := queue.Release(tx, l); return err })
		}
		release(other) // before a worker received it: it is no longer handed out
		release(lease)
		synctest.Wait()
		if got := seen.take(); !slices.Equal(got, []string{"run_1", "run_2"}) {
			t.Errorf("a lost lease told %v", got)
		}
		if err := s.Valid(t.Context(), lease); !fault.Is(err, fault.Conflict) {
			t.Errorf("a lost lease is valid: %v", err)
		}
		d.lease(t, s.ID(), "run_1", 2)
		if got := receive(s); got == nil || got.RunID != "run_1" || got.Epoch != 2 {
			t.Errorf("the next epoch was handed out as %v", got)
		}
		if got := receive(s); got != nil {
			t.Errorf("handed out twice, or after it was lost: %v", got)
		}
	})
}

// validity asks whether a lease is valid. The result arrives once the session knows that.
func validity(t *testing.T, s *queue.Sessions, lease queue.Lease) <-chan error {
	result := make(chan error, 1)
	go func() { result <- s.Valid(t.Context(), lease) }()
	synctest.Wait()
	return result
}

// A machine that was suspended, or whose clock jumped, must not act on its leases before the store has
// confirmed them. It loses none of them.
//
// Requirements: N6, Q3.
func TestSessions_Valid(t *testing.T) {
	for name, step := range map[string]func(*clock){
		"suspended":        func(c *clock) { c.suspend(ttl) },
		"boot clock alone": func(c *clock) { c.boot.Add(int64(ttl)) },
		"wall clock alone": func(c *clock) { c.wall.Add(int64(365 * 24 * time.Hour)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDesk()
				defer d.Close()
				l, c := &link{Store: d.Store}, newClock()
				s := open(d, l, c, "stk_a")
				defer s.Close()
				var seen signals
				defer s.Subscribe(seen.signal)()

				lease := d.lease(t, s.ID(), "run_1", 1)
				if receive(s) == nil || s.Valid(t.Context(), lease) != nil {
					t.Fatal("not valid at first")
				}

				response := make(chan struct{})
				l.late.Store(&response)
				step(c)
				valid := validity(t, s, lease)
				if len(valid) > 0 || s.Err() == nil || s.ID() != "" || s.Free() != 0 {
					t.Errorf("the session is trusted before its renewal: id %q, %d free, %v", s.ID(), s.Free(), s.Err())
				}

				began := time.Now()
				close(response)
				if err := <-valid; err != nil || time.Since(began) > 0 {
					t.Errorf("got %v after %v, want nil as soon as the store responds", err, time.Since(began))
				}
				if got := seen.take(); len(got) > 0 || s.ID() != lease.SessionID {
					t.Errorf("workers were told of %v, and the session is %q, want %q", got, s.ID(), lease.SessionID)
				}
			})
		})
	}
	t.Run("wall clock set back", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := newDesk()
			defer d.Close()
			c := newClock()
			s := open(d, &link{Store: d.Store}, c, "stk_a")
			defer s.Close()
			lease := d.lease(t, s.ID(), "run_1", 1)
			receive(s)
			c.wall.Add(-int64(time.Hour))
			time.Sleep(5 * ttl)
			if err := s.Valid(t.Context(), lease); err != nil {
				t.Errorf("a session that was renewed all the time: %v", err)
			}
		})
	})
}

// The response to a renewal that was sent before a pause says nothing about the time after it.
func TestSessions_PauseDuringRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		l, c := &link{Store: d.Store}, newClock()
		s := open(d, l, c, "stk_a")
		defer s.Close()
		lease := d.lease(t, s.ID(), "run_1", 1)
		receive(s)

		response := make(chan struct{})
		l.late.Store(&response)
		time.Sleep(ttl/3 + time.Millisecond) // the store has renewed the session
		c.suspend(ttl)
		if err := d.commands.End(t.Context(), d.Store, lease.SessionID); err != nil {
			t.Fatal(err)
		}

		valid := validity(t, s, lease)
		close(response)
		if err := <-valid; !fault.Is(err, fault.Conflict) {
			t.Errorf("got %v, want a conflict, because the session has ended during the pause", err)
		}
	})
}

// A cluster without a quorum can't have given the runs to another node, however long that lasts.
func TestSessions_OutlastsOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		l := &link{Store: d.Store}
		s := open(d, l, newClock(), "stk_a")
		defer s.Close()
		var seen signals
		defer s.Subscribe(seen.signal)()
		lease := d.lease(t, s.ID(), "run_1", 1)
		receive(s)

		l.cut.Store(true)
		time.Sleep(time.Hour)
		valid := validity(t, s, lease)

		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Valid(impatient, lease); !errors.Is(err, context.DeadlineExceeded) || len(valid) > 0 {
			t.Fatalf("got %v during the outage, want no decision", err)
		}

		l.cut.Store(false)
		if err := <-valid; err != nil {
			t.Errorf("got %v after the outage, want nil", err)
		}
		if got := seen.take(); len(got) > 0 {
			t.Errorf("workers were told of %v", got)
		}
	})
}

// The store may lease runs to a session that its node has just abandoned. They don't belong to the next session, which would
// otherwise count them as its work forever.
func TestSessions_LeasedAfterItWasGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		l, c := &link{Store: d.Store}, newClock()
		s := open(d, l, c, "stk_a")
		defer s.Close()
		first := s.ID()
		l.leaving = func() {
			l.leaving = nil
			d.lease(t, first, "run_late", 1)
		}
		if err := d.commands.End(t.Context(), d.Store, first); err != nil {
			t.Fatal(err)
		}
		time.Sleep(ttl)
		if s.ID() == first || s.Err() != nil {
			t.Fatalf("the session goes on as %q, %v", s.ID(), s.Err())
		}
		if got := receive(s); got != nil || s.Held() != 0 || s.Free() != 4 {
			t.Errorf("handed out %v; holds %d leases, %d workers free", got, s.Held(), s.Free())
		}
	})
}

func TestSessions_Start(t *testing.T) {
	t.Run("a restarted node ends its former session", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := newDesk()
			defer d.Close()
			former := id.New(id.Session)
			if err := d.commands.Open(t.Context(), d.Store, queue.Session{ID: former, StackID: "stk_a", Workers: 1, TTL: ttl}); err != nil {
				t.Fatal(err)
			}
			s := open(d, &link{Store: d.Store}, newClock(), "stk_a")
			defer s.Close()
			if !d.session(t, former).Ended || s.ID() == "" {
				t.Error("the former session stands")
			}
		})
	})
	t.Run("a twin makes the older process stop", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := newDesk()
			defer d.Close()
			older := open(d, &link{Store: d.Store}, newClock(), "stk_a")
			defer older.Close()
			newer := open(d, &link{Store: d.Store}, newClock(), "stk_a")
			defer newer.Close()
			time.Sleep(10 * ttl)
			if older.ID() != "" || older.Err() == nil {
				t.Errorf("the older one goes on as %q, %v", older.ID(), older.Err())
			}
			if newer.ID() == "" || newer.Err() != nil {
				t.Errorf("the newer one: %v", newer.Err())
			}
		})
	})
	t.Run("without a leader at first", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := newDesk()
			defer d.Close()
			l := &link{Store: d.Store}
			l.cut.Store(true)
			s := open(d, l, newClock(), "stk_a")
			defer s.Close()
			time.Sleep(5 * ttl)
			if s.ID() != "" || s.Err() == nil {
				t.Fatal("open without anybody to open it")
			}
			l.cut.Store(false)
			time.Sleep(ttl)
			if s.Err() != nil {
				t.Error(s.Err())
			}
		})
	})
}

func TestSessions_Close(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		s := open(d, &link{Store: d.Store}, newClock(), "stk_a")
		session := s.ID()
		s.Drain()
		synctest.Wait()
		if row := d.session(t, session); row.Workers != 0 || row.Ended {
			t.Errorf("draining: %+v", row)
		}
		if s.ID() != "" {
			t.Error("a draining session offers itself")
		}
		s.Close()
		if !d.session(t, session).Ended {
			t.Error("not ended by Close")
		}
		if _, open := <-s.Leases(); open {
			t.Error("leases after Close")
		}
	})
}

// After the store was replaced, its current contents apply, and nothing is handed out twice.
func TestSessions_Jumped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		l := &link{Store: d.Store}
		s := open(d, l, newClock(), "stk_a")
		defer s.Close()
		var seen signals
		defer s.Subscribe(seen.signal)()
		kept, lost := d.lease(t, s.ID(), "run_kept", 1), d.lease(t, s.ID(), "run_lost", 1)
		receive(s)
		receive(s)
		l.muted.Store(true) // as if the changes were part of a snapshot
		d.must(t, func(tx storage.Tx) error { _, err := queue.Release(tx, lost); return err })
		d.lease(t, s.ID(), "run_new", 1)
		l.muted.Store(false)
		l.Jumped(0)
		if got := receive(s); got == nil || got.RunID != "run_new" {
			t.Errorf("handed out %v, want run_new", got)
		}
		if got := receive(s); got != nil {
			t.Errorf("handed out %v again", got)
		}
		if got := seen.take(); !slices.Equal(got, []string{"run_lost"}) {
			t.Errorf("workers were told of %v", got)
		}
		if s.Valid(t.Context(), kept) != nil || s.Valid(t.Context(), lost) == nil {
			t.Error("what is valid isn't what the store holds")
		}
	})
}

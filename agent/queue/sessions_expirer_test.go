package queue_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/id"
)

// A session lives as long as its node renews it, and not much longer.
func TestSessionExpirer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		changed := make(chan struct{}, 100)
		w := queue.NewSessionExpirer(queue.ExpirerOptions{Store: d.Store, Commands: d.commands, Changed: func() { changed <- struct{}{} }})
		defer w.Close()
		d.Start()
		l, c := &link{Store: d.Store}, newClock()
		s := open(d, l, c, "stk_a")
		defer s.Close()
		first := s.ID()
		<-changed
		time.Sleep(10 * ttl)
		if s.ID() != first || d.session(t, first).Renewals < 25 {
			t.Fatalf("after ten TTLs the session is %q with %d renewals", s.ID(), d.session(t, first).Renewals)
		}
		lease := d.lease(t, first, "run_1", 1)
		var seen signals
		defer s.Subscribe(seen.signal)()
		if got := receive(s); got == nil {
			t.Fatal("no lease")
		}
		l.cut.Store(true)
		cut := time.Now()
		for s.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		if since := time.Since(cut); since > ttl*2/3+20*time.Millisecond {
			t.Errorf("the owner trusted its lease for %v", since)
		}
		valid := validity(t, s, lease)
		if got := seen.take(); len(got) > 0 || len(valid) > 0 {
			t.Errorf("workers were told of %v before the store has decided", got)
		}
		if row := d.session(t, first); row.Ended {
			t.Error("ended before the TTL: the owner could not have known")
		}
		for !d.session(t, first).Ended {
			time.Sleep(10 * time.Millisecond)
		}
		if since := time.Since(cut); since < ttl*2/3 || since > ttl+100*time.Millisecond {
			t.Errorf("ended after %v, want within the TTL", since)
		}
		<-changed
		l.cut.Store(false)
		time.Sleep(ttl)
		if err := <-valid; err == nil || !slices.Equal(seen.take(), []string{"run_1"}) {
			t.Errorf("the worker wasn't told that its lease is lost: %v", err)
		}
		if s.ID() == "" || s.ID() == first || s.Err() != nil {
			t.Errorf("after the cut the session is %q (%v), want a new one", s.ID(), s.Err())
		}
	})
}

// A new leader gives every session time to renew, whatever the leader's own clock says.
func TestSessionExpirer_NewOffice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		session := id.New(id.Session)
		if err := d.commands.Open(t.Context(), d.Store, queue.Session{ID: session, StackID: "stk_a", Workers: 1, TTL: time.Second}); err != nil {
			t.Fatal(err)
		}
		w := queue.NewSessionExpirer(queue.ExpirerOptions{Store: d.Store, Commands: d.commands})
		defer w.Close()
		time.Sleep(time.Hour) // it becomes the leader only now
		began := time.Now()
		d.Start()
		for !d.session(t, session).Ended {
			time.Sleep(10 * time.Millisecond)
		}
		if since := time.Since(began); since < 2*time.Second || since > 2100*time.Millisecond {
			t.Errorf("ended after %v, want 2s", since)
		}
	})
}

// The leader knows that its own node is alive. Only a full disk makes it give up that node's runs.
func TestSessionExpirer_OwnSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		l := &link{Store: d.Store}
		s := open(d, l, newClock(), "stk_a")
		defer s.Close()
		w := queue.NewSessionExpirer(queue.ExpirerOptions{Store: d.Store, Commands: d.commands, Own: s.Renews})
		defer w.Close()
		d.Start()
		session := s.ID()

		l.cut.Store(true)
		time.Sleep(10 * ttl)
		if d.session(t, session).Ended {
			t.Fatal("the leader has ended its own session")
		}

		l.full.Store(true)
		l.cut.Store(false)
		time.Sleep(2 * ttl)
		if !d.session(t, session).Ended {
			t.Error("the session goes on although the disk is full")
		}
	})
}

// A leader that was paused has heard nobody, so that time isn't another node's silence.
func TestSessionExpirer_LeaderPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()

		const pause = 5 * ttl
		began := time.Now()
		runningTime := func() time.Time { // the pause begins after a second
			elapsed := time.Since(began)
			return began.Add(min(elapsed, max(elapsed-pause, time.Second)))
		}
		w := queue.NewSessionExpirer(queue.ExpirerOptions{Store: d.Store, Commands: d.commands, Now: runningTime})
		defer w.Close()
		d.Start()

		silent := queue.Session{ID: id.New(id.Session), StackID: "stk_a", Workers: 1, TTL: ttl}
		if err := d.commands.Open(t.Context(), d.Store, silent); err != nil {
			t.Fatal(err)
		}
		for !d.session(t, silent.ID).Ended {
			time.Sleep(10 * time.Millisecond)
		}
		if got := time.Since(began).Truncate(time.Second); got != pause+ttl {
			t.Errorf("the session has ended after %v, want %v", got, pause+ttl)
		}
	})
}

// A node whose renewals arrive, but never confirm its session, can't work. It must not keep its runs.
func TestSessionExpirer_UnconfirmedRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		w := queue.NewSessionExpirer(queue.ExpirerOptions{Store: d.Store, Commands: d.commands})
		defer w.Close()
		d.Start()
		l := &link{Store: d.Store}
		s := open(d, l, newClock(), "stk_a")
		defer s.Close()
		session := s.ID()

		l.deaf.Store(true)
		defer l.deaf.Store(false)
		time.Sleep(3 * ttl)
		if got := d.session(t, session); !got.Ended {
			t.Errorf("got %+v, want an ended session", got)
		}
	})
}

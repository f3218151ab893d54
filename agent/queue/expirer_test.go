package queue_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
)

// Renewals that a member received as part of an installed state count as well: if it becomes the leader, it must be able to end
// the session of a node that has died since.
//
// Requirements: N6.
func TestSessionExpirer_RenewedWithinInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		member, node := &link{Store: d.Store}, &link{Store: d.Store}
		w := queue.NewSessionExpirer(queue.ExpirerOptions{Store: member, Commands: d.commands})
		defer w.Close()
		s := open(d, node, newClock(), "stk_a")
		defer s.Close()
		session := s.ID()
		time.Sleep(ttl / 2) // the member sees the first renewal
		member.muted.Store(true)
		time.Sleep(ttl) // the next ones are part of the state that it installs
		member.muted.Store(false)
		member.Jumped(0)
		node.cut.Store(true)
		defer node.cut.Store(false)
		began := time.Now()
		d.Start()
		for !d.session(t, session).Ended {
			if time.Sleep(10 * time.Millisecond); time.Since(began) > 10*ttl {
				t.Fatalf("after ten TTLs of silence the session is open: %+v", d.session(t, session))
			}
		}
		if since := time.Since(began); since < ttl/3 || since > ttl+100*time.Millisecond {
			t.Errorf("ended after %v, want within the TTL", since)
		}
	})
}

// A session that can't be read keeps nobody from work. The leader names it and takes back its leases, and its node opens another.
func TestSessionExpirer_Damaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		core, lines := observer.New(zap.ErrorLevel)
		w := queue.NewSessionExpirer(queue.ExpirerOptions{Store: d.Store, Commands: d.commands, Logger: zap.New(core)})
		defer w.Close()
		d.Start()
		s, other := open(d, &link{Store: d.Store}, newClock(), "stk_a"), open(d, &link{Store: d.Store}, newClock(), "stk_b")
		defer s.Close()
		defer other.Close()
		session := s.ID()
		d.lease(t, session, "run_1", 1)
		d.must(t, func(tx storage.Tx) error {
			tx.Set("session/"+session, []byte("?"))
			tx.Set("lease/"+session+"/tnt_a/run_2", []byte("\xff"))
			return nil
		})
		d.must(t, func(tx storage.Tx) error {
			free, err := queue.FreeSession(tx, "usw2")
			if err == nil && (free == nil || free.ID != other.ID()) {
				t.Errorf("the session with free workers is %+v", free)
			}
			return err
		})
		time.Sleep(2 * ttl)
		if s.Err() != nil || s.ID() == session {
			t.Errorf("the node's session is %q, %v", s.ID(), s.Err())
		}
		if row := d.session(t, session); row == nil || !row.Ended {
			t.Errorf("the damaged session: %+v", row)
		}
		if named := lines.FilterMessageSnippet("a node's heartbeat record").Len(); named == 0 {
			t.Error("the damaged session isn't named in the log")
		}
		d.must(t, func(tx storage.Tx) error {
			leases, err := queue.ListLeases(tx, session, 10)
			if len(leases) != 2 {
				t.Errorf("to be reclaimed: %+v", leases)
			}
			return err
		})
	})
}

// A change is visible to reads before the watch reports it. Runs that wait for a node would stay
// queued if the expirer's own read made it miss that the node has begun to accept runs.
func TestSessionExpirer_ReadBeforeWatch(t *testing.T) {
	cases := map[string]func(d *desk, drained *queue.Sessions) (stop func()){
		"a node registers": func(d *desk, _ *queue.Sessions) func() {
			return open(d, &link{Store: d.Store}, newClock(), "stk_b").Close
		},
		"a drained node resumes": func(_ *desk, drained *queue.Sessions) func() {
			drained.Resume()
			return func() {}
		},
	}

	for name, acceptRuns := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDesk()
				defer d.Close()

				var changed atomic.Bool
				member := &link{Store: d.Store}
				w := queue.NewSessionExpirer(queue.ExpirerOptions{
					Store: member, Commands: d.commands, Changed: func() { changed.Store(true) },
				})
				defer w.Close()

				drained := open(d, &link{Store: d.Store}, newClock(), "stk_a")
				defer drained.Close()
				drained.Drain()
				synctest.Wait()
				changed.Store(false)

				member.muted.Store(true)
				stop := acceptRuns(d, drained)
				defer stop()
				synctest.Wait()

				d.Start() // the first pass reads the change
				synctest.Wait()
				member.muted.Store(false)

				time.Sleep(ttl / 2) // the watch reports a renewal
				if !changed.Load() {
					t.Error("Changed was not called")
				}
			})
		})
	}
}

// A member that has missed a drain, because it was part of an installed state, still notices its end.
func TestSessionExpirer_DrainedWithinInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()

		var changed atomic.Bool
		member := &link{Store: d.Store}
		w := queue.NewSessionExpirer(queue.ExpirerOptions{
			Store: member, Commands: d.commands, Changed: func() { changed.Store(true) },
		})
		defer w.Close()

		s := open(d, &link{Store: d.Store}, newClock(), "stk_a")
		defer s.Close()

		member.muted.Store(true)
		s.Drain()
		synctest.Wait()
		member.muted.Store(false)
		member.Jumped(0)
		changed.Store(false)

		s.Resume()
		synctest.Wait()
		if !changed.Load() {
			t.Error("Changed was not called")
		}
	})
}

// A node whose port refuses connections loses its session at once, unless the node has shown that it is alive.
//
// Requirements: N6.
func TestSessionExpirer_Refusing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk()
		defer d.Close()
		w := queue.NewSessionExpirer(queue.ExpirerOptions{Store: d.Store, Commands: d.commands})
		defer w.Close()
		d.Start()

		crashed := open(d, &link{Store: d.Store}, newClock(), "stk_crashed")
		defer crashed.Close()
		other := open(d, &link{Store: d.Store}, newClock(), "stk_other")
		defer other.Close()

		leaderLost := make(chan struct{})
		walled := queue.New(queue.Options{
			Store: d.Store, Commands: d.commands, StackID: "stk_walled", TTL: ttl, Boot: newClock().sleep, LeaderLost: leaderLost,
		})
		walled.Start()
		defer walled.Close()
		synctest.Wait()
		wantEnded := map[string]bool{crashed.ID(): true, other.ID(): false, walled.ID(): false}

		synctest.Sleep(ttl / 10) // the refusals begin
		synctest.Sleep(ttl / 20)
		leaderLost <- struct{}{}
		synctest.Sleep(ttl / 20)
		w.Refusing("stk_crashed", ttl/10)
		w.Refusing("stk_walled", ttl/10)
		synctest.Wait()

		for id, want := range wantEnded {
			if s := d.session(t, id); s.Ended != want {
				t.Errorf("%s: got ended %v, want %v", s.StackID, s.Ended, want)
			}
		}
	})
}

package directory_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
)

// slowStore is a store whose reads wait until readable is closed.
type slowStore struct {
	storage.Store
	readable chan struct{}
}

func (s slowStore) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	select {
	case <-s.readable:
		return s.Store.View(ctx, r, read)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// After a start, the first poll of a peer that only dials out may fail before the stored reports have been
// read. It must wait for the tunnel all the same, or a run would go to its route's fallback.
func TestFirstPoll_tunnelBeforeReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stub{info: globexInfo, caps: caps(`{"min":"1.2","max":"1.2"}`, allOf)}
		w := newWorldAt(t, s, trust.TunnelAddress)
		pass(time.Second) // the peer's report is stored
		w.peers.Close()

		s.change(func() {
			s.down = true
			s.asked = nil
		})
		store := slowStore{Store: w.store, readable: make(chan struct{})}
		w.openWith(store)
		pass(time.Second)

		var polls int
		s.change(func() { polls = len(s.asked) })
		if _, isKnown := w.get("stk_g"); isKnown || polls == 0 {
			t.Fatalf("before the reports are read: got %d polls and known = %t, want a poll of an unknown peer", polls, isKnown)
		}

		close(store.readable)
		synctest.Wait()
		if p, _ := w.get("stk_g"); !p.Unpolled {
			t.Fatalf("got a peer whose first poll has ended (%s), want one whose poll waits for the tunnel", p.Reason)
		}

		time.AfterFunc(time.Second, func() { s.change(func() { s.down = false }) })
		w.peers.Confirm(t.Context(), "prg_1")
		if p, _ := w.get("stk_g"); !p.Reachable {
			t.Errorf("with the tunnel: got an unreachable peer (%s), want a reachable one", p.Reason)
		}
	})
}

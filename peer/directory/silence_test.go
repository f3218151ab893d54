package directory_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// A poll that meets a forgotten connection must not make a healthy peer unreachable.
func TestPoll_deadConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, links := newIdleWorld(t)
		links.silent.Store(true)
		time.AfterFunc(time.Second, func() { links.silent.Store(false) })

		w.peers.Confirm(t.Context(), "prg_1")
		if p, _ := w.get("stk_g"); !p.Reachable {
			t.Errorf("got an unreachable peer (%s), want a reachable one", p.Reason)
		}
	})
}

// A run must not be lost during the backoff of a peer that is back.
func TestHurry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, links := newIdleWorld(t)
		links.silent.Store(true)
		if w.peers.Reaches(t.Context(), "prg_1") {
			t.Error("got a silent peer that is reached, want it not reached")
		}

		pass(5 * time.Minute)
		p, _ := w.get("stk_g")
		pass(time.Until(*p.NextTryAt) + 6*time.Second) // a long backoff has just begun

		links.silent.Store(false)
		w.peers.Hurry("prg_1")
		pass(time.Second)
		if !w.peers.Reaches(t.Context(), "prg_1") {
			t.Error("got a peer that is back but not reached, want it reached")
		}
	})
}

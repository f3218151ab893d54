package forward_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/forward"
)

// TestForwarder_IdlePeering checks the first run after an idle time.
//
// Requirements: P5.
func TestForwarder_IdlePeering(t *testing.T) {
	start := func(t *testing.T, route toGlobex, confirm func(*pair) bool) (*pair, *atomic.Int64) {
		p, skipped := newPair(t, route), new(atomic.Int64)
		p.now = func() time.Time { return time.Now().Add(time.Duration(skipped.Load())) }
		var idle atomic.Bool
		idle.Store(true)
		p.confirm = func(context.Context, ...string) bool {
			if !idle.Swap(false) {
				return false
			}
			skipped.Add(int64(time.Hour))
			return confirm(p)
		}
		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")
		until(t, func() bool { return p.acme.asked.ID() != "" })
		return p, skipped
	}
	t.Run("the only target gets it without a poll", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p, waited := start(t, toGlobex{live: true}, func(*pair) bool { return true })
			if got := p.ended(t, p.create(t, "").ID); got.Status != run.Completed || waited.Load() != 0 {
				t.Errorf("ended as %s after waiting %v", got.Status, time.Duration(waited.Load()))
			}
		})
	})
	t.Run("the poll doesn't count as silence", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p, waited := start(t, toGlobex{live: true, lostAfterMS: 60_000}, func(*pair) bool { return true })
			if got := p.ended(t, p.create(t, "").ID); got.Status != run.Completed || waited.Load() == 0 {
				t.Errorf("ended as %s: %+v, after waiting %v", got.Status, got.Error, time.Duration(waited.Load()))
			}
		})
	})
	t.Run("a peer that has gone silent isn't sent the run", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			route := toGlobex{live: true, others: []run.Target{{Local: true, Organization: "acme"}}}
			p, _ := start(t, route, func(p *pair) bool { p.peers.set(false); return true })
			if _, _, _, err := p.acme.catalog.PutAgent(t.Context(), actor(), agent.Agent{ID: agentID}); err != nil {
				t.Fatal(err)
			}
			r := p.create(t, "")
			until(t, func() bool { return p.acme.get(t, r.ID).Placement.Organization == "acme" })
			if n := p.wire.posts.Load(); n != 0 {
				t.Errorf("%s was sent %d times", r.ID, n)
			}
		})
	})
}

// TestForwarder_StreamFallback checks that an executor may answer with JSON although it has agreed
// on forward_stream. The events are then read by a second request, and the run isn't sent again.
func TestForwarder_StreamFallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		for i := range p.peers.list {
			p.peers.list[i].Agreement = &negotiation.Agreement{Usable: true, Features: []string{"forward_stream"}}
		}
		var askedForStream, reads atomic.Int64
		p.wire.before = func(c forward.Call) error {
			if c.Method == http.MethodGet {
				reads.Add(1)
			} else if c.Header.Get("Accept") == "text/event-stream" {
				askedForStream.Add(1)
			}
			return nil
		}
		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")
		got := p.ended(t, p.create(t, "").ID)
		if got.Status != run.Completed || askedForStream.Load() != 1 || p.wire.posts.Load() != 1 || reads.Load() == 0 {
			t.Errorf("ended as %s: %+v, after %d forwards, %d of them for a stream, and %d reads",
				got.Status, got.Error, p.wire.posts.Load(), askedForStream.Load(), reads.Load())
		}
	})
}

// TestForwarder_UnpolledTarget checks that a run that is held when its node starts waits for the first
// poll of its target, and doesn't go to the next one.
//
// Requirements: P5.
func TestForwarder_UnpolledTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{others: []run.Target{{Local: true, Organization: "acme"}}})
		p.execute(t, (*worker).finish)

		p.peers.set(false)
		for i := range p.peers.list {
			p.peers.list[i].Unpolled = true
		}
		p.confirm = func(context.Context, ...string) bool {
			p.peers.set(true)
			return true
		}

		r := p.create(t, "")
		p.node(t, "stk_acme_1")

		if got := p.ended(t, r.ID); got.Status != run.Completed || got.Placement.Organization != "globex" {
			t.Errorf("got %s at %+v, want it completed at globex", got.Status, got.Placement)
		}
	})
}

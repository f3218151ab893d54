package directory_test

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
)

// idleLinks records what the last poll said about idleness, and can let requests time out.
type idleLinks struct {
	directory.Links
	said   atomic.Value
	silent atomic.Bool
}

func (l *idleLinks) Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error) {
	if l.silent.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if r.Path == "/v1/peer/info" {
		l.said.Store(r.Header.Get(directory.IdleHeader))
	}
	return l.Links.Do(ctx, to, r)
}

// newIdleWorld returns a world whose peering is idle, and was last polled ten seconds ago.
func newIdleWorld(t *testing.T) (*world, *idleLinks) {
	t.Helper()
	w := newWorld(t, &stub{info: globexInfo, caps: caps(`{"min":"1.2","max":"1.2"}`, allOf)})
	w.peers.Close()
	links := &idleLinks{Links: w.stub}
	w.links = links
	w.open()
	if n := w.pollsIn(9 * time.Minute); n < 260 || links.said.Load() != "false" {
		t.Fatalf("%d polls in the first nine minutes, which say idle: %v", n, links.said.Load())
	}
	pass(2 * time.Minute)
	p, _ := w.get("stk_g")
	pass(time.Until(*p.NextTryAt) + 10*time.Second)
	return w, links
}

func (w *world) pollsIn(d time.Duration) (n int) {
	w.stub.change(func() { w.stub.asked = nil })
	pass(d)
	w.stub.change(func() { n = len(w.stub.asked) })
	return n
}

// TestIdle_onceAMinute checks that an idle peering is polled once a minute, and that both the peer
// and the list of peers are told so.
//
// Requirements: N2, P3.
func TestIdle_onceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, links := newIdleWorld(t)
		if p, _ := w.get("stk_g"); !p.Idle || !p.Reachable || time.Since(*p.LastExchangeAt) != 10*time.Second {
			t.Errorf("listed as %+v", p)
		}
		if n := w.pollsIn(time.Hour); n < 60 || n > 67 || links.said.Load() != "true" {
			t.Errorf("%d polls in an hour, which say idle: %v", n, links.said.Load())
		}
		w.stub.change(func() { w.stub.down = true })
		pass(time.Minute)
		if p, _ := w.get("stk_g"); p.Idle || p.Reachable {
			t.Errorf("a minute after its failure: %+v", p)
		}
	})
}

// TestIdle_ends checks what ends an idle time at once, and that the peer's own activity isn't sent
// back to it: the two sides would never become idle again.
func TestIdle_ends(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(*world)
		says string
	}{
		"a run": {func(w *world) { w.peers.ByPeering("prg_1") }, "false"},
		"a change of the peering": {func(w *world) {
			change := registry.PeeringChange{PeeringID: "prg_1", Addresses: []string{"g:8421", "g2:8421"}}
			if _, _, err := w.peering.SetAddresses.Do(w.t.Context(), w.store, "", change); err != nil {
				w.t.Fatal(err)
			}
		}, "false"},
		"the peer's header": {func(w *world) { w.peers.RecordActivity("prg_1") }, "true"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, links := newIdleWorld(t)
				c.do(w)
				synctest.Wait()
				p, _ := w.get("stk_g")
				if p.Idle || time.Since(*p.LastExchangeAt) != 0 || links.said.Load() != c.says {
					t.Errorf("%+v; the poll says idle: %v", p, links.said.Load())
				}
				if n := w.pollsIn(50 * time.Second); n < 24 {
					t.Errorf("%d polls in 50 s", n)
				}
				pass(11 * time.Minute)
				if p, _ := w.get("stk_g"); !p.Idle {
					t.Error("it doesn't become idle again")
				}
			})
		})
	}
}

// TestIdle_badNews checks that a peer that is full or takes no runs isn't polled slowly. Runs would
// avoid it for a minute after it has recovered.
func TestIdle_badNews(t *testing.T) {
	for _, header := range []http.Header{{"X-Agentos-Ready": {"false"}}, {"X-Agentos-Free-Slots": {"0"}}} {
		synctest.Test(t, func(t *testing.T) {
			w, _ := newIdleWorld(t)
			w.stub.change(func() { w.stub.headers = header })
			pass(time.Minute)
			if n := w.pollsIn(time.Minute); n < 29 {
				t.Errorf("%v: %d polls in a minute", header, n)
			}
		})
	}
}

// TestIdle_confirm checks that after Confirm the directory has what the peer says now, and that
// repeated calls cause no more polls than an active peering has.
func TestIdle_confirm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, links := newIdleWorld(t)
		w.stub.change(func() {
			w.stub.caps = strings.TrimSuffix(w.stub.caps, "}") + `,"agents":[{"agent_id":"agt_new","version":"1"}]}`
		})
		if !w.peers.Confirm(t.Context(), "prg_unknown", "prg_1") {
			t.Error("nothing was polled")
		}
		if p, _ := w.get("stk_g"); len(p.Capabilities.Agents) != 1 || !p.Idle {
			t.Errorf("confirmed as %+v, %+v", p, p.Capabilities)
		}
		if w.peers.Confirm(t.Context(), "prg_1") {
			t.Error("a fresh result was polled again")
		}
		pass(10 * time.Second)
		links.silent.Store(true)
		w.peers.Confirm(t.Context(), "prg_1")
		if p, _ := w.get("stk_g"); p.Reachable {
			t.Errorf("a silent peer is confirmed as %+v", p)
		}
	})
}

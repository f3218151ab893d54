package directory_test

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestDirectory_skew checks that older and newer peers are used as far as both sides support it, and that incompatible ones are
// refused with the reason.
//
// Requirements: P2.
func TestDirectory_skew(t *testing.T) {
	for name, c := range map[string]struct {
		caps     string
		usable   bool
		features []string
		missing  string // one of the reasons
	}{
		"alike":              {caps(`{"min":"1.2","max":"1.2"}`, allOf), true, []string{"events_stream", "origin_run_ids", "runs_forward", "tenant_isolation"}, "events_ingest"},
		"one minor up":       {caps(`{"min":"1.2","max":"1.3"}`, `{"runs_forward":true,"origin_run_ids":true,"events_stream":true,"tenant_isolation":true,"time_travel":true}`), true, []string{"events_stream", "origin_run_ids", "runs_forward", "tenant_isolation"}, "events_ingest"},
		"one feature down":   {caps(`{"min":"1.2","max":"1.2"}`, `{"runs_forward":true,"events_stream":true,"tenant_isolation":true}`), true, []string{"events_stream", "runs_forward", "tenant_isolation"}, "origin_run_ids"},
		"one major up":       {caps(`{"min":"2.0","max":"2.1"}`, allOf), false, []string{}, "contract"},
		"too old":            {caps(`{"min":"1.0","max":"1.1"}`, allOf), false, []string{}, "contract"},
		"no isolation":       {caps(`{"min":"1.2","max":"1.2"}`, `{"runs_forward":true}`), false, []string{}, "tenant_isolation"},
		"nothing but a name": {caps(`{"min":"1.2","max":"1.2"}`, `{}`), false, []string{}, "tenant_isolation"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, &stub{info: globexInfo, caps: c.caps})
				pass(time.Second)
				p, ok := w.get("stk_g")
				if !ok || !p.Reachable || p.Agreement == nil || p.State != registry.PeerAdmitted || p.Source != registry.FromPeering {
					t.Fatalf("%+v, %v", p, w.peers.Unreachable())
				}
				a := p.Agreement
				if a.Usable != c.usable || !slices.Equal(a.Features, c.features) {
					t.Errorf("usable %t, features %v", a.Usable, a.Features)
				}
				if !slices.ContainsFunc(a.Missing, func(m negotiation.Missing) bool { return m.Name == c.missing && m.Reason != "" }) {
					t.Errorf("missing %v, want a reason for %s", a.Missing, c.missing)
				}
			})
		})
	}
}

// sleeper is a connection over which a request times out because this process is stopped.
type sleeper struct {
	directory.Links
	stop    atomic.Bool
	resumed atomic.Int64 // Unix nanoseconds
}

func (s *sleeper) Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error) {
	if s.stop.Swap(false) {
		time.Sleep(time.Minute)
		s.resumed.Store(time.Now().UnixNano())
		return nil, context.DeadlineExceeded
	}
	return s.Links.Do(ctx, to, r)
}

// TestDirectory_paused checks that a peer doesn't count as unreachable because this process was stopped while it waited for an answer.
// Otherwise runs for that peer would be refused just after a suspended machine has woken up.
//
// Requirements: P2.
func TestDirectory_paused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, &stub{info: globexInfo, caps: caps(`{"min":"1.2","max":"1.2"}`, allOf)})
		w.peers.Close()
		links := &sleeper{Links: w.stub}
		w.links, w.resumed = links, func() time.Time { return time.Unix(0, links.resumed.Load()) }
		w.open()
		pass(time.Second)
		changes := 0
		w.peers.Subscribe(func([]string) { changes++ })
		links.stop.Store(true)
		pass(2 * time.Minute)
		if p, _ := w.get("stk_g"); !p.Reachable || changes != 1 || links.resumed.Load() == 0 {
			t.Errorf("reachable %t, after %d changes: %s", p.Reachable, changes-1, p.Reason)
		}
	})
}

// TestDirectory_polls checks that a listener that answers is polled every two seconds and sends only what has changed. One that
// doesn't answer is polled less and less often, but at least every half a minute. All polling ends with the peers.
//
// Requirements: N2, P2.
func TestDirectory_polls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stub{info: globexInfo, caps: caps(`{"min":"1.2","max":"1.2"}`, allOf), tagged: true, headers: http.Header{"X-Agentos-Free-Slots": {"3"}, "X-Agentos-Ready": {"true"}}}
		w := newWorld(t, s)
		pass(21 * time.Second)
		s.change(func() {
			if n := len(s.asked); n < 10 || n > 12 {
				t.Errorf("asked %d times in 21 s", n)
			}
			if s.whole != 2 {
				t.Errorf("%d whole answers for two things that did not change", s.whole)
			}
			if s.pinned[0] != "" || s.pinned[1] != "stk_g" || s.pinned[len(s.pinned)-1] != "stk_g" {
				t.Errorf("demanded %v", s.pinned)
			}
			s.headers.Set("X-AgentOS-Free-Slots", "0")
			s.headers.Set("X-AgentOS-Ready", "false")
		})
		if p, _ := w.get("stk_g"); !p.Ready || p.FreeSlots != 3 {
			t.Errorf("ready %t, free %d", p.Ready, p.FreeSlots)
		}
		index := w.store.Status().Applied
		pass(10 * time.Second)
		if p, _ := w.get("stk_g"); p.Ready || p.FreeSlots != 0 {
			t.Errorf("ready %t, free %d", p.Ready, p.FreeSlots)
		}
		if now := w.store.Status().Applied; now != index {
			t.Errorf("what changes at each look went into the store: %d to %d", index, now)
		}
		s.change(func() { s.down, s.asked = true, nil })
		pass(5 * time.Minute)
		s.change(func() {
			if n := len(s.asked); n < 10 || n > 20 {
				t.Errorf("asked %d times in 5 min of silence", n)
			}
			for i := 1; i < len(s.asked); i++ {
				if gap := s.asked[i].Sub(s.asked[i-1]); gap > 31*time.Second {
					t.Errorf("a gap of %v", gap)
				}
			}
		})
		away := w.peers.Unreachable()
		if p, _ := w.get("stk_g"); p.Reachable || p.Reason == "" || p.Capabilities == nil || p.Agreement == nil || len(away) != 1 || away[0].StackID != "stk_g" {
			t.Errorf("%+v, %+v", p, away)
		}
		s.change(func() { s.down = false })
		pass(31 * time.Second)
		if p, _ := w.get("stk_g"); !p.Reachable || len(w.peers.Unreachable()) != 0 {
			t.Errorf("back: %+v", p)
		}
	})
}

// TestDirectory_keeps checks that peers' reports are in the store together with the imports, and are available after a restart. The
// nodes of a suspended peering are no longer polled.
//
// Requirements: P2, P3.
func TestDirectory_keeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		offered := strings.TrimSuffix(caps(`{"min":"1.2","max":"1.2"}`, allOf), "}") + `,"grants":[{"tenant_id":"tnt_a","local_tenant_id":"tnt_g","scopes":["runs:create"]}],"members":["g:8421","g2:8421"]}`
		s := &stub{info: globexInfo, caps: offered, tagged: true}
		w := newWorld(t, s)
		pass(5 * time.Second)
		p, _ := w.peerings.ByID("prg_1")
		want := []registry.Grant{{TenantID: "tnt_g", LocalTenantID: "tnt_a", Scopes: []tenancy.Scope{tenancy.RunsCreate}}}
		a, _ := json.Marshal(p.Imports)
		b, _ := json.Marshal(want)
		if string(a) != string(b) || !slices.Equal(p.Addresses, []string{"g:8421", "g2:8421"}) {
			t.Errorf("imports %s, addresses %v", a, p.Addresses)
		}
		calls := 0
		w.peers.Subscribe(func([]string) { calls++ })
		w.peers.Close()
		s.change(func() { s.down = true })
		w.open()
		pass(5 * time.Second)
		if p, ok := w.get("stk_g"); !ok || p.Reachable || p.Capabilities == nil || len(p.Capabilities.Grants) != 1 || !p.Agreement.Usable {
			t.Errorf("after a restart: %+v", p)
		}
		_, _, err := w.peering.SetState.Do(t.Context(), w.store, "", registry.PeeringStateChange{ID: "cmd_2", PeeringID: "prg_1", State: registry.PeeringSuspended})
		if err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		s.change(func() { s.asked, s.down = nil, false })
		pass(time.Minute)
		s.change(func() {
			if len(s.asked) > 0 {
				t.Errorf("a suspended peering's listener was polled %d times", len(s.asked))
			}
		})
		if p, _ := w.get("stk_g"); p.State != registry.PeerSuspended || p.Reachable || p.Reason == "" {
			t.Errorf("suspended: %+v", p)
		}
	})
}

// TestDirectory_liars checks that nodes that claim a wrong identity, or send unreadable answers, are not accepted as peers.
func TestDirectory_liars(t *testing.T) {
	good := caps(`{"min":"1.2","max":"1.2"}`, allOf)
	for name, s := range map[string]*stub{
		"another cluster":      {info: strings.Replace(globexInfo, "clu_g", "clu_x", 1), caps: good},
		"another trust domain": {info: strings.Replace(globexInfo, "globex.test", "acme.test", 1), caps: good},
		"another organisation": {info: strings.Replace(globexInfo, `"organization":"globex"`, `"organization":"acme"`, 1), caps: good},
		"no name":              {info: strings.Replace(globexInfo, "stk_g", "a b", 1), caps: good},
		"a name twice":         {info: globexInfo, caps: `{"supports":{},"supports":{}}`},
		"a version of words":   {info: globexInfo, caps: caps(`{"min":"one","max":"two"}`, allOf)},
		"not JSON":             {info: globexInfo, caps: `hello`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, s)
				pass(10 * time.Second)
				if list := w.peers.Peers(); len(list) != 0 {
					t.Errorf("%+v", list)
				}
				if away := w.peers.Unreachable(); len(away) != 1 || away[0].Reason == "" || away[0].Address != "g:8421" || away[0].Organization != "globex" {
					t.Errorf("%+v", away)
				}
			})
		})
	}
}

// TestDirectory_ping checks that Ping asks immediately, and returns the result.
func TestDirectory_ping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stub{info: globexInfo, caps: caps(`{"min":"1.2","max":"1.2"}`, allOf)}
		w := newWorld(t, s)
		pass(time.Second)
		if pong, err := w.peers.Ping(t.Context(), "stk_g"); err != nil || pong.StackID != "stk_g" || pong.Organization != "globex" || pong.FreeSlots != 7 {
			t.Errorf("%+v, %v", pong, err)
		}
		if _, err := w.peers.Ping(t.Context(), "stk_nobody"); !fault.Is(err, fault.NotFound) {
			t.Errorf("nobody: %v", err)
		}
		s.change(func() { s.down = true })
		if _, err := w.peers.Ping(t.Context(), "stk_g"); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "g:8421") {
			t.Errorf("away: %v", err)
		}
	})
}

// TestDirectory_called checks that a peer that is back and calls is polled again immediately, and that one that stays away is not
// polled more often than usual.
func TestDirectory_called(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stub{info: globexInfo, caps: caps(`{"min":"1.2","max":"1.2"}`, allOf), down: true}
		w := newWorld(t, s)
		pass(3 * time.Minute) // so that there is half a minute between two attempts
		s.change(func() { s.asked = nil })
		w.peers.RecordCall("prg_another")
		for range 1000 {
			w.peers.RecordCall("prg_1")
			pass(10 * time.Millisecond)
		}
		s.change(func() {
			if n := len(s.asked); n < 4 || n > 6 {
				t.Errorf("asked %d times in 10 s full of calls", n)
			}
			s.down = false
		})
		pass(2 * time.Second)
		w.peers.RecordCall("prg_1")
		pass(100 * time.Millisecond)
		if p, _ := w.get("stk_g"); !p.Reachable || len(w.peers.Unreachable()) != 0 {
			t.Errorf("back, and calling: %+v", p)
		}
		s.change(func() { s.asked = nil })
		for range 10 {
			w.peers.RecordCall("prg_1")
		}
		pass(time.Second)
		s.change(func() {
			if n := len(s.asked); n > 1 {
				t.Errorf("asked %d times within a second, of a peer that answers", n)
			}
		})
	})
}

// TestDirectory_twoAddresses checks that a node that answers at two addresses, such as its own and a load balancer's, keeps one of them
// for as long as that answers. Otherwise every exchange would be reported as a change, and connections would move back and forth.
func TestDirectory_twoAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		offered := strings.TrimSuffix(caps(`{"min":"1.2","max":"1.2"}`, allOf), "}") + `,"members":["g:8421","g2:8421"]}`
		s := &stub{info: globexInfo, caps: offered, tagged: true}
		w := newWorld(t, s)
		pass(10 * time.Second)
		var calls atomic.Int64
		w.peers.Subscribe(func([]string) { calls.Add(1) })
		calls.Store(0) // Subscribe reports once immediately
		pass(time.Minute)
		if n := calls.Load(); n != 0 {
			t.Errorf("%d changes in a minute without any", n)
		}
	})
}

// TestDirectory_left checks that a node that its cluster no longer names is neither polled nor listed. Otherwise it would be
// considered missing forever, and the metric of unreachable peers would never decrease.
func TestDirectory_left(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		named := func(listeners string) string {
			return strings.TrimSuffix(caps(`{"min":"1.2","max":"1.2"}`, allOf), "}") + `,"members":` + listeners + `}`
		}
		s := &stub{info: globexInfo, caps: named(`["g:8421","g2:8421"]`)}
		w := newWorld(t, s)
		pass(10 * time.Second)
		other := registry.Report{PeeringID: "prg_1", StackID: "stk_g2", Address: "g2:8421"}
		other.Info = registry.Info{StackID: "stk_g2", Organization: "globex", TrustDomain: "globex.test", ClusterID: "clu_g"}
		other.Capabilities.Members = []string{"g:8421", "g2:8421"}
		if _, _, err := w.cmds.Put.Do(t.Context(), w.store, "", other); err != nil {
			t.Fatal(err)
		}
		pass(10 * time.Second)
		if n := len(w.peers.Peers()); n != 2 {
			t.Fatalf("%d of two nodes are known", n)
		}
		s.change(func() { s.caps = named(`["g:8421"]`) })
		pass(time.Minute)
		if list := w.peers.Peers(); len(list) != 1 || list[0].StackID != "stk_g" || len(w.peers.Unreachable()) != 0 {
			t.Errorf("known are %+v, missed %+v", list, w.peers.Unreachable())
		}
		s.change(func() { s.asked = nil })
		pass(time.Minute)
		s.change(func() {
			if n := len(s.asked); n > 31 {
				t.Errorf("one listener was polled %d times in a minute", n)
			}
		})
	})
}

// TestDirectory_nothing checks that a peer's empty lists are stored once and as empty lists.
func TestDirectory_nothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		none := strings.TrimSuffix(caps(`{"min":"1.2","max":"1.2"}`, allOf), "}") + `,"agents":[],"tools":[],"members":[]}`
		w := newWorld(t, &stub{info: globexInfo, caps: none})
		pass(10 * time.Second)
		index := w.store.Status().Applied
		pass(time.Minute)
		if now := w.store.Status().Applied; now != index {
			t.Errorf("%d changes in a minute without any", now-index)
		}
		if p, _ := w.get("stk_g"); p.Capabilities == nil || p.Capabilities.Agents == nil {
			t.Errorf("a peer without agents doesn't tell which it has: %+v", p.Capabilities)
		}
	})
}

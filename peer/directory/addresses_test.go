package directory_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/link"
)

// farm is globex with three nodes behind a load balancer, at lb:1. Each new connection leads to the next node.
type farm struct {
	mu   sync.Mutex
	node int  // where the open connection leads
	busy bool // somebody else's calls take the connection after each request
}

func (f *farm) Do(_ context.Context, to link.Target, r link.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if to.Address != "lb:1" {
		return nil, fault.New(fault.Unavailable, "No route to %s.", to.Address)
	}
	name := fmt.Sprint("stk_g", f.node)
	if to.StackID != "" && to.StackID != name {
		f.busy = false
		return nil, fault.New(fault.Unauthorized, "%s answers there, not %s.", name, to.StackID).Because(link.ErrOtherNode)
	}
	body := `{"peer":` + strings.Replace(globexInfo, "stk_g", name, 1) + `}`
	if r.Path == "/v1/peer/capabilities" {
		body = `{"capabilities":` + strings.TrimSuffix(caps(`{"min":"1.2","max":"1.2"}`, allOf), "}") + `,"members":["g0:1","g1:1","g2:1"],"nodes":["stk_g0","stk_g1","stk_g2"]}}`
	}
	if r.Close || f.busy {
		f.node = (f.node + 1) % 3
	}
	return &http.Response{StatusCode: 200, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// TestDirectory_balancer checks that whoever answers at a load balancer's address is accepted as a node of the peering, and that all nodes
// count as reachable there, although only one of them answers at a time.
//
// Requirements: P2.
func TestDirectory_balancer(t *testing.T) {
	for name, busy := range map[string]bool{"one connection for both requests": false, "another connection for the second request": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, &stub{down: true})
				w.peers.Close()
				w.links = &farm{busy: busy}
				w.open()
				pass(time.Second)
				w.peers.RecordCall("prg_1", "lb:1")
				pass(time.Minute)
				peers := w.peers.Peers()
				if len(peers) != 3 {
					t.Fatalf("%d of three nodes are known: %+v", len(peers), w.peers.Unreachable())
				}
				for _, p := range peers {
					if !p.Reachable || p.Address != "lb:1" {
						t.Errorf("%s: reachable %t at %s: %s", p.StackID, p.Reachable, p.Address, p.Reason)
					}
				}
				if away := w.peers.Unreachable(); len(away) != 1 || away[0].Address != "g:8421" { // the nodes' own addresses are not missed
					t.Errorf("unreachable are %+v", away)
				}
				changes := 0
				w.peers.Subscribe(func([]string) { changes++ })
				pass(time.Minute)
				if changes != 1 {
					t.Errorf("%d changes in a minute without any", changes-1)
				}
			})
		})
	}
}

// TestDirectory_moved checks that a peer that has moved is polled at the addresses that it names when it calls, and that its peering then
// has these addresses.
//
// Requirements: P2.
func TestDirectory_moved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		offered := strings.TrimSuffix(caps(`{"min":"1.2","max":"1.2"}`, allOf), "}") + `,"members":["new:8421"]}`
		s := &stub{info: globexInfo, caps: offered, at: "new:8421"}
		w := newWorld(t, s)
		pass(time.Minute)
		if _, ok := w.get("stk_g"); ok {
			t.Fatal("found without having been told where")
		}
		w.peers.RecordCall("prg_other", "new:8421")
		w.peers.RecordCall("prg_1", "new:8421", "nonsense")
		pass(time.Minute)
		if _, ok := w.get("stk_g"); ok {
			t.Fatal("found by a name from somebody else, or in a malformed list")
		}
		w.peers.RecordCall("prg_1", "new:8421")
		pass(time.Second)
		if p, ok := w.get("stk_g"); !ok || !p.Reachable || p.Address != "new:8421" || len(w.peers.Unreachable()) != 0 {
			t.Errorf("%+v, unreachable %+v", p, w.peers.Unreachable())
		}
		if p, _ := w.peerings.ByID("prg_1"); !slices.Equal(p.Addresses, []string{"new:8421"}) {
			t.Errorf("the peering has the addresses %v", p.Addresses)
		}
	})
}

// TestDirectory_search checks that a peer can't make this node call a great number of addresses by naming others in each call.
func TestDirectory_search(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, &stub{info: globexInfo, caps: caps(`{"min":"1.2","max":"1.2"}`, allOf)})
		w.peers.Close()
		m := &market{polls: make(map[string]int), asked: make(map[string]bool)}
		w.links = m
		w.open()
		pass(time.Second)
		var crowd []string
		for i := range 17 {
			crowd = append(crowd, fmt.Sprintf("10.0.0.%d:1", i))
		}
		w.peers.RecordCall("prg_1", crowd...)
		for i := range 1000 {
			w.peers.RecordCall("prg_1", fmt.Sprintf("10.0.1.%d:1", i%250))
			pass(20 * time.Millisecond)
		}
		pass(time.Second)
		if n := len(m.asked); n < 2 || n > 4 {
			t.Errorf("a peer made this node call %d addresses in 20 s", n)
		}
	})
}

// TestDirectory_renamed checks that a node that claims the name of another one is not accepted.
func TestDirectory_renamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, &stub{down: true})
		w.peers.Close()
		w.links = impostor{}
		w.open()
		pass(10 * time.Second)
		if away := w.peers.Unreachable(); len(w.peers.Peers()) != 0 || len(away) != 1 || !strings.Contains(away[0].Reason, `reports the name "stk_g"`) {
			t.Errorf("peers %+v, unreachable %+v", w.peers.Peers(), away)
		}
	})
}

// impostor is a node that says that it is stk_g, without having its certificate.
type impostor struct{}

func (impostor) Do(_ context.Context, to link.Target, _ link.Request) (*http.Response, error) {
	if to.StackID != "" {
		return nil, fault.New(fault.Unauthorized, "stk_x answers there, not %s.", to.StackID).Because(link.ErrOtherNode)
	}
	return &http.Response{StatusCode: 200, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(`{"peer":` + globexInfo + `}`))}, nil
}

package directory_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/peer/link"
)

// listeners is globex with one stub at each address.
type listeners map[string]*stub

func (l listeners) Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error) {
	return l[to.Address].Do(ctx, to, r)
}

// memberOf returns the node stk_NAME at NAME:8421, which reports that its cluster has these members.
func memberOf(name string, members ...string) *stub {
	var addresses, nodes []string
	for _, member := range members {
		addresses = append(addresses, fmt.Sprintf(`"%s:8421"`, member))
		nodes = append(nodes, fmt.Sprintf(`"stk_%s"`, member))
	}

	common := strings.TrimSuffix(caps(`{"min":"1.2","max":"1.2"}`, allOf), "}")
	return &stub{
		info: strings.Replace(globexInfo, "stk_g", "stk_"+name, 1),
		caps: fmt.Sprintf(`%s,"members":[%s],"nodes":[%s]}`,
			common, strings.Join(addresses, ","), strings.Join(nodes, ",")),
	}
}

// markStale makes a node say that it may be out of date, as one without a leader does.
func (s *stub) markStale() {
	s.change(func() {
		s.headers = http.Header{}
		s.headers.Set("X-AgentOS-Stale", "true")
	})
}

// meet returns a world that has polled the node stk_g of globex, and then stk_other.
func meet(t *testing.T, g, other *stub) *world {
	w := newWorld(t, g)
	w.peers.Close()
	w.links = listeners{"g:8421": g, "other:8421": other}
	w.open()
	pass(time.Minute + time.Second) // between two polls of stk_g

	w.peers.RecordCall("prg_1", "other:8421", "g:8421")
	pass(time.Second / 2)
	if _, known := w.get("stk_other"); !known {
		t.Fatal("got no report of stk_other, want the one that it has just sent")
	}
	return w
}

// wantLasting checks that the peering has exactly these nodes and their addresses, and that no
// report is stored any more.
func (w *world) wantLasting(names ...string) {
	w.t.Helper()

	before := w.store.Status().Applied
	pass(time.Minute)
	if writes := w.store.Status().Applied - before; writes > 0 {
		w.t.Errorf("got %d writes in a minute without news, want none", writes)
	}

	var gotNodes, wantNodes, wantAddresses []string
	for _, p := range w.peers.Peers() {
		gotNodes = append(gotNodes, p.StackID)
	}
	for _, name := range names {
		wantNodes = append(wantNodes, "stk_"+name)
		wantAddresses = append(wantAddresses, name+":8421")
	}

	if !slices.Equal(gotNodes, wantNodes) {
		w.t.Errorf("got the nodes %v, want %v", gotNodes, wantNodes)
	}
	if p, _ := w.peerings.ByID("prg_1"); !slices.Equal(p.Addresses, wantAddresses) {
		w.t.Errorf("got the peering's addresses %v, want %v", p.Addresses, wantAddresses)
	}
}

// TestDirectory_removedNodeReportsLast checks that the outdated member list of a removed node doesn't
// last, although the report of the remaining node doesn't change any more.
func TestDirectory_removedNodeReportsLast(t *testing.T) {
	for name, notice := range map[string]func(*stub){
		"it loses its leader": (*stub).markStale,
		"it exits":            func(s *stub) { s.change(func() { s.down = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				removed := memberOf("other", "g", "other")
				w := meet(t, memberOf("g", "g"), removed)

				notice(removed)
				pass(time.Minute)
				w.wantLasting("g")
			})
		})
	}
}

// TestDirectory_isolatedNodeOmitsNewOne checks that a node that is cut off from its cluster doesn't
// displace one that has joined since, even while that one is down.
func TestDirectory_isolatedNodeOmitsNewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		isolated := memberOf("g", "g")
		isolated.markStale()
		joined := memberOf("other", "g", "other")
		w := meet(t, isolated, joined)
		w.wantLasting("g", "other")

		joined.change(func() { joined.down = true })
		w.wantLasting("g", "other")
	})
}

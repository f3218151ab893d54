package directory_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

// market is a great number of organisations, org0 to orgN. Each has one node, at the address orgI:1.
type market struct {
	mu    sync.Mutex
	polls map[string]int         // by address
	asked map[string]bool        // all addresses that were ever called
	down  atomic.Pointer[string] // the address that doesn't answer
}

func (m *market) Do(_ context.Context, to link.Target, r link.Request) (*http.Response, error) {
	m.mu.Lock()
	m.asked[to.Address] = true
	m.mu.Unlock()
	if down := m.down.Load(); down != nil && *down == to.Address {
		return nil, io.ErrUnexpectedEOF
	}
	org, _, _ := strings.Cut(to.Address, ":")
	body := fmt.Sprintf(`{"peer":{"stack_id":"stk_%s","organization":"%s","trust_domain":"%s.test","cluster_id":"clu_%s"}}`, org, org, org, org)
	if r.Path == "/v1/peer/capabilities" {
		m.mu.Lock()
		m.polls[to.Address]++
		m.mu.Unlock()
		body = `{"capabilities":` + caps(`{"min":"1.2","max":"1.2"}`, allOf) + `}`
	}
	return &http.Response{StatusCode: 200, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// count returns the polls of one address and of all others since the last call.
func (m *market) count(address string) (one, others int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for at, n := range m.polls {
		if at == address {
			one = n
		} else {
			others += n
		}
	}
	m.polls = make(map[string]int)
	return one, others
}

// paired returns a store with n active peerings.
func paired(t *testing.T, n int) (*mem.Store, *registry.ReportCommands) {
	t.Helper()
	reg := storage.NewRegistry()
	registry.Define(reg)
	registry.DefinePeerings(reg)
	cmds := registry.DefineReports(reg)
	put := storage.Define(reg, "test.pair", func(tx storage.Tx, n int) (struct{}, error) {
		for i := range n {
			org := fmt.Sprint("org", i)
			raw, err := json.Marshal(registry.Peering{
				ID: "prg_" + org, Organization: org, TrustDomain: org + ".test", ClusterID: "clu_" + org, State: registry.PeeringActive,
				Exports: []registry.Grant{}, Imports: []registry.Grant{}, Addresses: []string{org + ":1"},
			})
			if err != nil {
				return struct{}{}, err
			}
			tx.Set("peerings/records/prg_"+org, raw)
		}
		return struct{}{}, nil
	})
	s := mem.New(mem.Options{Registry: reg})
	s.Start()
	if _, _, err := put.Do(t.Context(), s, "", n); err != nil {
		t.Fatal(err)
	}
	return s, cmds
}

// TestDirectory_many checks that the polls of peers that nobody uses don't grow with their number, and that one to which runs are routed
// or sent is polled as often as if it were the only one.
//
// Requirements: N2.
func TestDirectory_many(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 1000
		store, cmds := paired(t, count)
		defer store.Close()
		peerings := registry.NewPeeringCache(store, nil)
		defer peerings.Close()
		m := &market{polls: make(map[string]int), asked: make(map[string]bool)}
		var routed atomic.Pointer[string]
		routed.Store(new(string))
		peers := directory.New(directory.Options{
			Store: store, Commands: cmds, Peerings: peerings, Links: m, Offer: func() negotiation.Offer { return negotiation.Offer{} },
			Members: func() []registry.Peer { return nil }, Addresses: func() []string { return nil }, Resumed: func() time.Time { return time.Time{} },
			Routed: func(organization, _ string) bool { return organization != "" && organization == *routed.Load() },
		})
		defer peers.Close()
		pass(time.Minute)
		if _, all := m.count(""); all > 400 {
			t.Errorf("%d polls in the first minute", all)
		}
		pass(3 * time.Minute)
		if reachable, unreachable := peers.Count(); reachable != count || unreachable != 0 {
			t.Fatalf("%d of %d nodes are known after four minutes, %d don't answer", reachable, count, unreachable)
		}
		m.count("")
		pass(5 * time.Minute)
		if _, all := m.count(""); all < 1000 || all > 2000 {
			t.Errorf("%d polls in 5 min, want about five per second", all)
		}
		name := "org7"
		routed.Store(&name)
		peers.RoutesChanged()
		pass(time.Minute)
		if one, others := m.count("org7:1"); one < 29 || others > 500 {
			t.Errorf("in a minute: %d polls of the peer that a route leads to, %d of all others", one, others)
		}
		if nodes := peers.ByPeering("prg_org8"); len(nodes) != 1 || nodes[0].StackID != "stk_org8" {
			t.Errorf("org8 has %+v", nodes)
		}
		pass(time.Minute)
		if one, _ := m.count("org8:1"); one < 29 {
			t.Errorf("%d polls in a minute of a peer that runs are sent to", one)
		}
		names := func(list []registry.Peer) (all []string) {
			for i := range list {
				all = append(all, list[i].StackID)
			}
			return all
		}
		if got := names(peers.ByName([]string{"org5", "org", "org5"}, []string{"stk_org9", "stk_nobody"})); !slices.Equal(got, []string{"stk_org5", "stk_org9"}) {
			t.Errorf("named: %v", got)
		}
		if got := names(peers.ListAfter("stk_org1/prg_org1", 3)); !slices.Equal(got, []string{"stk_org10", "stk_org100", "stk_org101"}) {
			t.Errorf("after org1: %v", got)
		}
		if all, first := names(peers.Peers()), names(peers.First(3)); len(all) != count || !slices.Equal(first, all[:3]) {
			t.Errorf("%d peers, the first are %v", len(all), first)
		}

		changes := make(chan []string, 10)
		peers.Subscribe(func(peeringIDs []string) { changes <- peeringIDs })
		if all := <-changes; len(all) != count {
			t.Errorf("a subscriber begins with %d peerings", len(all))
		}
		m.down.Store(new("org7:1"))
		pass(10 * time.Second)
		if len(changes) != 1 || !slices.Equal(<-changes, []string{"prg_org7"}) || peers.Nodes("prg_org7")[0].Reachable {
			t.Errorf("a subscriber isn't told just that org7 is down: %+v", peers.Nodes("prg_org7"))
		}
	})
}

package cluster_test

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

// member is a node with a member list of its own.
type member struct {
	*cluster.Membership
	transport *cluster.Transport
	refuses   atomic.Bool // the certificates of all others
}

// newMember starts a node whose store contains the rows.
func newMember(t *testing.T, acme trusttest.Org, stackID string, rows ...registry.Member) *member {
	t.Helper()
	reg := storage.NewRegistry()
	commands := registry.Define(reg)
	put := storage.Define(reg, "test.put", func(tx storage.Tx, kv map[string]json.RawMessage) (struct{}, error) {
		for k, v := range kv {
			tx.Set(k, v)
		}
		return struct{}{}, nil
	})
	s := mem.New(mem.Options{Registry: reg})
	s.Start()
	t.Cleanup(s.Close)
	kv := map[string]json.RawMessage{"cluster/record": encoded(t, registry.Cluster{ID: "clu_1"})}
	for _, m := range rows {
		kv["cluster/members/"+m.StackID] = encoded(t, m)
	}
	if _, _, err := put.Do(t.Context(), s, "", kv); err != nil {
		t.Fatal(err)
	}
	members := registry.NewMemberCache(s, nil)
	t.Cleanup(members.Close)
	n := new(member)
	n.transport = open(t, acme.Node(stackID), func(trust.ID, *x509.Certificate) error {
		if n.refuses.Load() {
			return fault.New(fault.Forbidden, "An old member list says so.")
		}
		return nil
	})
	n.Membership = cluster.NewMembership(cluster.MembershipOptions{
		Store: s, Commands: commands, Members: members, Transport: n.transport,
		Self:   func() registry.Member { return row(stackID, n.transport.Addr()) },
		Status: func() cluster.Status { return cluster.Status{StackID: stackID} },
	})
	served := make(chan struct{}, 2)
	go func() { n.transport.ServeRequests(cluster.Requests, n.Handle); served <- struct{}{} }()
	go func() { n.transport.ServeRequests(cluster.Inquiry, n.HandleInquiry); served <- struct{}{} }()
	t.Cleanup(func() { _ = n.transport.Close(); <-served; <-served })
	read := make(chan struct{})
	members.Subscribe(sync.OnceFunc(func() { close(read) }))
	<-read
	if got := len(members.Members()); got != len(rows) {
		t.Fatalf("the member list has %d rows, not %d", got, len(rows))
	}
	return n
}

func row(stackID, addr string) registry.Member {
	return registry.Member{StackID: stackID, ServerID: stackID + ".1", State: registry.Active, ClusterAddr: addr}
}

// TestMembership_OnlyProofExpels checks that a node considers itself removed only if the member list of the cluster's majority says so. A
// refused certificate proves nothing: the clock or the member list of whoever refuses it may be wrong. Operators were told to delete
// the data directories of healthy nodes.
//
// Requirements: N4.
func TestMembership_OnlyProofExpels(t *testing.T) {
	acme := trusttest.New(t, "acme.test")
	removed, replaced := row("stk_b", "x:1"), row("stk_b", "x:1")
	removed.State, replaced.ServerID = registry.Removed, "stk_b.2"
	for name, c := range map[string]struct {
		lists   []registry.Member // what each of the others has about stk_b
		refuse  bool              // the others refuse stk_b's certificate
		distant bool              // stk_b refuses theirs
		want    fault.Code
	}{
		"all is well":                          {[]registry.Member{row("stk_b", "x:1")}, false, false, ""},
		"refused by mistake":                   {[]registry.Member{row("stk_b", "x:1"), row("stk_b", "x:1")}, true, false, fault.Unavailable},
		"removed":                              {[]registry.Member{removed}, true, false, fault.Forbidden},
		"replaced":                             {[]registry.Member{replaced, replaced}, true, false, fault.Forbidden},
		"the others disagree":                  {[]registry.Member{removed, row("stk_b", "x:1")}, true, false, fault.Unavailable},
		"its own list doesn't know the others": {[]registry.Member{row("stk_b", "x:1")}, false, true, fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			var known []registry.Member
			for i, about := range c.lists {
				other := newMember(t, acme, []string{"stk_a", "stk_c"}[i], about)
				other.refuses.Store(c.refuse)
				known = append(known, row([]string{"stk_a", "stk_c"}[i], other.transport.Addr()))
			}
			b := newMember(t, acme, "stk_b", known...)
			b.refuses.Store(c.distant)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := b.ReportAddress(ctx); fault.CodeOf(err) != c.want {
				t.Errorf("%v, want the code %q", err, c.want)
			}
		})
	}
}

// TestCurrentMembers checks that a node whose member list is out of date gets it from a member that it knows.
func TestCurrentMembers(t *testing.T) {
	acme := trusttest.New(t, "acme.test")
	anew := row("stk_c", "x:1")
	anew.ServerID, anew.PublicKey = "stk_c.2", "another"
	a := newMember(t, acme, "stk_a", row("stk_b", "x:1"), anew)
	b := newMember(t, acme, "stk_b", row("stk_a", a.transport.Addr()), row("stk_c", vacant(t)))
	got, err := b.CurrentMembers(t.Context())
	if err != nil || len(got) != 2 || got[1] != anew {
		t.Errorf("%+v, %v", got, err)
	}
	alone := newMember(t, acme, "stk_d")
	if _, err := alone.CurrentMembers(t.Context()); !fault.Is(err, fault.Unavailable) {
		t.Errorf("without others: %v", err)
	}
}

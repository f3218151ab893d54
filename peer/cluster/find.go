package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/registry"
)

const (
	// findMin and findMax are the intervals at which a node without a leader looks for the other members: it starts with the
	// first, and doubles it up to the second.
	findMin = 250 * time.Millisecond
	findMax = 5 * time.Second
	// findTimeout limits how long one address is waited for: an address that is no longer in use gives no answer at all.
	findTimeout = time.Second
	// leaderCheck is how often a node that has a leader checks whether it still does.
	leaderCheck = 500 * time.Millisecond
)

// Find looks for the other members while this node knows no leader, until ctx ends. If several members have moved, nobody is at the
// addresses in the member list, and there is no leader that could correct it. Find therefore asks who answers at the addresses in
// join, at those of the voters, and at those where the members that it finds have found others. Each member that it asks learns
// this node's address in return. The connections to members then go to the addresses found; once there is a leader, each node
// reports its new address to the member list.
//
// A member can be removed before its own store has got that entry, and then has no leader either.
// Find returns fault.Forbidden once the others confirm the removal, and nil when ctx ends.
func (m *Membership) Find(ctx context.Context, join []string) error {
	wait := findMin
	var seen []string
	for next := time.Duration(0); retry.Wait(ctx, nil, next); {
		if m.o.Status().Leader != "" {
			wait, seen = findMin, nil
			next = leaderCheck
			continue
		}

		var refused bool
		seen, refused = m.findAt(ctx, slices.Concat(m.resolve(ctx, join), m.voterAddresses(), seen))
		if refused {
			if err := m.confirmRemoval(ctx); err != nil {
				return err
			}
		}

		next = wait
		wait = min(2*wait, findMax)
	}
	return nil
}

// findAt asks who is at each address. It returns the addresses that the answers contain, and whether
// a member has refused this node's certificate.
func (m *Membership) findAt(ctx context.Context, addrs []string) (seen []string, refused bool) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	self := m.o.Self().ClusterAddr
	slices.Sort(addrs)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, addr := range slices.Compact(addrs) {
		if addr == self {
			continue
		}
		wg.Go(func() {
			r, err := m.o.Transport.Call(ctx, addr, "", Request{Status: &StatusRequest{Address: self}})

			mu.Lock()
			defer mu.Unlock()

			if refusedCertificate(err) {
				refused = true
			}
			if err == nil && r.Status != nil {
				seen = append(seen, r.Status.Addresses...)
			}
		})
	}
	wg.Wait()
	return seen, refused
}

// voterAddresses returns the addresses of the other voters in the log's configuration and in the member list.
func (m *Membership) voterAddresses() []string {
	var out []string
	members := m.o.Members.Members()
	for _, s := range m.o.Log.Configuration() {
		if !s.Voter || s.ID == m.o.Self().ServerID {
			continue
		}
		out = append(out, s.Address)
		if i := slices.IndexFunc(members, func(row registry.Member) bool { return row.ServerID == s.ID }); i >= 0 {
			out = append(out, members[i].ClusterAddr)
		}
	}
	return out
}

// resolve replaces each host name in addrs that stands for several nodes by their addresses.
func (m *Membership) resolve(ctx context.Context, addrs []string) []string {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	var out []string
	for _, addr := range addrs {
		out = append(out, Resolve(ctx, m.o.Transport.o.Lookup, addr)...)
	}
	return out
}

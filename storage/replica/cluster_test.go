package replica_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/ports"
)

// node is one member. Its store can be closed and reopened.
type node struct {
	id      string
	address string
	o       replica.Options
	w       *wire
	pipe    *pipeListener // nil if the node listens on a socket; guarded by w.mu

	mu    sync.Mutex
	store *replica.Store
}

func (n *node) get() *replica.Store {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.store
}

// set replaces the store and returns the previous one.
func (n *node) set(s *replica.Store) (before *replica.Store) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before, n.store = n.store, s
	return before
}

// cluster is a set of nodes that share one log.
type cluster struct {
	*wire
	nodes  []*node
	steady bool
}

// mustCluster starts n voters in a simulated test. change may modify the options of each.
func mustCluster(tb testing.TB, n int, reg *storage.Registry, change func(i int, o *replica.Options)) *cluster {
	tb.Helper()
	return newCluster(tb).mustVoters(tb, n, reg, change)
}

// mustVoters starts n voters. change may modify the options of each.
func (c *cluster) mustVoters(tb testing.TB, n int, reg *storage.Registry, change func(i int, o *replica.Options)) *cluster {
	tb.Helper()
	for i := range n {
		c.mustNode(tb, i, reg, change)
	}
	c.mustJoin(tb, n)
	return c
}

// newSteadyCluster returns a cluster without nodes for a test on the real clock. Its first node stays
// the leader however busy the machine is.
func newSteadyCluster(tb testing.TB) *cluster {
	c := newCluster(tb)
	c.steady, c.latency = true, 0
	return c
}

// newCluster returns a cluster without nodes for a simulated test.
func newCluster(tb testing.TB) *cluster {
	c := &cluster{wire: newWire()}
	c.latency = form.Pick(time.Millisecond, 0) // without it, virtual time would stand still under load
	tb.TempDir()                               // ensures that directories are removed after the nodes have stopped
	tb.Cleanup(func() {
		c.mend()
		for _, n := range c.nodes {
			c.mustStop(tb, n)
		}
	})
	return c
}

// mustJoin starts all nodes. The first becomes the leader, the first voters nodes are voters, and the others non-voters.
func (c *cluster) mustJoin(tb testing.TB, voters int) {
	tb.Helper()
	leader := func() *replica.Store { n, _ := c.leader(tb); return n.store }
	for i, n := range c.nodes {
		if err := n.store.Start(tb.Context()); err != nil {
			tb.Fatal(err)
		}
		switch {
		case i == 0:
			c.mustWait(tb, n, n.store.Ready)
		case i < voters:
			c.mustWait(tb, n, func(ctx context.Context) error { return leader().AddVoter(ctx, n.id, n.address) })
		default:
			c.mustWait(tb, n, func(ctx context.Context) error { return leader().AddNonvoter(ctx, n.id, n.address) })
		}
	}
	for _, n := range c.nodes {
		c.mustWait(tb, n, n.store.Ready)
	}
}

// mustNode opens a node that is not a member yet, unless it is the first.
func (c *cluster) mustNode(tb testing.TB, i int, reg *storage.Registry, change func(i int, o *replica.Options)) *node {
	tb.Helper()
	n := &node{id: fmt.Sprint("n", i), w: c.wire}
	n.o = replica.Options{
		Dir: tb.TempDir(), ServerID: n.id, ClusterID: "test", Registry: reg, Bootstrap: i == 0, Fast: true, DiskFloorBytes: -1,
		Forward: wireForward{c.wire, n.id}, RequestTimeout: 30 * time.Second, Fatal: func(err error) { panic(err) },
	}
	if !form.Long() {
		n.o.Dir, n.o.FS = "node", vfs.NewMem()
	}
	if c.steady {
		n.o.Patient()
	}
	if change != nil {
		change(i, &n.o)
	}
	if n.o.FS == nil && !filepath.IsAbs(n.o.Dir) {
		tb.Fatalf("the store %q would be written into the source tree", n.o.Dir)
	}
	c.nodes = append(c.nodes, n)
	n.set(c.mustOpen(tb, n))
	n.o.Bootstrap = false
	return n
}

// mustStart reopens n at its previous address and starts it.
func (c *cluster) mustStart(tb testing.TB, n *node) {
	tb.Helper()
	s := c.mustOpen(tb, n)
	if err := s.Start(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	n.set(s) // only now, because a store must not be used before it is started
}

func (c *cluster) mustOpen(tb testing.TB, n *node) *replica.Store {
	tb.Helper()
	n.o.Stream = &wireStream{Listener: c.mustListen(tb, n), w: c.wire, id: n.id}
	s, err := replica.Open(n.o)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

// mustListen listens at the address of n: in memory in the short form, on loopback in the long form.
func (c *cluster) mustListen(tb testing.TB, n *node) net.Listener {
	tb.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !form.Long() {
		if n.address == "" {
			n.address = n.id + ":1"
		}
		n.pipe, c.wire.nodes[n.address] = newPipeListener(n.address), n
		return n.pipe
	}
	if n.address == "" {
		port, err := ports.Free(1) // it stays free while the node is stopped
		if err != nil {
			tb.Fatal(err)
		}
		n.address = fmt.Sprint("127.0.0.1:", port)
	}
	l, err := net.Listen("tcp", n.address)
	if err != nil {
		tb.Fatal(err)
	}
	c.wire.nodes[n.address] = n
	return l
}

func (c *cluster) mustStop(tb testing.TB, n *node) {
	tb.Helper()
	s := n.set(nil)
	if s == nil {
		return
	}
	if err := s.Close(); err != nil {
		tb.Error(err)
	}
}

// pollEvery is the pause between two checks of a condition. It yields the processor, and lets virtual time pass.
const pollEvery = 2 * time.Millisecond

// mustWait calls f until it succeeds, for at most a minute.
func (c *cluster) mustWait(tb testing.TB, n *node, f func(context.Context) error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	for {
		err := f(ctx)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			tb.Fatalf("%s: %v", n.id, err)
		case <-time.After(pollEvery):
		}
	}
}

// leader waits until there is a leader, and returns it and the other nodes.
func (c *cluster) leader(tb testing.TB) (leader *node, others []*node) {
	tb.Helper()
	for deadline := time.Now().Add(60 * time.Second); time.Now().Before(deadline); <-time.After(pollEvery) {
		for i, n := range c.nodes {
			s := n.get()
			if s == nil || s.Status().Role != storage.Leader {
				continue
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			err := s.Ready(ctx)
			cancel()
			if err == nil && s.Status().Role == storage.Leader {
				return n, slices.Delete(slices.Clone(c.nodes), i, i+1)
			}
		}
	}
	tb.Fatal("nobody leads")
	return nil, nil
}

// mustLead transfers leadership to n, and returns when n accepts commands.
func (c *cluster) mustLead(tb testing.TB, n *node) {
	tb.Helper()
	c.mustWait(tb, n, func(ctx context.Context) error {
		if err := c.transfer(ctx, n); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := n.get().Ready(ctx); err != nil {
			return err
		}
		return c.transfer(ctx, n)
	})
}

// transfer tries to transfer leadership to n. It returns nil if n is the leader.
func (c *cluster) transfer(ctx context.Context, n *node) error {
	if n.get().Status().Role == storage.Leader {
		return nil
	}
	for _, other := range c.nodes {
		if s := other.get(); s != nil && s.Status().Role == storage.Leader {
			_ = s.Transfer(ctx, n.id) // may fail, or another node may be elected
		}
	}
	return errors.New("not the leader")
}

// view identifies the state of one node: its index, the hash of its contents and its running hash.
type view struct{ index, hash, running uint64 }

// mustAgree waits until all running nodes are at the same index, and compares the contents of their states and their running
// hashes. There must be no concurrent writes.
func (c *cluster) mustAgree(tb testing.TB) {
	tb.Helper()
	for _, n := range c.nodes {
		if s := n.get(); s != nil {
			c.mustWait(tb, n, s.Ready)
		}
	}
	var views map[string]view
	c.mustWait(tb, c.nodes[0], func(ctx context.Context) error {
		views = make(map[string]view)
		at := make(map[uint64]bool)
		for _, n := range c.nodes {
			s := n.get()
			if s == nil {
				continue
			}
			hash, index, err := s.StateHash(ctx)
			if err != nil {
				return err
			}
			st := s.Status()
			views[n.id] = view{index, hash, st.Hash}
			at[index], at[st.Applied] = true, true
		}
		if len(at) > 1 {
			return fmt.Errorf("the nodes stand at different entries: %+v", views)
		}
		return nil
	})
	seen := make(map[view]bool)
	for _, v := range views {
		seen[v] = true
	}
	if len(seen) != 1 {
		tb.Errorf("the nodes differ: %+v", views)
	}
}

package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/ports"
)

// standing returns the options of nodes that are all started with the same addresses and join secret, and the secret.
func standing(t *testing.T, names ...string) ([]Options, trust.JoinSecret) {
	t.Helper()
	secret, err := trust.NewJoinSecret(names)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "join.secret")
	if err := os.WriteFile(file, []byte(secret.Encode()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	port, err := ports.Free(len(names))
	if err != nil {
		t.Fatal(err)
	}
	var addrs []string
	for i := range names {
		addrs = append(addrs, fmt.Sprintf("127.0.0.1:%d", port+i))
	}
	all := make([]Options, len(names))
	for i, name := range names {
		all[i] = Options{
			StackID: name, Organization: "acme", DataDir: filepath.Join(t.TempDir(), name), Join: addrs, JoinSecretFile: file, Timing: "fast",
			ClusterListen: addrs[i], APIListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0", GossipListen: "127.0.0.1:0", FederationListen: "127.0.0.1:0",
		}
	}
	return all, secret
}

// TestNode_InitBehindOneAddress asks a node without data to create a cluster, when the only address that it knows is that of a load
// balancer, and the other node behind it has a cluster. Whoever answers there first, no second cluster may be created.
//
// Requirements: N3.
func TestNode_InitBehindOneAddress(t *testing.T) {
	t.Parallel()
	all, secret := standing(t, "stk_a", "stk_b")
	addrs := all[0].Join
	balancer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var carried sync.WaitGroup
	defer carried.Wait()
	defer balancer.Close()
	carried.Go(func() {
		for i := 0; ; i++ { // the wiped node gets the first calls
			from, err := balancer.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", addrs[min(i/6, 1)])
			if err != nil {
				from.Close()
				continue
			}
			carried.Go(func() { defer to.Close(); _, _ = io.Copy(to, from) })
			carried.Go(func() { defer from.Close(); _, _ = io.Copy(from, to) })
		}
	})
	old := all[1]
	old.Init, old.Join = true, nil
	member, err := New(old)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := member.Start(ctx); err != nil {
		t.Fatal(err)
	}
	defer stop(t, member)
	wiped := all[0]
	wiped.Join = []string{balancer.Addr().String()}
	n, err := New(wiped)
	if err != nil {
		t.Fatal(err)
	}
	var start sync.WaitGroup
	start.Go(func() {
		if err := n.Start(ctx); err != nil {
			t.Error(err)
		}
	})
	tick := time.NewTicker(50 * time.Millisecond) // until the node listens
	defer tick.Stop()
	for ctx.Err() == nil {
		if a, err := cluster.Dial(nil).RequestInit(ctx, addrs[0], secret, cluster.InitRequest{Addresses: wiped.Join}); err == nil {
			t.Errorf("a second cluster %s was created", a.ClusterID)
			break
		} else if cluster.IsResponse(err) {
			break
		}
		<-tick.C
	}
	start.Wait()
	if n.dir.id.ClusterID != member.dir.id.ClusterID {
		t.Errorf("the node belongs to %s instead of %s", n.dir.id.ClusterID, member.dir.id.ClusterID)
	}
	stop(t, n)
}

// TestNode_InitAtOnce asks every waiting node at the same time to create the cluster, again and again. However the requests meet,
// exactly one of the nodes may create one, and the others must join it.
//
// Requirements: N3.
func TestNode_InitAtOnce(t *testing.T) {
	t.Parallel()
	all, secret := standing(t, "stk_a", "stk_b", "stk_c")
	nodes := make([]*Node, len(all))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var starts, asks sync.WaitGroup
	for i, o := range all {
		o.Logger = zap.NewNop()
		n, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		nodes[i] = n
		starts.Go(func() {
			if err := n.Start(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	var mu sync.Mutex
	created := map[string]bool{}
	for i, addr := range all[0].Join {
		asks.Go(func() {
			// A node answers one source only a few times a second. Requests that meet may all be refused, any number of
			// times, so the short form lets them drift apart.
			tick := time.NewTicker(time.Second + form.Pick(time.Duration(i)*100*time.Millisecond, 0))
			defer tick.Stop()
			for ctx.Err() == nil {
				a, err := cluster.Dial(nil).RequestInit(ctx, addr, secret, cluster.InitRequest{Addresses: all[0].Join})
				mu.Lock()
				if err == nil {
					created[a.ClusterID] = true
				}
				done := len(created) > 0
				mu.Unlock()
				if done {
					return
				}
				select {
				case <-tick.C:
				case <-ctx.Done():
				}
			}
		})
	}
	asks.Wait()
	starts.Wait()
	founders := 0
	for _, n := range nodes {
		if !created[n.dir.id.ClusterID] || len(created) != 1 {
			t.Errorf("%s belongs to %s, and created were %v", n.dir.id.StackID, n.dir.id.ClusterID, created)
		}
		if !n.dir.id.Joined {
			founders++
		}
	}
	if founders != 1 {
		t.Errorf("%d nodes have created a cluster", founders)
	}
	var stops sync.WaitGroup
	for _, n := range nodes {
		stops.Go(func() { stop(t, n) })
	}
	stops.Wait()
}

// countedNetwork is the real network. It calls last instead of opening more than left connections.
type countedNetwork struct {
	left atomic.Int64
	last func()
}

func (c *countedNetwork) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if c.left.Add(-1) < 0 {
		c.last()
		return nil, context.Canceled
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}

func (*countedNetwork) Datagram(_ string, send func()) { send() }

// TestNode_Waiting checks that a node that waits says so once, not at each try, and that it ends as soon as it is told to.
func TestNode_Waiting(t *testing.T) {
	t.Parallel()
	all, _ := standing(t, "stk_a")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	tries := &countedNetwork{last: cancel}
	tries.left.Store(form.Pick[int64](2, 5))
	all[0].Network = tries
	core, logs := observer.New(zap.InfoLevel)
	all[0].Logger = zap.New(core)
	n, err := New(all[0])
	if err != nil {
		t.Fatal(err)
	}
	err = n.Start(ctx)
	if !errors.Is(err, ErrWaiting) || tries.left.Load() != -1 {
		t.Errorf("Start = %v, with %d tries left", err, tries.left.Load())
	}
	if told := logs.FilterMessage("waiting to join the cluster").All(); len(told) != 1 || !strings.Contains(told[0].ContextMap()["reason"].(string), "agentos cluster init") {
		t.Errorf("it says %d times what it waits for: %v", len(told), told)
	}
	if !AwaitsJoin(all[0].DataDir) {
		t.Error("the directory doesn't say that the node waits")
	}
	// The directory holds no cluster, so the settings for a first start still count.
	all[0].Join = nil
	if _, err := New(all[0]); err != nil {
		t.Fatal(err)
	}
	all[0].Init, all[0].Join = true, []string{"127.0.0.1:1"}
	if _, err := New(all[0]); settingOf(err) != "join" {
		t.Errorf("--init beside --join, without a cluster: %v", err)
	}
}

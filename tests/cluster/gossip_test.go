package cluster_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// storm returns how long the gossip ports are attacked.
func storm() time.Duration { return form.Pick(3*time.Second, time.Minute) }

// maxGrowth is the maximum by which a node's memory use may grow during an attack, in bytes, including what its other work takes.
const maxGrowth = 256 << 20

// stormRunInterval is how often a run is created at each node during an attack. Unpaced runs fill
// the store's caches, which at the default gc-percent take nearly all of maxGrowth by themselves.
const stormRunInterval = 500 * time.Millisecond

// pelted runs several attackers against each node of a new cluster while runs are created at all nodes. It then checks
// that the cluster is unaffected.
func pelted(t *testing.T, prepare func(c *harness.Cluster) []func(rnd *rand.Rand, n *harness.Node)) *harness.Cluster {
	t.Helper()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3, "--timing=standard") // no elections just because the machine is busy
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	gossipers(t, c, 3)
	throwers := prepare(c)
	before, leader := members(t, c, 0), c.Leader(t).Name
	term := c.Describe(t, 0).Int("cluster.term")
	var pids []int
	var rss []int64
	for _, n := range c.Nodes {
		got, err := harness.RSS(n.Pid())
		if err != nil {
			t.Fatal(err)
		}
		pids, rss = append(pids, n.Pid()), append(rss, got)
	}
	rnd := seeded(t)
	l := clustertest.NewLoad(c, tn, "storm", func(int, int) string { return "/say on" })
	ctx, cancel := context.WithTimeout(context.Background(), storm())
	defer cancel()
	began := time.Now()
	var wg sync.WaitGroup
	for worker, n := range c.Nodes {
		wg.Go(func() {
			pace := time.Tick(stormRunInterval)
			for i := 0; ctx.Err() == nil; i++ {
				l.Create(t, worker, i)
				<-pace
			}
		})
		for _, throw := range throwers {
			own := rand.New(rand.NewPCG(rnd.Uint64(), rnd.Uint64()))
			wg.Go(func() {
				for ctx.Err() == nil {
					throw(own, n)
				}
			})
		}
	}
	wg.Wait()
	for i, n := range c.Nodes {
		got, err := harness.PeakRSS(n.Pid())
		if err != nil {
			t.Fatalf("%s has ended: %v\n%s", n.Name, err, n.Output())
		}
		t.Logf("%s: %d MiB before, %d MiB at most, %d packets and streams dropped", n.Name, rss[i]>>20, got>>20, figure(t, n, "agentos_gossip_dropped_total"))
		if got-rss[i] > maxGrowth {
			t.Errorf("%s grew from %d to %d MiB", n.Name, rss[i]>>20, got>>20)
		}
		if size := len(n.Output()); size > 256<<10 {
			t.Errorf("%s has logged %d KiB", n.Name, size>>10)
		}
	}
	if gap := l.Gap(began); form.Long() && gap > 5*time.Second {
		t.Errorf("for %v no run could be made", gap)
	}
	t.Logf("%d runs were made, longest silence %v", l.Acks, l.Gap(began).Round(time.Millisecond))
	got := c.Describe(t, 0)
	elected := got.Str("cluster.leader") != leader || got.Int("cluster.term") != term
	if form.Long() && elected { // beside other tests, a stall of a second causes an election
		t.Errorf("%s led term %d; now %s leads term %d", leader, term, got.Str("cluster.leader"), got.Int("cluster.term"))
	}
	l.Check(t)
	unmoved(t, c, tn, before, pids)
	return c
}

// TestGossip_Garbage checks that invalid data at the gossip ports has no effect: random bytes, real packets with flipped
// bits, truncated or concatenated ones, streams that announce megabytes, and streams that never end.
//
// Requirements: N2, Q3.
func TestGossip_Garbage(t *testing.T) {
	t.Parallel()
	c := pelted(t, func(c *harness.Cluster) []func(*rand.Rand, *harness.Node) {
		r := c.Nodes[0].GossipMessages(t)
		var caught [][]byte
		for _, n := range c.Nodes {
			packet, ok := r.Answers(n.GossipAddr(), n.Name, bound)
			if !ok {
				t.Fatalf("%s answers no ping", n.Name)
			}
			caught = append(caught, packet, r.Packet(r.Ping(n.Name)), r.Stream(r.PushPull(1, []string{n.Name})))
		}
		var out []func(*rand.Rand, *harness.Node)
		for range 2 {
			out = append(out,
				func(rnd *rand.Rand, n *harness.Node) { volley(n, func() []byte { return garbage(rnd, r, caught) }) },
				func(rnd *rand.Rand, n *harness.Node) { spill(n, garbage(rnd, r, caught), 50*time.Millisecond) },
			)
		}
		return append(out,
			// A stream that announces 20 MiB and sends 8 MiB.
			func(_ *rand.Rand, n *harness.Node) {
				head := binary.BigEndian.AppendUint32(append([]byte{244, byte(len(r.Label))}, r.Label+"\x0a"...), 20<<20)
				spill(n, append(head, make([]byte, 8<<20)...), time.Second)
			},
			// Connections that stay open and send almost nothing.
			func(rnd *rand.Rand, n *harness.Node) { hold(n, r, rnd) },
		)
	})
	gossipers(t, c, 3)
}

// garbage returns invalid gossip data of a random kind.
func garbage(rnd *rand.Rand, r harness.GossipMessages, caught [][]byte) []byte {
	b := append([]byte(nil), caught[rnd.IntN(len(caught))]...)
	switch rnd.IntN(8) {
	case 0:
		return random(rnd, rnd.IntN(1500))
	case 1:
		return random(rnd, 60_000)
	case 2: // a valid label followed by random data instead of ciphertext
		return append(append([]byte{244, byte(len(r.Label))}, r.Label...), random(rnd, rnd.IntN(200))...)
	case 3: // unencrypted: a message of any type with random content
		return harness.GossipMessages{Label: r.Label}.Packet(append([]byte{byte(rnd.IntN(16))}, random(rnd, rnd.IntN(200))...))
	case 6: // the byte after the label, which identifies the format and is not authenticated
		b[2+len(r.Label)] = byte(rnd.IntN(4))
		return b
	case 4:
		return b[:rnd.IntN(len(b))]
	case 5:
		return append(b, caught[rnd.IntN(len(caught))]...)
	}
	for range 1 + rnd.IntN(8) {
		b[rnd.IntN(len(b))] ^= 1 << rnd.IntN(8)
	}
	return b
}

func random(rnd *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rnd.Uint32())
	}
	return b
}

// volley sends twelve datagrams to a node's gossip port.
func volley(n *harness.Node, next func() []byte) {
	conn, err := net.Dial("udp", n.GossipAddr())
	if err != nil {
		return
	}
	defer conn.Close()
	for range 12 {
		_, _ = conn.Write(next())
	}
	harness.Poll(5*time.Millisecond, 5*time.Millisecond, func() bool { return false }) // leave some CPU time for other work
}

// spill sends b over TCP and reads the response, for at most d.
func spill(n *harness.Node, b []byte, d time.Duration) {
	conn, err := net.DialTimeout("tcp", n.GossipAddr(), time.Second)
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(d))
	_, _ = conn.Write(b)
	_, _ = conn.Read(make([]byte, 64<<10))
}

// hold opens many connections and sends single bytes on each.
func hold(n *harness.Node, r harness.GossipMessages, rnd *rand.Rand) {
	var open []net.Conn
	for range 100 {
		if conn, err := net.DialTimeout("tcp", n.GossipAddr(), time.Second); err == nil {
			open = append(open, conn)
		}
	}
	words := r.Stream(r.PushPull(3, []string{n.Name}))
	for i := range 10 {
		for _, conn := range open {
			_ = conn.SetDeadline(time.Now().Add(time.Millisecond))
			_, _ = conn.Write(words[i : i+1])
			_, _ = conn.Read(make([]byte, 1+rnd.IntN(16)))
		}
	}
	for _, conn := range open {
		_ = conn.Close()
	}
}

// TestGossip_Liar checks that an attacker with the label and the key of the gossip pool can spread only rumours: nobody
// is added to the cluster or removed from it, the leader stays, and a thousand invented names don't fill the memory.
//
// Requirements: N2, Q3.
func TestGossip_Liar(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	pelted(t, func(c *harness.Cluster) []func(*rand.Rand, *harness.Node) {
		r := c.Nodes[0].GossipMessages(t)
		home := net.IPv4(127, 0, 0, 1)
		lie := func(rnd *rand.Rand) []byte {
			other := c.Nodes[rnd.IntN(3)]
			incarnation := []uint32{0, 1, rnd.Uint32(), math.MaxUint32 - 1, math.MaxUint32}[rnd.IntN(5)]
			meta := make([]byte, []int{0, 1, 300, 511, 512, 513, 1000}[rnd.IntN(7)])
			for i := range meta {
				meta[i] = byte(rnd.Uint32())
			}
			switch rnd.IntN(7) {
			case 0: // an invented node
				return r.Alive(fmt.Sprintf("stk_fake%d", rnd.IntN(1000)), home, uint16(1+rnd.IntN(65535)), incarnation, meta)
			case 1: // a member at another address
				return r.Alive(other.Name, home, uint16(1+rnd.IntN(65535)), incarnation, meta)
			case 2: // a member with other metadata
				return r.Alive(other.Name, home, uint16(other.Port+3), incarnation, []byte(`\x00{"cluster":"127.0.0.1:1","ready":tru`))
			case 3:
				return r.Dead(other.Name, c.Nodes[rnd.IntN(3)].Name, incarnation)
			case 4: // a member that leaves voluntarily
				return r.Dead(other.Name, other.Name, incarnation)
			case 5:
				return r.Suspect(other.Name, "stk_fake1", incarnation)
			}
			return r.Alive([]string{"", "../../etc", "a b", string(make([]byte, 100)), "stk_\xff\xfe"}[rnd.IntN(5)], home, 9, incarnation, meta)
		}
		crowd := make([]string, 1000)
		for i := range crowd {
			crowd[i] = fmt.Sprintf("stk_crowd%d", i)
		}
		return []func(*rand.Rand, *harness.Node){
			func(rnd *rand.Rand, n *harness.Node) { volley(n, func() []byte { return r.Packet(lie(rnd)) }) },
			func(_ *rand.Rand, n *harness.Node) {
				spill(n, r.Stream(r.PushPull(len(crowd), crowd)), 200*time.Millisecond)
			},
			func(rnd *rand.Rand, n *harness.Node) { // too many members announced, a negative number, or no content
				spill(n, r.Stream(r.PushPull(10_000, nil)), 200*time.Millisecond)
				spill(n, r.Stream(r.PushPull(-1, nil)), 200*time.Millisecond)
				spill(n, r.Stream(nil), 200*time.Millisecond)
				spill(n, r.Stream(random(rnd, rnd.IntN(100))), 200*time.Millisecond)
				send(t, n, r.Packet(nil))
				send(t, n, r.Packet(random(rnd, rnd.IntN(100))))
			},
			func(_ *rand.Rand, n *harness.Node) {
				if got := figure(t, n, `agentos_gossip_members{state="alive"}`); got > 3+64 {
					t.Errorf("gossip at %s holds %d nodes for alive", n.Name, got)
				}
				harness.Poll(100*time.Millisecond, 100*time.Millisecond, func() bool { return false })
			},
		}
	})
}

package gossip_test

import (
	"context"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/tests/ports"
)

// names is a table of host names that a test can change.
type names struct {
	mu sync.Mutex
	at map[string]string
}

func (n *names) set(host, ip string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.at[host] = ip
}

func (n *names) lookup(_ context.Context, host string) ([]string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if ip := n.at[host]; ip != "" {
		return []string{ip}, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// TestPool_FollowsItsName checks that a node whose name doesn't resolve yet joins the pool as soon as it does, as in Kubernetes, where
// a pod's name often appears after its process has started, and that the others find the node again when its address changes.
func TestPool_FollowsItsName(t *testing.T) {
	t.Parallel()
	k := key(t)
	a := join(t, "stk_a", "clu_1", [][]byte{k})
	number, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(number)
	dns := &names{at: make(map[string]string)}
	b := seen{news: make(chan gossip.Member, 1024)}
	b.pool, err = gossip.Join(gossip.Options{
		Name: "stk_b", Label: "clu_1", Keys: [][]byte{k}, Bind: ":" + port, Advertise: "b.acme.test:" + port, Lookup: dns.lookup, Fast: true,
		Seeds: func() []string { return []string{a.pool.Addr()} }, Changed: func(m gossip.Member) { b.news <- m },
	})
	if err != nil {
		t.Fatal("a name that doesn't resolve yet ends the node:", err)
	}
	t.Cleanup(func() { _ = b.pool.Close() })
	if got := b.pool.Addr(); got != "" {
		t.Errorf("the address before the name resolves is %q", got)
	}
	if err := b.pool.SetMeta([]byte("early")); err != nil {
		t.Error("metadata that is set before the name resolves:", err)
	}
	for _, ip := range []string{"127.0.0.1", "127.0.0.2"} {
		dns.set("b.acme.test", ip)
		a.until(t, "b at "+ip, func(m gossip.Member) bool {
			return m.Name == "stk_b" && m.State == gossip.Alive && strings.HasPrefix(m.Addr, ip+":") && string(m.Meta) == "early"
		})
		b.until(t, "a, from "+ip, is("stk_a", gossip.Alive))
	}
}

// Debian's installer maps a machine's own name to 127.0.1.1, at which no other member reaches it.
func TestPool_NameOnLoopback(t *testing.T) {
	t.Parallel()
	const machine = "127.0.0.9" // stands for an address in the network, to which this test sends nothing

	for _, c := range []struct{ bind, name, resolved, want string }{
		{"", "a.acme.test", "127.0.1.1", machine},
		{"0.0.0.0", "a.acme.test", "127.0.1.1", machine},
		{"127.0.1.1", "a.acme.test", "127.0.1.1", "127.0.1.1"},
		{"", "localhost", "127.0.0.1", "127.0.0.1"},
		{"", "a.acme.test", "192.0.2.1", "192.0.2.1"},
	} {
		number, err := ports.Free(1)
		if err != nil {
			t.Fatal(err)
		}
		port := ":" + strconv.Itoa(number)

		dns := &names{at: map[string]string{c.name: c.resolved}}
		pool, err := gossip.Join(gossip.Options{
			Name: "stk_a", Label: "clu_1", Keys: [][]byte{key(t)}, Bind: c.bind + port, Advertise: c.name + port,
			Lookup: dns.lookup, MachineIP: func() string { return machine },
		})
		if err != nil {
			t.Fatal(err)
		}

		if got := pool.Addr(); got != c.want+port {
			t.Errorf("%+v: got the address %s", c, got)
		}
		_ = pool.Close()
	}
}

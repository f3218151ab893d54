package federation_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// balancer is a TCP load balancer that leads each connection to the next of its backends.
type balancer struct {
	addr string
	next atomic.Int64
	mu   sync.Mutex
	led  map[string]int // number of connections by backend
}

// newBalancer starts a balancer at host, which must belong to this process's network namespace.
func newBalancer(t *testing.T, host string, backends ...string) *balancer {
	t.Helper()
	ln, err := net.Listen("tcp", host+":0") //nolint:noctx // a test
	if err != nil {
		t.Fatal(err)
	}
	b := &balancer{addr: ln.Addr().String(), led: make(map[string]int)}
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	pass := func(caller net.Conn) {
		defer caller.Close()
		to := backends[int(b.next.Add(1))%len(backends)]
		callee, err := new(net.Dialer).DialContext(ctx, "tcp", to)
		if err != nil {
			return
		}
		defer callee.Close()
		b.mu.Lock()
		b.led[to]++
		b.mu.Unlock()
		defer context.AfterFunc(ctx, func() { _ = caller.Close(); _ = callee.Close() })()
		var both sync.WaitGroup
		for _, way := range [][2]net.Conn{{caller, callee}, {callee, caller}} {
			both.Go(func() {
				_, _ = way[0].(*net.TCPConn).ReadFrom(way[1])
				_ = caller.Close()
				_ = callee.Close()
			})
		}
		both.Wait()
	}
	all.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			all.Go(func() { pass(conn) })
		}
	})
	t.Cleanup(func() { _ = ln.Close(); cancel(); all.Wait() })
	return b
}

// cli runs a command against a node with the administrator's key.
func cli(t *testing.T, c *harness.Cluster, args ...string) harness.Outcome {
	t.Helper()
	n := c.Nodes[0]
	env := []string{"AGENTOS_API_URL=" + n.URL(), "AGENTOS_KEY_FILE=" + n.DataDir + "/platform_admin.key"}
	argv := append([]string{n.Binary}, args...)
	if n.Machine != nil {
		return n.Machine.Run(t, time.Minute, n.DataDir, env, argv...)
	}
	return harness.Command(t, time.Minute, n.DataDir, env, argv...)
}

// TestAddresses_Balancer checks that an organisation whose nodes are reachable through one shared address only can be used like any
// other, although each connection leads to another of them.
//
// Requirements: P1, P5.
func TestAddresses_Balancer(t *testing.T) {
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	n := harness.NewNetwork(t, 4)
	c := &couple{route: "rte_globex"}
	c.acme = harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	c.acme.AddNodeOn(t, n.Hosts[3], "stk_acme_1")
	c.globex = harness.NewOrganization(t, suite.Binary(t), &starter, "globex")
	var listeners []string
	for i, name := range []string{"stk_globex_1", "stk_globex_2", "stk_globex_3"} {
		listeners = append(listeners, c.globex.AddNodeOn(t, n.Hosts[i], name).FederationAddr())
	}
	c.globex.AwaitVoters(t, 3)
	a, g := c.acme.Admin(t, 0), c.globex.Admin(t, 0)
	c.peering = invite(t, g, a)
	for _, h := range n.Hosts[:3] {
		n.Hosts[3].Block(h)
	}
	lb := newBalancer(t, "10.99.0.254", listeners...)
	if out := cli(t, c.acme, "peerings", "addresses", c.peering, lb.addr); out.Code != 0 || !strings.Contains(out.Stdout, lb.addr) {
		t.Fatalf("exit code %d\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
	c.here, c.there = harness.NewTenant(t, a, nil), harness.NewTenant(t, g, nil)
	c.grant(t, nil)
	c.lead(t, nil)
	c.awaitRoute(t)

	var ids []string
	for range 12 {
		ids = append(ids, c.create(t, 0, "/wait 500ms\n/say done"))
	}
	for _, id := range ids {
		events := tell(t, c.at(0), id)
		if last := events[len(events)-1]; last.Type != "agentos.run.completed" {
			t.Errorf("%s ended with %s", id, last.Raw)
		}
		if diff := same(events, tell(t, c.there.Client, id)); diff != "" {
			t.Errorf("%s: %s", id, diff)
		}
	}
	id := c.create(t, 0, "/wait 60s\n/say done")
	s, frames := watch(t, c.at(0), id, "model.requested")
	c.at(0).Want(t, 200, "POST", "/v1/runs/"+id+":cancel", map[string]any{})
	if events := rest(t, s, frames); events[len(events)-1].Type != "agentos.run.canceled" {
		t.Errorf("canceled, it ended with %s", events[len(events)-1].Raw)
	}
	var peers harness.Answer
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		peers = a.Want(t, 200, "GET", "/v1/federation/peers", nil)
		away, _ := peers.At("unreachable").([]any)
		return strings.Count(string(peers.Body), `"source":"peering","state":"admitted","reachable":true`) == 3 && len(away) == 0
	}) {
		t.Errorf("not all of globex's nodes are reachable: %s", peers.Body)
	}
	if out := cli(t, c.acme, "peers", "ping", "stk_globex_1"); out.Code != 0 || !strings.Contains(out.Stdout, lb.addr) {
		t.Errorf("ping: exit code %d\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
	lb.mu.Lock()
	defer lb.mu.Unlock()
	if len(lb.led) != 3 {
		t.Errorf("the balancer has led to %v, so this shows too little", lb.led)
	}
	audit := a.Want(t, 200, "GET", "/v1/admin/audit?tenant_id=platform&action=peering.addresses", nil)
	if !strings.Contains(string(audit.Body), lb.addr) {
		t.Errorf("the change of the addresses is not in the audit log: %s", audit.Body)
	}
}

// TestAddresses_Moved checks that an organisation that comes back at another address is found again without an operator: it reaches
// the other side, and names its new address there.
//
// Requirements: P1, P5.
func TestAddresses_Moved(t *testing.T) {
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	n := harness.NewNetwork(t, 3)
	c := &couple{route: "rte_globex"}
	c.acme = harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	c.acme.AddNodeOn(t, n.Hosts[0], "stk_acme_1")
	c.globex = harness.NewOrganization(t, suite.Binary(t), &starter, "globex")
	there := c.globex.AddNodeOn(t, n.Hosts[1], "stk_globex_1")
	a, g := c.acme.Admin(t, 0), c.globex.Admin(t, 0)
	c.peering = invite(t, a, g)
	c.here, c.there = harness.NewTenant(t, a, nil), harness.NewTenant(t, g, nil)
	c.grant(t, nil)
	c.lead(t, nil)
	c.awaitRoute(t)
	under := c.create(t, 0, "/wait 3s\n/say done")
	watchTo, frames := watch(t, c.at(0), under, "model.requested")

	there.Stop(t)
	there.MoveTo(n.Hosts[2])
	there.Launch(t)
	there.AwaitReady(t)
	c.there.Client = there.Client(c.there.Key)
	if events := rest(t, watchTo, frames); events[len(events)-1].Type != "agentos.run.completed" {
		t.Errorf("the run that was under way ended with %s", events[len(events)-1].Raw)
	}
	id := c.create(t, 0, "/say done")
	if diff := same(tell(t, c.at(0), id), tell(t, c.there.Client, id)); diff != "" {
		t.Error(diff)
	}
	p := a.Want(t, 200, "GET", "/v1/federation/peerings/"+c.peering, nil)
	if all, _ := p.At("peering.addresses").([]any); !slices.Equal(all, []any{there.FederationAddr()}) {
		t.Errorf("the peering has the addresses %v, want %s", all, there.FederationAddr())
	}
}

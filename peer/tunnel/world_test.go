package tunnel_test

import (
	"context"
	"crypto/tls"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/peer/tunnel"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// org is an organisation with its peerings.
type org struct {
	trusttest.Org
	name string

	mu          sync.Mutex
	peerings    map[string]registry.Peering // by trust domain
	subscribers []func()
}

func newOrg(t *testing.T, name string) *org {
	return &org{Org: trusttest.New(t, name+".test"), name: name, peerings: make(map[string]registry.Peering)}
}

func (o *org) All() []registry.Peering {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Values(o.peerings))
}

func (o *org) Active(domain string) (registry.Peering, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.peerings[domain], o.peerings[domain].State == registry.PeeringActive
}

func (o *org) Subscribe(changed func()) {
	o.mu.Lock()
	o.subscribers = append(o.subscribers, changed)
	o.mu.Unlock()
	changed()
}

func (o *org) bundle(domain string) ([]byte, error) {
	if p, ok := o.Active(domain); ok {
		return p.Bundle, nil
	}
	return nil, fault.New(fault.Forbidden, "There is no peering with %s.", domain)
}

// set sets the peering with other, whose id is other's name.
func (o *org) set(other *org, state registry.PeeringState, addresses ...string) {
	o.mu.Lock()
	o.peerings[other.name+".test"] = registry.Peering{
		ID: other.name, TrustDomain: other.name + ".test", ClusterID: "clu_" + other.name, State: state,
		Bundle: other.CA.CertificatePEM(), Addresses: addresses,
	}
	subscribers := o.subscribers
	o.mu.Unlock()
	for _, changed := range subscribers {
		changed()
	}
}

// member is a node of the reachable side.
type member struct {
	*tunnel.Server
	federation *listener.Listener
	cluster    net.Listener
	opened     atomic.Int64
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return ln
}

// members starts the nodes of a cluster, whose names are the addresses of their cluster listeners.
func (o *org) members(t *testing.T, count int) []*member {
	all := make([]*member, count)
	var names []string
	for i := range all {
		all[i] = &member{cluster: listen(t)}
		names = append(names, all[i].cluster.Addr().String())
	}
	for i, m := range all {
		m.federation = link.Listen(link.ListenerOptions{
			Listener: listen(t), Credentials: o.Node("agentos-0"), Bundles: o.bundle, KnownBundles: o.bundle,
		})
		m.Server = tunnel.NewServer(tunnel.ServerOptions{
			Peerings: o, ClusterID: "clu_" + o.name,
			Members: func() []string { return slices.Delete(slices.Clone(names), i, i+1) },
			DialMember: func(ctx context.Context, name string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", name)
			},
			Opened: func(string) { m.opened.Add(1) },
		})
		m.ServeTunnels(m.federation.Protocol(tunnel.Protocol))
		m.ServeMembers(m.cluster)
		t.Cleanup(m.stop)
	}
	return all
}

func (m *member) stop() {
	_ = m.federation.Close()
	m.Close()
}

func (m *member) address() string { return m.federation.Addr().String() }

// pair pairs o, which only dials out, with a hub.
func (o *org) pair(hub *org, addresses ...string) {
	hub.set(o, registry.PeeringActive, trust.TunnelAddress)
	o.set(hub, registry.PeeringActive, addresses...)
}

// dialOut starts a node whose streams answer with greeting, and then echo.
func (o *org) dialOut(t *testing.T, credentials *trust.Credentials, greeting byte, log *zap.Logger) *tunnel.Client {
	c := tunnel.NewClient(tunnel.ClientOptions{
		Peerings: o, Credentials: credentials, ClusterID: "clu_" + o.name, Carrier: carrier.New(carrier.Options{}), Logger: log,
		Admit: func(conn net.Conn) {
			go func() {
				defer conn.Close()
				_, _ = conn.Write([]byte{greeting})
				_, _ = io.Copy(conn, conn)
			}()
		},
	})
	t.Cleanup(c.Close)
	return c
}

// hello asks a member for a tunnel by hand, and returns the connection and the reason of a refusal.
func (o *org) hello(t *testing.T, m *member, from, to string) (*tls.Conn, string) {
	t.Helper()
	conf := o.Node("agentos-0").FederationClient(o.bundle, "hub.test", "")
	conf.NextProtos = []string{tunnel.Protocol}
	conn, err := tls.Dial("tcp", m.address(), conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	refused, err := tunnel.Hello(conn, from, to)
	if err != nil {
		t.Fatal(err)
	}
	return conn, refused
}

// open waits for a stream, and returns it with the greeting of its node.
func (m *member) open(t *testing.T, peeringID string) (conn net.Conn, greeting byte) {
	t.Helper()
	var first [1]byte
	await(t, "a stream", func() bool {
		var err error
		if conn, err = m.Open(t.Context(), peeringID); err != nil {
			return false
		}
		if _, err = io.ReadFull(conn, first[:]); err != nil {
			_ = conn.Close()
		}
		return err == nil
	})
	t.Cleanup(func() { _ = conn.Close() })
	return conn, first[0]
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if retry.Poll(ctx, 5*time.Millisecond, done) != nil {
		t.Fatalf("timed out waiting for %s", what)
	}
}

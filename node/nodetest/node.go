package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
)

// sessionTTL outlasts any stall of a busy machine, so that no node loses its runs by chance. A node
// that stops hands its runs over at once. A test of takeovers sets a short TTL itself.
const sessionTTL = time.Minute

// Node is a node of a Cluster. It must not be stopped and started concurrently.
type Node struct {
	Name string // stack id
	c    *Cluster
	addr string
	dir  string
	node *node.Node // nil while stopped
	once sync.Once
	api  *client.Client
	http http.Transport
}

// place assigns an address and a directory to the i-th node of c.
func (c *Cluster) place(i int) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := &Node{Name: fmt.Sprintf("stk_%s_%d", c.Organization, i+1), c: c, dir: filepath.Join(c.tb.TempDir(), "data")}
	m.addr = fmt.Sprintf("%s.%d", c.subnet, len(c.nodes)+1)
	c.nodes[m.addr] = m
	c.tb.Cleanup(m.Stop)
	return m
}

// start starts the node: as the first of its cluster, by joining it with token, or, with neither, from its existing data.
func (m *Node) start(first bool, token string) {
	m.c.tb.Helper()
	at := func(port int) string { return fmt.Sprintf("%s:%d", m.addr, port) }
	o := node.Options{
		Mode: node.Demo, StackID: m.Name, Organization: m.c.Organization, DataDir: m.dir, Timing: "fast", DrainTimeout: time.Second,
		APIListen: at(portAPI), FederationListen: at(portFederation), ClusterListen: at(portCluster), GossipListen: at(portGossip),
		AdminListen: at(portAdmin), Init: first, Network: m.Network(),
		SessionTTL: sessionTTL,
		Logger:     zaptest.NewLogger(m.c.tb, zaptest.Level(zap.InfoLevel)).Named(m.Name),
	}
	if token != "" {
		o.JoinToken, o.Join = token, []string{fmt.Sprintf("%s:%d", m.c.members[0].addr, portCluster)}
	}
	for _, configure := range m.c.configure {
		configure(&o)
	}
	n, err := node.New(o)
	if err == nil {
		ctx, cancel := context.WithTimeout(m.c.tb.Context(), bound)
		defer cancel()
		err = n.Start(ctx)
	}
	if err != nil {
		m.c.tb.Errorf("nodetest: start %s: %v", m.Name, err) // not Fatal: this may not be the test's goroutine
		return
	}
	m.node = n
}

func (m *Node) running() bool { return m.node != nil }

// names reports whether the node considers other the leader.
func (m *Node) names(other *Node) bool {
	return m.running() && cluster.StackOf(m.node.Status().Leader) == other.Name
}

// Stop stops the node gracefully; its data and its address are kept. It does nothing if the node is already stopped.
func (m *Node) Stop() {
	m.c.tb.Helper()
	if m.node == nil {
		return
	}
	m.http.CloseIdleConnections()
	if err := m.node.Stop(context.Background()); err != nil {
		m.c.tb.Errorf("nodetest: stop %s: %v", m.Name, err)
	}
	m.node = nil
}

// Restart starts the node again from its data, after stopping it if it is running.
func (m *Node) Restart() {
	m.c.tb.Helper()
	m.Stop()
	m.start(false, "")
	m.requireRunning()
}

// requireRunning ends the test if the node has failed to start. The cause is already reported by start.
func (m *Node) requireRunning() {
	if !m.running() {
		m.c.tb.FailNow()
	}
}

// Cut cuts the connection to another node in both directions, until the network heals.
func (m *Node) Cut(other *Node) { m.c.both(m, other, func(s *state) { s.cut = true }) }

// Reject is like Cut, but connections fail at once, as behind a firewall that rejects packets.
func (m *Node) Reject(other *Node) {
	m.c.both(m, other, func(s *state) { *s = state{cut: true, reset: true} })
}

// Reconnect heals only the connection to another node.
func (m *Node) Reconnect(other *Node) { m.c.both(m, other, func(s *state) { *s = state{} }) }

// Mute blocks what the node sends to another, until the network heals; the other direction still works.
func (m *Node) Mute(other *Node) {
	m.c.change(func(paths map[path]state) {
		s := paths[path{m.addr, other.addr}]
		s.cut = true
		paths[path{m.addr, other.addr}] = s
	})
}

// Isolate cuts the node off from all nodes that are on the network now, of any organisation.
func (m *Node) Isolate() {
	for _, other := range m.c.all() {
		if other != m {
			m.Cut(other)
		}
	}
}

// Delay delays all traffic with another node by d in each direction, until the network heals.
func (m *Node) Delay(other *Node, d time.Duration) {
	m.c.both(m, other, func(s *state) { s.delay = d })
}

// Lag delays by d what the node receives on its cluster listener, until the network heals. A
// follower's copy of the store then trails the leader's, while its own calls are answered at once.
// It loses its leader unless d is well below the election timeout: 300 ms, or 500 ms with standard timing.
func (m *Node) Lag(d time.Duration) {
	listener := path{to: fmt.Sprintf("%s:%d", m.addr, portCluster)}
	m.c.change(func(paths map[path]state) { paths[listener] = state{delay: d} })
}

func (n *Network) all() (out []*Node) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, m := range n.nodes {
		out = append(out, m)
	}
	return out
}

// Node returns the node itself, or nil while it is stopped.
func (m *Node) Node() *node.Node { return m.node }

// Network returns the network as the node sees it, so that a test can dial as if it were the node.
func (m *Node) Network() node.Network { return reach{m.c.Network, m.addr} }

// URL returns the base URL of the node's API.
func (m *Node) URL() string { return fmt.Sprintf("http://%s:%d", m.addr, portAPI) }

// FederationAddr returns the address at which other organisations dial the node.
func (m *Node) FederationAddr() string { return fmt.Sprintf("%s:%d", m.addr, portFederation) }

// Credentials returns the node's credentials, read from its data directory, so that a test can authenticate to other
// organisations as the node.
func (m *Node) Credentials() *trust.Credentials {
	m.c.tb.Helper()
	file := func(name string) []byte {
		raw, err := os.ReadFile(filepath.Join(m.dir, "trust", name))
		if err != nil {
			m.c.tb.Fatal(err)
		}
		return raw
	}
	c, err := trust.NewCredentials(file("node.crt"), file("node.key"), file("ca.crt"), nil)
	if err != nil {
		m.c.tb.Fatal(err)
	}
	return c
}

// Client returns a client for the node with the key of the cluster's administrator. It doesn't retry requests. Client is
// safe for concurrent use.
func (m *Node) Client() *client.Client {
	m.once.Do(func() {
		raw, err := os.ReadFile(filepath.Join(m.c.members[0].dir, node.PlatformKeyName))
		if err == nil {
			key := strings.TrimSpace(string(raw))
			m.api, err = client.New(client.Options{BaseURL: m.URL(), Key: key, HTTP: &http.Client{Transport: &m.http}, Retries: -1})
		}
		if err != nil {
			panic(fmt.Sprintf("nodetest: %s was never started: %v", m.Name, err))
		}
	})
	return m.api
}

package harness

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// NewSecretCluster returns a cluster whose nodes are always started with the same command: all addresses and a join secret. None is
// running yet. Launch them, then create the cluster with Init.
func NewSecretCluster(tb testing.TB, binary string, starter *Starter, names ...string) *Cluster {
	tb.Helper()
	c := NewOrganization(tb, binary, starter, "acme")
	c.makeSecret(tb, names)
	for _, name := range names {
		c.Restored(tb, name)
	}
	return c
}

// NewSecretClusterOn is like NewSecretCluster, with one node on each machine of a network.
func NewSecretClusterOn(tb testing.TB, binary string, starter *Starter, n *Network, names ...string) *Cluster {
	tb.Helper()
	c := NewOrganization(tb, binary, starter, "acme")
	c.makeSecret(tb, names)
	for i, name := range names {
		h := n.Hosts[i]
		c.Nodes = append(c.Nodes, &Node{Name: name, Host: h.Addr, Port: 8420, Machine: h, Binary: binary, c: c, DataDir: filepath.Join(c.dir, name)})
	}
	return c
}

func (c *Cluster) makeSecret(tb testing.TB, names []string) {
	tb.Helper()
	c.secret = filepath.Join(c.dir, "join.secret")
	out := Command(tb, time.Minute, c.dir, nil, c.binary, "cluster", "secret", "create", "--offline", "--nodes", strings.Join(names, ","), "--out", c.secret)
	if out.Code != 0 {
		tb.Fatalf("secret create: exit code %d\n%s", out.Code, out.Stderr)
	}
}

// standing returns the flags that are the same for all nodes of a standing cluster, and at every start.
func (n *Node) standing() []string {
	return []string{"--organization=" + n.c.Organization, "--join=" + cmp.Or(n.Join, n.c.Addresses()), "--join-secret-file=" + n.c.secret}
}

// Addresses returns the cluster addresses of all nodes, separated by commas.
func (c *Cluster) Addresses() string {
	var all []string
	for _, n := range c.Nodes {
		all = append(all, n.ClusterAddr())
	}
	return strings.Join(all, ",")
}

// SecretFile returns the path of the join secret of a standing cluster.
func (c *Cluster) SecretFile() string { return c.secret }

// Secret returns the text of the join secret of a standing cluster.
func (c *Cluster) Secret(tb testing.TB) string {
	tb.Helper()
	raw, err := os.ReadFile(c.secret)
	if err != nil {
		tb.Fatal(err)
	}
	return strings.TrimSpace(string(raw))
}

// AwaitWaiting waits until the node serves its health check and says at /readyz that it waits for a cluster.
func (n *Node) AwaitWaiting(tb testing.TB) {
	tb.Helper()
	cl := n.Client("")
	defer cl.Close()
	var last Answer
	if !Poll(time.Minute, 50*time.Millisecond, func() bool {
		var err error
		last, err = cl.Try(context.Background(), "GET", "/readyz", nil)
		return err == nil && last.Status == 503 && strings.Contains(last.Str("dependencies.cluster"), "waiting to join a cluster")
	}) {
		tb.Fatalf("%s does not wait for a cluster: %d %s\n%s", n.Name, last.Status, last.Body, tail(n.Output(), 4000))
	}
	if a, err := cl.Try(context.Background(), "GET", "/healthz", nil); err != nil || a.Status != 200 {
		tb.Fatalf("%s waits, and its health is %d %s, %v", n.Name, a.Status, a.Body, err)
	}
}

// TryInit runs "agentos cluster init" on the machine of the first node, with further flags, and returns the outcome.
func (c *Cluster) TryInit(tb testing.TB, args ...string) Outcome {
	tb.Helper()
	argv := append([]string{c.binary, "cluster", "init", "--join", c.Addresses(), "--join-secret-file", c.secret}, args...)
	if m := c.Nodes[0].Machine; m != nil {
		return m.Run(tb, 2*time.Minute, c.dir, nil, argv...)
	}
	return Command(tb, 2*time.Minute, c.dir, nil, argv...)
}

// Init creates a standing cluster, and keeps the first key for AdminKey.
func (c *Cluster) Init(tb testing.TB) {
	tb.Helper()
	if out := c.TryInit(tb, "--out", filepath.Join(c.dir, "platform_admin.key")); out.Code != 0 {
		tb.Fatalf("cluster init: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
}

// KeepAdminKey makes AdminKey return key, where a test has created the cluster itself.
func (c *Cluster) KeepAdminKey(tb testing.TB, key string) {
	tb.Helper()
	if err := os.WriteFile(filepath.Join(c.dir, "platform_admin.key"), []byte(key), 0o600); err != nil {
		tb.Fatal(err)
	}
}

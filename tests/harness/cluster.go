package harness

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nexixai/agentos/tests/ports"
)

// Cluster is a cluster whose nodes are started individually, as an operator would do on separate machines: the first with
// --init, the others with a join token.
type Cluster struct {
	tb      testing.TB
	binary  string
	dir     string
	starter *Starter
	// Organization is the organisation that the cluster belongs to.
	Organization string
	Nodes        []*Node
	// secret is the file of the join secret of a standing cluster; see NewSecretCluster.
	secret string
	// apiTLS verifies the API of a cluster in mode prod; see Site.
	apiTLS *tls.Config
	// env has further environment variables of the nodes.
	env []string
}

// Node is one node of a Cluster.
type Node struct {
	Name string // stack ID
	// Host is the address it listens on, and Port the first of its five consecutive ports.
	Host string
	Port int
	// Machine is the machine that the node runs on; nil means the network namespace of this process. On a Machine, the API
	// listens on the machine's own loopback.
	Machine *Host
	DataDir string
	// Binary is the path of the node's binary.
	Binary string
	// Join lists the addresses that a node of a standing cluster is started with; "" means those of all its nodes.
	Join    string
	process *Process
	args    []string
	c       *Cluster
}

// NewCluster starts a cluster of count nodes on loopback, and waits until they are ready and up to five of them are voters. The
// nodes are killed at the end of the test.
func NewCluster(tb testing.TB, binary string, starter *Starter, count int, args ...string) *Cluster {
	tb.Helper()
	c := &Cluster{tb: tb, binary: binary, dir: tb.TempDir(), starter: starter, Organization: "acme"}
	for i := range count {
		c.AddNode(tb, fmt.Sprintf("stk_n%d", i+1), args...)
	}
	c.AwaitVoters(tb, min(count, 5))
	return c
}

// NewClusterOn is like NewCluster, with one node on each machine of a network.
func NewClusterOn(tb testing.TB, binary string, starter *Starter, n *Network, args ...string) *Cluster {
	tb.Helper()
	c := NewOrganization(tb, binary, starter, "acme")
	for i, h := range n.Hosts {
		c.AddNodeOn(tb, h, fmt.Sprintf("stk_n%d", i+1), args...)
	}
	c.AwaitVoters(tb, min(len(n.Hosts), 5))
	return c
}

// NewOrganization returns the cluster of an organisation, without any nodes yet.
func NewOrganization(tb testing.TB, binary string, starter *Starter, organization string) *Cluster {
	tb.Helper()
	return &Cluster{tb: tb, binary: binary, dir: tb.TempDir(), starter: starter, Organization: organization}
}

// AddNodeOn is like AddNode, but starts the node on machine h.
func (c *Cluster) AddNodeOn(tb testing.TB, h *Host, name string, args ...string) *Node {
	tb.Helper()
	n := c.PlaceNode(h, name, args...)
	n.Launch(tb)
	n.AwaitReady(tb)
	return n
}

// PlaceNode adds a node on machine h without starting it.
func (c *Cluster) PlaceNode(h *Host, name string, args ...string) *Node {
	n := &Node{Name: name, Host: h.Addr, Port: 8420, Machine: h, Binary: c.binary, args: args, c: c, DataDir: filepath.Join(c.dir, name)}
	c.Nodes = append(c.Nodes, n)
	return n
}

// AddNode starts another node with this name. The first node creates the cluster.
func (c *Cluster) AddNode(tb testing.TB, name string, args ...string) *Node {
	tb.Helper()
	port, err := ports.Free(5)
	if err != nil {
		tb.Fatal(err)
	}
	n := &Node{Name: name, Host: "127.0.0.1", Port: port, Binary: c.binary, args: args, c: c}
	n.DataDir = filepath.Join(c.dir, name)
	c.Nodes = append(c.Nodes, n)
	n.Launch(tb)
	n.AwaitReady(tb)
	return n
}

// Launch starts the node's process, with --init or --join if its data directory is new.
func (n *Node) Launch(tb testing.TB) {
	tb.Helper()
	addr := func(i int) string { return fmt.Sprintf("%s:%d", n.Host, n.Port+i) }
	own := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", n.Port+i) }
	argv := []string{
		n.Binary, "node", "run", "--timing=fast", "--data-dir=" + n.DataDir, "--stack-id=" + n.Name,
		"--api-listen=" + own(0), "--federation-listen=" + addr(1), "--cluster-listen=" + addr(2), "--gossip-listen=" + addr(3), "--admin-listen=" + own(4),
	}
	argv = append(argv, n.args...)
	if n.c.secret != "" {
		argv = append(argv, n.standing()...)
	} else if _, err := os.Stat(filepath.Join(n.DataDir, "trust", "node.crt")); err != nil {
		if others := n.c.others(n); len(others) == 0 {
			argv = append(argv, "--init", "--organization="+n.c.Organization)
		} else {
			var addresses []string
			for _, o := range others {
				addresses = append(addresses, fmt.Sprintf("%s:%d", o.Host, o.Port+2))
			}
			token := "--join-token=" + n.c.Token(tb)
			if n.c.apiTLS != nil { // prod takes no secret on the command line
				token = "--join-token-file=" + writeFile(tb, n.c.dir, n.Name+".token", strings.TrimPrefix(token, "--join-token="))
			}
			argv = append(argv, "--join="+strings.Join(addresses, ","), token)
		}
	}
	if n.Machine != nil {
		argv = append([]string{"ip", "netns", "exec", n.Machine.Netns}, argv...)
	}
	n.process = n.c.starter.Launch(tb, n.c.dir, n.c.env, argv)
}

// others returns the running nodes other than n.
func (c *Cluster) others(n *Node) []*Node {
	var out []*Node
	for _, o := range c.Nodes {
		if o != n && o.Running() {
			out = append(out, o)
		}
	}
	return out
}

// Running reports whether the node's process is running.
func (n *Node) Running() bool {
	if n.process == nil {
		return false
	}
	select {
	case <-n.process.Done():
		return false
	default:
		return true
	}
}

// Pid returns the PID of the node's process.
func (n *Node) Pid() int { return n.process.Pid() }

// Output returns what the node's process has printed.
func (n *Node) Output() string { return n.process.Output() }

// Kill kills the node's process with SIGKILL and waits for its end.
func (n *Node) Kill(tb testing.TB) {
	tb.Helper()
	n.process.Signal(tb, syscall.SIGKILL)
	<-n.process.Done()
}

// Signal sends sig to the node's process.
func (n *Node) Signal(tb testing.TB, sig syscall.Signal) { n.process.Signal(tb, sig) }

// Freeze sends SIGSTOP, and waits until all threads of the node have stopped. Until then, the node may
// still begin to read a request.
func (n *Node) Freeze(tb testing.TB) {
	tb.Helper()
	n.Signal(tb, syscall.SIGSTOP)

	var err error = unix.EINTR
	for errors.Is(err, unix.EINTR) {
		err = unix.Waitid(unix.P_PID, n.process.Pid(), new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
	}
	if err != nil {
		tb.Fatalf("wait for %s to stop: %v", n.Name, err)
	}
}

// Stop terminates the node's process with SIGTERM and returns its exit code.
func (n *Node) Stop(tb testing.TB) int {
	tb.Helper()
	n.process.Signal(tb, syscall.SIGTERM)
	return n.process.Wait(tb, 45*time.Second)
}

// AwaitReady waits until the node is ready for requests.
func (n *Node) AwaitReady(tb testing.TB) {
	tb.Helper()
	cl := n.Client("")
	defer cl.Close()
	if err := cl.AwaitReady(time.Minute); err != nil {
		tb.Fatalf("%v\n%s", err, tail(n.Output(), 4000))
	}
}

// Client returns an API client for the node that uses key.
func (n *Node) Client(key string) *Client {
	if n.c.apiTLS != nil {
		return n.prodClient(key)
	}
	if n.Machine != nil {
		return n.Machine.Client(n.URL(), key)
	}
	return NewClient(n.URL(), key)
}

// URL returns the URL of the node's API.
func (n *Node) URL() string { return fmt.Sprintf("http://127.0.0.1:%d", n.Port) }

// AdminURL returns the URL of the node's admin listener.
func (n *Node) AdminURL() string { return fmt.Sprintf("http://127.0.0.1:%d", n.Port+4) }

// ClusterAddr returns the address at which the other members dial the node.
func (n *Node) ClusterAddr() string { return fmt.Sprintf("%s:%d", n.Host, n.Port+2) }

// Wipe deletes the node's data directory. The node must not be running.
func (n *Node) Wipe(tb testing.TB) {
	tb.Helper()
	if err := os.RemoveAll(n.DataDir); err != nil {
		tb.Fatal(err)
	}
}

// AdminKey returns the platform administrator's API key.
func (c *Cluster) AdminKey(tb testing.TB) string {
	tb.Helper()
	raw, err := os.ReadFile(filepath.Join(c.Nodes[0].DataDir, "platform_admin.key"))
	if err != nil {
		raw, err = os.ReadFile(filepath.Join(c.dir, "platform_admin.key")) // saved earlier, in case the node was wiped
	}
	if err != nil {
		tb.Fatal(err)
	}
	key := strings.TrimSpace(string(raw))
	_ = os.WriteFile(filepath.Join(c.dir, "platform_admin.key"), raw, 0o600)
	return key
}

// Admin returns a client for node i with the administrator's key.
func (c *Cluster) Admin(tb testing.TB, i int) *Client {
	tb.Helper()
	return c.Nodes[i].Client(c.AdminKey(tb))
}

// Token creates a join token through any node that responds.
func (c *Cluster) Token(tb testing.TB) string {
	tb.Helper()
	var last Answer
	creates := func(n *Node) bool {
		if !n.Running() {
			return false
		}
		cl := n.Client(c.AdminKey(tb))
		defer cl.Close()
		last, _ = cl.Try(context.Background(), "POST", "/v1/admin/cluster/join-tokens", `{"ttl_seconds":600,"uses":1}`)
		return last.Status == 201
	}
	if !Poll(time.Minute, 50*time.Millisecond, func() bool { return slices.ContainsFunc(c.Nodes, creates) }) {
		tb.Fatalf("no node makes a join token: %d %s", last.Status, last.Body)
	}
	return last.Str("join_token.token")
}

// Describe returns node i's view of the cluster.
func (c *Cluster) Describe(tb testing.TB, i int) Answer {
	tb.Helper()
	return c.Admin(tb, i).Want(tb, 200, "GET", "/v1/admin/cluster", nil)
}

// AwaitVoters waits until every running node reports count living voters and a leader.
func (c *Cluster) AwaitVoters(tb testing.TB, count int) {
	tb.Helper()
	var last Answer
	if !Poll(time.Minute, 50*time.Millisecond, func() bool {
		for i, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			var err error
			last, err = c.Admin(tb, i).Try(context.Background(), "GET", "/v1/admin/cluster", nil)
			if err != nil || last.Str("cluster.leader") == "" || voters(last) != count {
				return false
			}
		}
		return true
	}) {
		for _, n := range c.Nodes {
			tb.Logf("the log of %s (running: %t) ends:\n%s", n.Name, n.Running(), tail(n.Output(), 4000))
		}
		tb.Fatalf("there are not %d living voters: %s", count, last.Body)
	}
}

func voters(a Answer) (n int) {
	members, _ := a.At("cluster.members").([]any)
	for i := range members {
		at := fmt.Sprintf("cluster.members.%d.", i)
		if a.Str(at+"role") == "voter" && a.Str(at+"status") == "alive" {
			n++
		}
	}
	return n
}

// Leader waits until a running node reports a leader that is running, and returns the leader.
func (c *Cluster) Leader(tb testing.TB) *Node {
	tb.Helper()
	var leader *Node
	if !Poll(time.Minute, 20*time.Millisecond, func() bool {
		for i, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			a, err := c.Admin(tb, i).Try(context.Background(), "GET", "/v1/admin/cluster", nil)
			if err != nil {
				continue
			}
			for _, o := range c.Nodes {
				if o.Name == a.Str("cluster.leader") && o.Running() {
					leader = o
					return true
				}
			}
		}
		return false
	}) {
		tb.Fatal("the cluster has no leader")
	}
	return leader
}

// Follower returns a running node that is not the leader.
func (c *Cluster) Follower(tb testing.TB) *Node {
	tb.Helper()
	leader := c.Leader(tb)
	for _, n := range c.Nodes {
		if n != leader && n.Running() {
			return n
		}
	}
	tb.Fatal("there is no follower")
	return nil
}

// Equal waits until all running nodes have applied the same index and report the same hash.
func (c *Cluster) Equal(tb testing.TB) {
	tb.Helper()
	var last string
	if !Poll(30*time.Second, 50*time.Millisecond, func() bool {
		a := c.Describe(tb, c.running())
		members, _ := a.At("cluster.members").([]any)
		last = string(a.Body)
		index, hash := "", ""
		for i := range members {
			at := fmt.Sprintf("cluster.members.%d.", i)
			if a.Str(at+"status") != "alive" {
				continue
			}
			here := fmt.Sprint(a.At(at + "applied_index"))
			if index == "" {
				index, hash = here, a.Str(at+"hash")
			}
			if here != index || a.Str(at+"hash") != hash {
				return false
			}
		}
		return index != ""
	}) {
		tb.Fatalf("the replicas do not agree: %s", last)
	}
}

func (c *Cluster) running() int {
	for i, n := range c.Nodes {
		if n.Running() {
			return i
		}
	}
	return 0
}

// Clients returns a client with this key for every node, in order.
func (c *Cluster) Clients(key string) []*Client {
	var out []*Client
	for _, n := range c.Nodes {
		out = append(out, n.Client(key))
	}
	return out
}

// EachRunning calls do for all running nodes concurrently, and waits for the calls to return.
func (c *Cluster) EachRunning(do func(n *Node)) {
	var wg sync.WaitGroup
	for _, n := range c.Nodes {
		if n.Running() {
			wg.Go(func() { do(n) })
		}
	}
	wg.Wait()
}

// Wait waits until the node's process exits by itself, and returns its exit code.
func (n *Node) Wait(tb testing.TB) int {
	tb.Helper()
	return n.process.Wait(tb, time.Minute)
}

// MoveTo moves a node to another machine. The node must not be running.
func (n *Node) MoveTo(h *Host) { n.Machine, n.Host = h, h.Addr }

// Restored adds a node without starting it, so that the test can fill its data directory first.
func (c *Cluster) Restored(tb testing.TB, name string, args ...string) *Node {
	tb.Helper()
	port, err := ports.Free(5)
	if err != nil {
		tb.Fatal(err)
	}
	n := &Node{Name: name, Host: "127.0.0.1", Port: port, Binary: c.binary, args: args, c: c, DataDir: filepath.Join(c.dir, name)}
	c.Nodes = append(c.Nodes, n)
	return n
}

// FederationAddr returns the address of the node's federation listener.
func (n *Node) FederationAddr() string { return fmt.Sprintf("%s:%d", n.Host, n.Port+1) }

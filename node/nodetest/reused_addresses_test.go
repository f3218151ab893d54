package nodetest_test

import (
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// movingCluster is a cluster whose members change their addresses.
type movingCluster struct {
	*nodetest.Cluster
	t      *testing.T
	chance *rand.Rand
	key    string
	joinAt string // the address at which the next empty node joins
}

// TestAddresses_Reused hands the members each other's addresses at random: while all return, while one
// loses its disk, and while one stays dead. Raft refuses two servers with one address, which must not
// stop the changes of the membership.
//
// Requirements: N3.
func TestAddresses_Reused(t *testing.T) {
	t.Parallel()
	c := newMovingCluster(t)

	for range form.Pick(1, 8) {
		c.permute(nil)
		c.awaitVoters()

		emptied := c.Node(c.chance.IntN(3))
		c.permute(emptied)
		if err := os.RemoveAll(emptied.Dir()); err != nil {
			t.Fatal(err)
		}
		c.join(emptied)
	}

	// The member list keeps the last address of a dead member, which another member now has.
	dead := c.Node(c.chance.IntN(3))
	lastHost := dead.Host()
	c.permute(dead)

	further := c.AddNode()
	further.MoveTo(dead.Host())
	dead.MoveTo(lastHost)
	c.join(further)

	leader := c.WaitLeader()
	leader.Stop()
	if got, want := raftAddresses(t, leader), c.addresses(); !maps.Equal(got, want) {
		t.Errorf("Raft's configuration is %v, want the member list %v", got, want)
	}
}

func newMovingCluster(t *testing.T) *movingCluster {
	c := &movingCluster{t: t, chance: seed.Rand(t)}
	c.Cluster = nodetest.New(t, 3, func(o *node.Options) {
		if o.JoinToken != "" && c.joinAt != "" {
			o.Join = []string{c.joinAt}
		}
	})

	key, err := os.ReadFile(filepath.Join(c.Node(0).Dir(), node.PlatformKeyName))
	if err != nil {
		t.Fatal(err)
	}
	c.key = strings.TrimSpace(string(key))
	return c
}

// permute permutes the nodes' addresses, and restarts the nodes that move. absent, unless nil, always
// loses its address to another node, and stays stopped.
func (c *movingCluster) permute(absent *nodetest.Node) {
	nodes := c.Nodes()
	var before []string
	for _, n := range nodes {
		before = append(before, n.Host())
	}

	mustMove := slices.Index(nodes, absent)
	if absent == nil {
		mustMove = c.chance.IntN(len(nodes))
	}
	after := slices.Clone(before)
	for after[mustMove] == before[mustMove] {
		c.chance.Shuffle(len(after), func(i, j int) { after[i], after[j] = after[j], after[i] })
	}
	c.t.Logf("the addresses %v become %v", before, after)

	for i, n := range nodes {
		if after[i] != before[i] {
			n.Stop()
			n.MoveTo(after[i])
		}
	}

	var started sync.WaitGroup // a node's start waits for a leader
	for _, n := range nodes {
		if n != absent && n.Node() == nil {
			started.Go(n.Restart)
		}
	}
	started.Wait()
}

// ask repeats a question to a running node until it returns true.
func (c *movingCluster) ask(question func(context.Context, *client.Client) bool) bool {
	running := c.Node(slices.IndexFunc(c.Nodes(), func(n *nodetest.Node) bool { return n.Node() != nil }))
	c.joinAt = running.ClusterAddr()

	connections := new(http.Transport)
	defer connections.CloseIdleConnections()
	api, err := client.New(client.Options{BaseURL: running.URL(), Key: c.key, HTTP: &http.Client{Transport: connections}})
	if err != nil {
		c.t.Fatal(err)
	}

	return harness.Poll(time.Minute, 50*time.Millisecond, func() bool { return question(c.t.Context(), api) })
}

// join lets an empty node join, and waits for its vote.
func (c *movingCluster) join(n *nodetest.Node) {
	var token *client.JoinToken
	var err error
	created := c.ask(func(ctx context.Context, api *client.Client) bool {
		token, err = api.CreateJoinToken(ctx, time.Hour, 1)
		return err == nil
	})
	if !created {
		c.t.Fatal(err)
	}

	n.Join(token.Token)
	c.awaitVoters()
}

// awaitVoters waits until the member list has each node's address, and exactly the running nodes vote.
func (c *movingCluster) awaitVoters() {
	type row struct {
		address string
		votes   bool
	}
	got := make(map[string]row)
	want := make(map[string]row)
	for _, n := range c.Nodes() {
		want[n.Name] = row{n.ClusterAddr(), n.Node() != nil}
	}

	listed := c.ask(func(ctx context.Context, api *client.Client) bool {
		described, err := api.Cluster(ctx)
		if err != nil {
			return false
		}
		for _, m := range described.Members {
			got[m.StackID] = row{m.ClusterAddr, m.Role == "voter"}
		}
		return maps.Equal(got, want)
	})
	if !listed {
		c.t.Fatalf("the members are %v, want %v", got, want)
	}
}

// addresses returns the nodes' cluster addresses by stack id.
func (c *movingCluster) addresses() map[string]string {
	addresses := make(map[string]string)
	for _, n := range c.Nodes() {
		addresses[n.Name] = n.ClusterAddr()
	}
	return addresses
}

// raftAddresses reads Raft's configuration from a stopped node, and returns the addresses by stack id.
func raftAddresses(t *testing.T, n *nodetest.Node) map[string]string {
	t.Helper()

	var identity struct {
		ServerID  string `json:"server_id"`
		ClusterID string `json:"cluster_id"`
	}
	text, err := os.ReadFile(filepath.Join(n.Dir(), "node.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &identity); err != nil {
		t.Fatal(err)
	}

	store, err := replica.Open(replica.Options{
		Dir: filepath.Join(n.Dir(), "store"), ServerID: identity.ServerID, ClusterID: identity.ClusterID,
		Registry: storage.NewRegistry(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if err := store.Start(t.Context()); err != nil {
		t.Fatal(err)
	}

	addresses := make(map[string]string)
	for _, server := range store.Configuration() {
		name := cluster.StackOf(server.ID)
		if addresses[name] != "" {
			t.Errorf("Raft's configuration has two servers of %s", name)
		}
		addresses[name] = server.Address
	}
	return addresses
}

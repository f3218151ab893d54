package cluster_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// newLeader is how soon a cluster must have a leader after all of its nodes have come back with other addresses.
// Only the long form, which runs alone, checks it.
const newLeader = 5 * time.Second

// moveAll stops all nodes, calls move for each, starts them all at once, and waits until they have a leader and take writes. It
// returns how long the leader took.
func moveAll(t *testing.T, c *harness.Cluster, move func(i int, n *harness.Node)) time.Duration {
	t.Helper()
	c.EachRunning(func(n *harness.Node) { n.Kill(t) })
	for i, n := range c.Nodes {
		move(i, n)
	}
	var started sync.WaitGroup
	for _, n := range c.Nodes {
		started.Go(func() { n.Launch(t) })
	}
	started.Wait()
	began := time.Now()
	admin := c.Admin(t, 0)
	defer admin.Close()
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		a, err := admin.Try(t.Context(), "GET", "/v1/admin/cluster", nil)
		return err == nil && a.Status == 200 && a.Str("cluster.leader") != ""
	}) {
		t.Fatalf("no leader after all addresses have changed:\n%s", c.Nodes[0].Output())
	}
	return time.Since(began)
}

// stillWorks checks that all nodes vote at their new addresses, that a run made before is there, and that another one ends.
func stillWorks(t *testing.T, c *harness.Cluster, tn *harness.Tenant, kept string) {
	t.Helper()
	for _, n := range c.Nodes {
		n.AwaitReady(t)
	}
	c.AwaitVoters(t, len(c.Nodes))
	for _, n := range c.Nodes {
		at := n.Client(tn.Key)
		at.Journal(t, kept)
		at.Journal(t, at.Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/say on", nil)).Str("run.run_id"))
	}
	c.Equal(t)
}

// listed waits until the member list contains these cluster addresses.
func listed(t *testing.T, c *harness.Cluster, want func(n *harness.Node) string) {
	t.Helper()
	var last string
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		a := c.Describe(t, 0)
		last = string(a.Body)
		for _, n := range c.Nodes {
			if !strings.Contains(last, fmt.Sprintf("%q", want(n))) {
				return false
			}
		}
		return true
	}) {
		t.Errorf("the member list hasn't learned the new addresses: %s", last)
	}
}

// TestAddresses_AllChange gives all nodes of a cluster other IP addresses while they are stopped. The nodes know each other by
// address only, and every address that they have stored is wrong. They have to find each other by what --join lists.
//
// Requirements: N3.
func TestAddresses_AllChange(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := tn.Create(t, "/say kept", nil)
	tn.Journal(t, kept)
	for round := range 2 {
		host := func(i int) string { return fmt.Sprintf("127.0.%d.%d", round+1, i+1) }
		var addresses []string
		for i, n := range c.Nodes {
			addresses = append(addresses, fmt.Sprintf("%s:%d", host(i), n.Port+2))
		}
		if round == 1 {
			addresses = addresses[:1] // the others are found through this one
		}
		took := moveAll(t, c, func(i int, n *harness.Node) {
			n.Readdress(host(i), "--timing=standard", "--join="+strings.Join(addresses, ","))
		})
		t.Logf("round %d: a leader after %v", round, took.Round(time.Millisecond))
		if form.Long() && took > newLeader {
			t.Errorf("round %d: a leader after %v, want at most %v", round, took, newLeader)
		}
		stillWorks(t, c, tn, kept)
		listed(t, c, (*harness.Node).ClusterAddr)
	}
}

// TestAddresses_Exchanged lets two nodes take over each other's addresses. An address alone must not decide who votes there,
// and a further node must be able to join.
//
// Requirements: N3.
func TestAddresses_Exchanged(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := tn.Create(t, "/say kept", nil)
	tn.Journal(t, kept)
	ports := []int{c.Nodes[1].Port, c.Nodes[2].Port, c.Nodes[0].Port}
	took := moveAll(t, c, func(i int, n *harness.Node) { n.Port = ports[i] })
	t.Logf("a leader after %v", took.Round(time.Millisecond))
	stillWorks(t, c, tn, kept)
	listed(t, c, (*harness.Node).ClusterAddr)

	c.AddNode(t, "stk_n4")

	// The status and the alert take the leader's tasks from the same list as the metrics.
	admin := harness.NewClient(c.Leader(t).AdminURL(), "")
	defer admin.Close()

	const want = `agentos_leader_task_stalled{task="members"} 0`
	if metrics := admin.Want(t, 200, "GET", "/metrics", nil).Body; !strings.Contains(string(metrics), want) {
		t.Errorf("the leader's metrics lack %s", want)
	}
}

// TestAddresses_Names moves a cluster from addresses to names by restarting one node after the other, and then gives all nodes other
// IP addresses while the names stay. At last, a name resolves only after its node has started, and changes while the node runs.
//
// Requirements: N3.
func TestAddresses_Names(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := tn.Create(t, "/say kept", nil)
	tn.Journal(t, kept)
	hosts := harness.NewHosts(t)
	call := func(n *harness.Node, host string) {
		hosts.At[n.Name+".acme.test"] = host
		hosts.Save(t)
		args := []string{"--timing=standard"}
		for i, what := range []string{"federation", "cluster", "gossip"} {
			port := n.Port + 1 + i
			args = append(args, fmt.Sprintf("--%s-listen=:%d", what, port), fmt.Sprintf("--%s-advertise=%s.acme.test:%d", what, n.Name, port))
		}
		n.Readdress(host, args...)
	}
	for _, n := range c.Nodes {
		n.Stop(t)
		call(n, n.Host)
		n.Launch(t)
		n.AwaitReady(t)
	}
	c.AwaitVoters(t, 3)
	for round := range 2 {
		took := moveAll(t, c, func(i int, n *harness.Node) { call(n, fmt.Sprintf("127.0.%d.%d", round+1, i+1)) })
		t.Logf("round %d: a leader after %v", round, took.Round(time.Millisecond))
		if form.Long() && took > newLeader {
			t.Errorf("round %d: a leader after %v, want at most %v", round, took, newLeader)
		}
		stillWorks(t, c, tn, kept)
	}

	// The name of a container often appears seconds after its process has started.
	late := c.Follower(t)
	late.Stop(t)
	delete(hosts.At, late.Name+".acme.test")
	hosts.Save(t)
	late.Launch(t)
	// It starts all the same, but the leader may not reach it until the name is back.
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool { return strings.Contains(late.Output(), `"msg":"ready"`) }) {
		t.Fatalf("the node doesn't start without its name:\n%s", late.Output())
	}
	for _, host := range []string{"10.77.0.1", "10.77.0.2"} { // gossip would replace an address of 127.0.0.0/8
		if out := harness.Command(t, bound, "", nil, "ip", "addr", "add", host+"/32", "dev", "lo"); out.Code != 0 {
			t.Fatalf("adding the address %s: %s", host, out.Stderr)
		}

		call(late, host)
		if !harness.Poll(bound, 100*time.Millisecond, func() bool { return strings.Contains(late.Output(), `"address":"`+host+":") }) {
			t.Fatalf("gossip doesn't take the address %s, which the node's name has now:\n%s", host, late.Output())
		}
		gossipers(t, c, 3)
	}
	late.AwaitReady(t)
	c.AwaitVoters(t, 3)
	c.Equal(t)
}

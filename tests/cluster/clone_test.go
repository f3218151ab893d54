package cluster_test

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// awaitRefusal waits until a process ends because another one has its identity, and until that one reports it.
func awaitRefusal(t *testing.T, second, holder *harness.Node) {
	t.Helper()
	if code := second.Wait(t); code != 5 || !strings.Contains(second.Output(), "node "+holder.Name+": it is already running") {
		t.Fatalf("the second process exits with %d:\n%s", code, second.Output())
	}
	if !holder.Shows(t, "A second process is using the identity of node "+holder.Name, "agentos_duplicate_identities 1") {
		t.Errorf("%s doesn't report the second process:\n%s", holder.Name, holder.Output())
	}
}

// TestClone_WhileOriginalAnswers starts a copy of a follower, which reaches its original, and a copy of
// the leader, which is cut off at first and then reaches only the other members. Neither takes over an
// address, a vote, the leadership, the gossip entry or a run.
//
// Requirements: N3, N6.
func TestClone_WhileOriginalAnswers(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 3)
	c := harness.NewClusterOn(t, suite.Binary(t), &starter, network)
	tn, spare := harness.NewTenant(t, c.Admin(t, 0), nil), network.AddHost(t)
	leader, follower := c.Leader(t), c.Follower(t)
	first, second := follower.CloneOn(t, spare), leader.CloneOn(t, spare)
	c.AwaitVoters(t, 3)
	var runs []string
	for _, at := range c.Clients(tn.Key) {
		runs = append(runs, at.Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/wait 5s\n/say done", nil)).Str("run.run_id"))
	}

	first.Launch(t)
	awaitRefusal(t, first, follower)

	spare.Block(leader.Machine)
	spare.Isolate()
	second.Launch(t)
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return strings.Contains(second.Output(), `"msg":"ready"`) }) {
		t.Fatalf("the copy that is cut off doesn't start:\n%s", second.Output())
	}
	spare.Rejoin()
	awaitRefusal(t, second, leader)

	for _, run := range runs {
		if events := tn.Journal(t, run); events[len(events)-1].Type != "agentos.run.completed" {
			t.Errorf("%s ends with %s", run, events[len(events)-1].Raw)
		}
	}
	c.AwaitVoters(t, 3)
	c.Equal(t)
	for _, n := range c.Nodes {
		if out := n.Output(); strings.Contains(out, `"address":"`+spare.Addr+`:8422"}`) || strings.Contains(out, "another process is using this node's id") {
			t.Errorf("a copy has taken the address or the session of a member:\n%s", out)
		}
		if !harness.Poll(bound, 100*time.Millisecond, func() bool { return n.Shows(t, "", `agentos_gossip_members{state="alive"} 3`) }) {
			t.Errorf("%s misses a member in gossip", n.Name)
		}
	}
	listed(t, c, (*harness.Node).ClusterAddr)
}

// TestClone_OriginalReturns lets a copy take the place of a member that is down, which is a move. The
// original is then the second process, whether it is restarted or was only suspended.
//
// Requirements: N3.
func TestClone_OriginalReturns(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 3)
	c := harness.NewClusterOn(t, suite.Binary(t), &starter, network)
	tn, spare := harness.NewTenant(t, c.Admin(t, 0), nil), network.AddHost(t)
	takeOver := func(clone *harness.Node) {
		t.Helper()
		c.Nodes[2] = clone
		clone.Launch(t)
		clone.AwaitReady(t)
		listed(t, c, (*harness.Node).ClusterAddr)
		c.AwaitVoters(t, 3)
	}
	original := c.Nodes[2]
	original.Kill(t)
	clone := original.CloneOn(t, spare)
	takeOver(clone)
	original.Launch(t)
	awaitRefusal(t, original, clone)

	next := clone.CloneOn(t, original.Machine)
	clone.Signal(t, syscall.SIGSTOP)
	takeOver(next)
	clone.Signal(t, syscall.SIGCONT)
	awaitRefusal(t, clone, next)

	tn.Client = next.Client(tn.Key)
	tn.Journal(t, tn.Create(t, "/say done", nil))
	c.Equal(t)
}

// TestClone_SingleNode starts a copy of a single node while the original can't answer. When the two can
// reach each other, the one that came later exits, so that schedules and runs don't execute twice.
//
// Requirements: N3.
func TestClone_SingleNode(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 1)
	c := harness.NewClusterOn(t, suite.Binary(t), &starter, network)
	original, spare := c.Nodes[0], network.AddHost(t)

	unreachable := original.CloneOn(t, spare)
	spare.Block(original.Machine)
	unreachable.Launch(t)
	unreachable.AwaitReady(t)
	spare.Unblock(original.Machine)
	awaitRefusal(t, unreachable, original)

	original.Stop(t)
	moved := original.CloneOn(t, spare)
	for range 2 { // the former address outlasts a restart
		moved.Launch(t)
		moved.AwaitReady(t)
		original.Launch(t)
		awaitRefusal(t, original, moved)
		moved.Stop(t)
	}
}

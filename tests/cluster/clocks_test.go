package cluster_test

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestClocks_OneIsWrong gives one member a wrong clock, by a restart or by a step, as a follower or
// as the leader, and then holds elections. Without the guard, such a leader deletes the day's runs.
//
// Requirements: N3, Q3.
func TestClocks_OneIsWrong(t *testing.T) {
	t.Parallel()
	chance := seeded(t)
	c := newClockedCluster(t, 3)

	offsets := []struct {
		ahead time.Duration
		text  string
	}{
		{45 * day, "45 days ahead"},
		{-2 * time.Hour, "2 h behind"},
		{10 * time.Minute, "10 min ahead"},
		{20 * year, "7300 days ahead"},
		{-3 * year, "1095 days behind"},
		{40 * time.Second, "40 s ahead"},
		{-20 * time.Second, "20 s behind"},
	}
	others := offsets[1:]
	chance.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })

	shift := chance.IntN(4)
	for round := range form.Pick(4, 28) {
		offset := offsets[round%len(offsets)]
		steps := (round+shift)%2 == 0
		leads := (round+shift)%4 < 2
		t.Logf("round %d: %s, by a step: %t, as the leader: %t", round, offset.text, steps, leads)

		wrong := c.Leader(t)
		if !leads {
			wrong = c.Follower(t)
		}
		right := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == wrong })
		chance.Shuffle(2, func(i, j int) { right[i], right[j] = right[j], right[i] })

		underWay := wrong.Client(c.key).Ask(t, c.tenant.Agent, "/wait 1s\n/say late")
		if steps {
			c.step(wrong, offset.ahead)
		} else {
			c.restart(wrong, offset.ahead)
		}

		for _, n := range c.Nodes {
			c.awaitWarning(n, "Member "+wrong.Name+" is not ready", "wrong clock: "+offset.text)
		}
		c.wantOutOfService(wrong)
		c.wantCompleted(right[0].Client(c.key), underWay)

		transfer := harness.JSON(`{"stack_id":%q}`, wrong.Name)
		right[0].Client(c.AdminKey(t)).Want(t, 409, "POST", "/v1/admin/cluster:transfer-leader", transfer)

		const handedOver = "most voters have another time"
		before := strings.Count(wrong.Output(), handedOver)
		down, survivor := c.elect(wrong)
		survivor.AwaitReady(t)
		c.complete(survivor)
		if !harness.Poll(bound, 20*time.Millisecond, func() bool { return strings.Count(wrong.Output(), handedOver) > before }) {
			t.Fatalf("%s has not won the election and handed over", wrong.Name)
		}

		c.restart(down, 0)
		down.AwaitReady(t)
		c.complete(down)

		c.step(wrong, 0)
		wrong.AwaitReady(t)
		c.AwaitVoters(t, 3)
		c.complete(wrong)
		c.wantKept(wrong, c.key)
		c.wantNoScheduledRun(wrong)

		if got := c.warnings(wrong); len(got) > 0 {
			t.Fatalf("got %q after the repair, want no warning about clocks", got)
		}
		if leaf := wrong.Certificate(t).Leaf; leaf.NotBefore.After(time.Now()) || leaf.NotAfter.Before(time.Now()) {
			t.Fatalf("got a certificate from %v to %v, want a valid one", leaf.NotBefore, leaf.NotAfter)
		}
	}
}

// wantOutOfService checks that a member refuses clients for its clock, and not for their keys.
func (c *clockedCluster) wantOutOfService(n *harness.Node) {
	c.t.Helper()
	user := n.Client(c.key)

	for _, a := range []harness.Answer{
		user.Do(c.t, "GET", "/readyz", nil),
		user.Do(c.t, "GET", "/v1/files/"+c.file, nil),
		user.Do(c.t, "POST", "/v1/agents/"+c.tenant.Agent+"/runs", harness.Question("/say refused")),
	} {
		if a.Status != 503 || !strings.Contains(string(a.Body), "wrong clock") {
			c.t.Errorf("got %d %s, want 503 and the clock as the cause", a.Status, a.Body)
		}
	}
}

// TestClocks_Innocent tries what looks like a wrong clock, but is none. Nobody may be taken out of
// service, and expired data has to be deleted.
//
// Requirements: N3.
func TestClocks_Innocent(t *testing.T) {
	t.Parallel()
	c := newClockedCluster(t, 3)

	c.step(c.Leader(t), 2*time.Second)
	c.step(c.Follower(t), -2*time.Second)
	c.wantSilence()

	paused := c.Leader(t)
	paused.Signal(t, syscall.SIGSTOP)
	<-time.After(form.Pick(2*time.Second, 30*time.Second))
	paused.Signal(t, syscall.SIGCONT)
	c.AwaitVoters(t, 3)
	c.wantSilence()

	c.EachRunning(func(n *harness.Node) { n.Kill(t) })
	for _, n := range c.Nodes {
		c.restart(n, year)
	}
	c.AwaitVoters(t, 3)
	c.wantSilence()
	c.awaitDeletion(c.Nodes[0])
}

// TestClocks_NoMajority lets the clocks of the two running voters disagree, with the leader's ahead.
// Both serve, credentials expire, and nothing is deleted by its age until the clocks agree.
//
// Requirements: N3.
func TestClocks_NoMajority(t *testing.T) {
	t.Parallel()
	c := newClockedCluster(t, 2)
	leader, follower := c.Leader(t), c.Follower(t)

	c.step(leader, 45*day)
	c.awaitWarning(leader, "The clock of "+follower.Name+" is 45 days behind", "Deletions by age wait")
	c.awaitWarning(follower, "The clock of "+leader.Name+" is 45 days ahead", "Deletions by age wait")

	follower.AwaitReady(t)
	leader.AwaitReady(t)
	c.complete(leader)
	leader.Client(c.key).Want(t, 401, "GET", "/v1/runs", nil)
	c.wantKeptForAWhile(follower)

	c.step(follower, 45*day)
	c.awaitDeletion(leader)
}

// TestClocks_SingleNode moves a single node's clock ahead, by a step, a restart and a recovery. Up to
// a day, the node believes the clock.
//
// Requirements: N3.
func TestClocks_SingleNode(t *testing.T) {
	t.Parallel()
	c := newClockedCluster(t, 1)
	n := c.Nodes[0]

	twice := func(n *harness.Node, ahead time.Duration) {
		c.step(n, ahead)
		c.complete(n)
		c.restart(n, ahead)
	}
	recovered := func(n *harness.Node, ahead time.Duration) {
		n.Kill(t)
		agentos(t, "cluster", "recover", "--data-dir", n.DataDir, "--yes-really")
		c.restart(n, ahead)
	}

	for _, leap := range []func(*harness.Node, time.Duration){c.restart, twice, recovered} {
		leap(n, 45*day)
		n.AwaitReady(t)
		c.complete(n)

		if got := c.warnings(n); len(got) > 0 || !strings.Contains(n.Output(), "postponed for an hour") {
			t.Errorf("got the warnings %q, want the postponement only in the log:\n%s", got, n.Output())
		}
		<-time.After(time.Second) // for the deletions that must not happen

		c.step(n, 0)
		n.AwaitReady(t)
		c.complete(n)
		c.wantKept(n, c.key)
	}

	c.step(n, 23*time.Hour)
	c.awaitDeletion(n)
}

// wantKeptForAWhile gives the leader time for the deletions that must not happen.
func (c *clockedCluster) wantKeptForAWhile(n *harness.Node) {
	c.t.Helper()
	<-time.After(2 * time.Second)
	c.wantKept(n, c.tenant.Key)
}

package nodetest_test

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/form"
)

func TestMain(m *testing.M) {
	// The tests mostly wait for timeouts, so more run at once than there are processors. The command
	// line is parsed later, and overrides this.
	_ = flag.Set("test.parallel", fmt.Sprint(max(8, runtime.GOMAXPROCS(0))))
	goleak.VerifyTestMain(m)
}

// mustCreate creates a run at n. It outlasts the elections that a busy machine causes.
func mustCreate(t *testing.T, n *nodetest.Node, text string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	api := n.Client().With(client.Call{IdempotencyKey: rand.Text()})
	for {
		r, err := api.CreateRun(ctx, node.SampleAgentID, client.RunCreate{Input: client.Text{Text: text}})
		if err == nil {
			return r.ID
		}
		if !fault.Is(err, fault.Unavailable) || !retry.Wait(ctx, nil, 50*time.Millisecond) {
			t.Fatalf("create at %s: %v", n.Name, err)
		}
	}
}

// mustEnd follows a run at n until it ends, and fails the test unless it completed.
func mustEnd(t *testing.T, n *nodetest.Node, runID string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, err := range n.Client().Follow(ctx, runID, 0) {
		if err != nil {
			t.Fatalf("%s at %s: %v", runID, n.Name, err)
		}
	}
	if r, err := n.Client().GetRun(ctx, runID); err != nil || r.Status != "completed" {
		t.Fatalf("%s at %s: %+v, %v", runID, n.Name, r, err)
	}
}

// shortSessions is for tests in which the runs of a node that is cut off are taken over.
func shortSessions(o *node.Options) { o.SessionTTL = 3 * time.Second }

// TestCluster_Isolate: a leader that is cut off loses its leadership and can't accept runs; the others carry on, and all
// nodes agree after the network has healed.
func TestCluster_Isolate(t *testing.T) {
	t.Parallel()
	began := time.Now()
	c := nodetest.New(t, 3, shortSessions)
	t.Logf("three nodes are ready after %v", time.Since(began))
	before := mustCreate(t, c.Node(1), "before")
	old := c.WaitLeader()
	old.Isolate()
	leader := c.WaitLeader()
	if leader == old {
		t.Fatalf("%s is cut off, and leads", old.Name)
	}
	mustEnd(t, leader, mustCreate(t, leader, "meanwhile"))
	mustEnd(t, leader, before)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if r, err := old.Client().CreateRun(ctx, node.SampleAgentID, client.RunCreate{Input: client.Text{Text: "lost"}}); err == nil {
		t.Errorf("%s is cut off, and has made %s", old.Name, r.ID)
	}
	c.Heal()
	c.WaitReady()
	mustEnd(t, old, mustCreate(t, old, "after"))
	c.WaitEqual()
}

// TestCluster_Gossip: cuts and delays apply to gossip too, so a node that is cut off appears as dead.
func TestCluster_Gossip(t *testing.T) {
	t.Parallel()
	c := nodetest.New(t, 3)
	away := c.Node(2)
	status := func(want string) {
		t.Helper()
		deadline := time.After(time.Minute)
		for {
			seen, err := c.Node(0).Client().Cluster(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range seen.Members {
				if m.StackID == away.Name && m.Status == want {
					return
				}
			}
			select {
			case <-time.After(20 * time.Millisecond):
			case <-deadline:
				t.Fatalf("%s never seems %s: %+v", away.Name, want, seen.Members)
			}
		}
	}
	status("alive")
	away.Isolate()
	status("dead")
	c.Heal()
	status("alive")
}

// TestCluster_Delay: a write needs to wait for the faster of two followers only; if both are slow, it takes longer.
func TestCluster_Delay(t *testing.T) {
	t.Parallel()
	// A round trip has to stay within the leader's lease of 300 ms, also on a busy machine.
	slow := form.Pick(20*time.Millisecond, 60*time.Millisecond)
	c := nodetest.New(t, 3)
	leader, others := split(c)
	write := func() time.Duration {
		t.Helper()
		began := time.Now()
		mustCreate(t, leader, "how long?")
		return time.Since(began)
	}
	for _, o := range others {
		leader.Delay(o, slow)
	}
	if took := write(); took < 2*slow {
		t.Errorf("a write with both followers %v away took %v", slow, took)
	}
	c.Heal()
	leader, others = split(c)
	others[0].Delay(leader, time.Hour)
	others[0].Delay(others[1], time.Hour)
	write() // it would fail if it waited for both
	quick := !form.Long()
	for i := 0; i < 20 && !quick; i++ { // a busy machine may be slow on its own, and the leader may change
		c.Heal()
		leader, others = split(c)
		leader.Delay(others[0], slow)
		quick = write() < 2*slow
	}
	if !quick {
		t.Errorf("with one follower near, no write of 20 took less than %v", 2*slow)
	}
	c.Heal()
	c.WaitEqual()
}

// split returns the leader and the other nodes.
func split(c *nodetest.Cluster) (leader *nodetest.Node, others []*nodetest.Node) {
	leader = c.WaitLeader()
	for _, n := range c.Nodes() {
		if n != leader {
			others = append(others, n)
		}
	}
	return leader, others
}

// TestCluster_OneWay: a leader that can receive but not send is soon replaced.
func TestCluster_OneWay(t *testing.T) {
	t.Parallel()
	c := nodetest.New(t, 3)
	old, others := split(c)
	for _, n := range others {
		old.Mute(n)
	}
	leader := c.WaitLeader()
	mustEnd(t, leader, mustCreate(t, leader, "heard"))
	c.Heal()
	c.WaitReady()
	c.WaitEqual()
}

// TestNetwork_Connection: data on a connection arrives in order, after the delay, and during a cut only once that is
// healed; no connection can be opened during a cut.
func TestNetwork_Connection(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	a, b := network.NewOrg("acme", 1).Node(0), network.NewOrg("globex", 1).Node(0)
	home, _, err := net.SplitHostPort(b.FederationAddr())
	if err != nil {
		t.Fatal(err)
	}
	echo, err := net.Listen("tcp", net.JoinHostPort(home, "0"))
	if err != nil {
		t.Fatal(err)
	}
	var served sync.WaitGroup
	served.Go(func() {
		for conn, err := echo.Accept(); err == nil; conn, err = echo.Accept() {
			served.Go(func() { defer conn.Close(); _, _ = io.Copy(conn, conn) })
		}
	})
	defer served.Wait()
	defer echo.Close()
	dial := func(bound time.Duration) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(t.Context(), bound)
		defer cancel()
		return a.Network().DialContext(ctx, "tcp", echo.Addr().String())
	}
	conn, err := dial(time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	say := func(text string) {
		t.Helper()
		if _, err := io.WriteString(conn, text); err != nil {
			t.Fatal(err)
		}
	}
	hear := func(want string, bound time.Duration) error {
		t.Helper()
		got := make([]byte, len(want))
		_ = conn.SetReadDeadline(time.Now().Add(bound))
		_, err := io.ReadFull(conn, got)
		if err == nil && string(got) != want {
			t.Fatalf("came back as %q: %q", got, want)
		}
		return err
	}
	say("hello")
	if err := hear("hello", time.Minute); err != nil {
		t.Fatal(err)
	}

	const late = 50 * time.Millisecond
	a.Delay(b, late)
	began := time.Now()
	say("one ")
	say("two")
	if err := hear("one two", time.Minute); err != nil || time.Since(began) < 2*late {
		t.Errorf("came back after %v, %v; want %v at least", time.Since(began), err, 2*late)
	}

	for name, cut := range map[string]func(){"cut": func() { a.Cut(b) }, "unheard": func() { a.Mute(b) }, "deaf": func() { b.Mute(a) }} {
		network.Heal()
		cut()
		say(name)
		if err := hear(name, late); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: came through: %v", name, err)
		}
		if c, err := dial(late); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: a connection was opened: %v, %v", name, c, err)
		}
		network.Heal()
		if err := hear(name, time.Minute); err != nil {
			t.Errorf("%s: never came, though the network has healed: %v", name, err)
		}
	}
}

// TestNode_Restart: restarted nodes keep their address and data, whether one restarts or all do.
func TestNode_Restart(t *testing.T) {
	t.Parallel()
	c := nodetest.New(t, 3)
	kept := mustCreate(t, c.Node(0), "kept")
	mustEnd(t, c.Node(0), kept)
	c.WaitLeader().Restart()
	c.WaitReady()
	mustEnd(t, c.WaitLeader(), kept)
	for _, n := range c.Nodes() {
		n.Stop()
	}
	done := make(chan struct{})
	for _, n := range c.Nodes() {
		go func() { defer func() { done <- struct{}{} }(); n.Restart() }()
	}
	for range c.Nodes() {
		<-done
	}
	c.WaitReady()
	for _, n := range c.Nodes() {
		mustEnd(t, n, kept)
	}
	c.WaitEqual()
}

// TestNode_Stop: a leader hands over leadership and leaves gossip even if its clients use up all the time for stopping.
// Otherwise the other nodes would have to detect the loss first.
//
// Requirements: N5.
func TestNode_Stop(t *testing.T) {
	t.Parallel()
	core, seen := observer.New(zap.InfoLevel)
	c := nodetest.New(t, 3, func(o *node.Options) { o.Logger = zap.New(core) })
	leader := c.WaitLeader()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = leader.Client().Chat(t.Context(), client.ChatRequest{Model: "tier:fast", Messages: []client.Message{{Role: "user", Content: "/wait 1m"}}})
	}()
	eventually(t, time.Minute, func(ctx context.Context) error {
		u, err := leader.Client().Usage(ctx, client.UsageQuery{})
		if err == nil && !slices.ContainsFunc(u.Budgets, func(b client.Budget) bool { return b.Reserved > 0 }) {
			err = errors.New("nothing is held back for a call of a model")
		}
		return err
	})
	leader.Stop()
	<-ended
	if seen.FilterMessage("in-flight requests aborted during shutdown").Len() == 0 {
		t.Error("the request did not take all the time there was")
	}
	for _, e := range seen.All() {
		if strings.HasPrefix(e.Message, "failed to transfer leadership") || strings.HasPrefix(e.Message, "failed to announce shutdown") {
			t.Errorf("%s: %v", e.Message, e.ContextMap()["error"])
		}
	}
}

// TestNetwork_NewOrg: two organisations on one network are independent clusters, and each keeps working while it is cut
// off from the other and a node is isolated.
//
// Requirements: V1.
func TestNetwork_NewOrg(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	orgs := map[string]*nodetest.Cluster{}
	for _, name := range []string{"acme", "globex"} {
		orgs[name] = network.NewOrg(name, 3)
	}
	ids := map[string]string{}
	for name, c := range orgs {
		seen, err := c.Node(0).Client().Cluster(t.Context())
		if err != nil || len(seen.Members) != 3 {
			t.Fatalf("%s: %+v, %v", name, seen, err)
		}
		who, err := c.Node(0).Client().PeerInfo(t.Context())
		if err != nil || who.Organization != name {
			t.Fatalf("%s calls itself %+v, %v", name, who, err)
		}
		ids[seen.ID] = fmt.Sprint(name)
	}
	if len(ids) != 2 {
		t.Errorf("the two are one cluster: %v", ids)
	}
	for _, n := range orgs["acme"].Nodes() {
		for _, m := range orgs["globex"].Nodes() {
			n.Cut(m)
		}
	}
	orgs["globex"].WaitLeader().Isolate()
	for _, c := range orgs {
		leader := c.WaitLeader()
		mustEnd(t, leader, mustCreate(t, leader, "on we go"))
	}
	network.Heal()
	for _, c := range orgs {
		c.WaitReady()
		c.WaitEqual()
	}
}

package membership_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// growing is a cluster that begins with one node, on a network of machines.
type growing struct {
	*harness.Cluster
	network *harness.Network
	first   *harness.Node
	tenant  *harness.Tenant
	args    []string
}

// newGrowing starts the first node and stores files of mib MiB in all. It must be called inside
// InNamespace. The long form uses the standard timing.
func newGrowing(t *testing.T, mib int, args ...string) *growing {
	t.Helper()
	g := &growing{network: harness.NewNetwork(t, 1), args: append(args, "--timing="+form.Pick("fast", "standard"))}
	g.Cluster = harness.NewClusterOn(t, suite.Binary(t), &starter, g.network, g.args...)
	g.first, g.tenant = g.Nodes[0], harness.NewTenant(t, g.Admin(t, 0), nil)
	g.upload(t, mib)
	return g
}

// upload stores files that don't compress, of mib MiB in all.
func (g *growing) upload(t *testing.T, mib int) {
	t.Helper()
	for ; mib > 0; mib -= 16 {
		content := make([]byte, min(mib, 16)<<20)
		_, _ = rand.Read(content)
		copy(content, "\x89PNG\r\n\x1a\n")
		g.tenant.Want(t, 201, "POST", "/v1/files?name=noise.png", content, "Content-Type", "-")
	}
}

// prepare adds a node on a new machine, without starting it.
func (g *growing) prepare(t *testing.T, name string) *harness.Node {
	t.Helper()
	n := g.Restored(t, name, g.args...)
	n.MoveTo(g.network.AddHost(t))
	return n
}

// member returns the first node's description of the cluster, and the path of n in it.
func (g *growing) member(t *testing.T, n *harness.Node) (a harness.Answer, path string) {
	t.Helper()
	a = g.Describe(t, 0)
	for i := 0; ; i++ {
		path = fmt.Sprintf("cluster.members.%d.", i)
		if id := a.Str(path + "stack_id"); id == n.Name || id == "" {
			return a, path
		}
	}
}

func (g *growing) role(t *testing.T, n *harness.Node) string {
	t.Helper()
	a, path := g.member(t, n)
	return a.Str(path + "role")
}

// status returns what `agentos cluster status` prints at the first node.
func (g *growing) status(t *testing.T) string {
	t.Helper()
	argv := append([]string{suite.Binary(t), "cluster", "status"}, clustertest.AdminFlags(t, g.Cluster, 0)...)
	out := g.first.Machine.Run(t, bound, t.TempDir(), nil, argv...)
	return out.Stdout + out.Stderr
}

func (g *growing) awaitStatus(t *testing.T, want string) {
	t.Helper()
	var last string
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { last = g.status(t); return strings.Contains(last, want) }) {
		t.Fatalf("the status doesn't say %q:\n%s", want, last)
	}
}

// awaitCopy waits until n has begun to receive a copy of the store.
func awaitCopy(t *testing.T, n *harness.Node) {
	t.Helper()
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		found, _ := filepath.Glob(filepath.Join(n.DataDir, "*", "st", "state-*-*"))
		return len(found) > 0
	}) {
		t.Fatalf("%s receives no copy:\n%s", n.Name, n.Output())
	}
}

func wantOneCopy(t *testing.T, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		if copies := strings.Count(n.Output(), "installed snapshot from leader"); copies != 1 {
			t.Errorf("%s has received %d copies of the store, want 1", n.Name, copies)
		}
	}
}

// TestJoin_SlowLink checks that a node gets no vote while it receives the store, that writes and
// backups go on meanwhile, and that the status shows the progress.
//
// Requirements: N3.
func TestJoin_SlowLink(t *testing.T) {
	form.ParallelIfShort(t)
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	g := newGrowing(t, form.Pick(16, 48))
	joiner := g.prepare(t, "stk_n2")
	joiner.Machine.Throttle("1mbit")
	joiner.Launch(t)
	awaitCopy(t, joiner)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { a, path := g.member(t, joiner); return a.Str(path+"status") == "alive" }) {
		t.Fatal("the node doesn't respond during its copy")
	}
	for end := time.Now().Add(form.Pick(2*time.Second, 10*time.Second)); time.Now().Before(end); {
		g.tenant.Journal(t, g.tenant.Create(t, "/wait 100ms\n/say meanwhile", nil))
		if role := g.role(t, joiner); role != "nonvoter" {
			t.Fatalf("the node is a %s before its copy has arrived", role)
		}
	}
	g.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/backup", nil)
	a, path := g.member(t, joiner)
	if sent, total := a.Int(path+"transfer.sent_bytes"), a.Int(path+"transfer.total_bytes"); sent <= 0 || sent >= total {
		t.Errorf("no transfer is in progress: %s", a.Body)
	}
	g.awaitStatus(t, "snapshot transfer to stk_n2: ")

	joiner.Machine.Unthrottle()
	joiner.AwaitReady(t)
	g.AwaitVoters(t, 2)
	g.Equal(t)
	if a, path := g.member(t, joiner); a.At(path+"transfer") != nil {
		t.Errorf("a finished transfer is still shown: %s", a.Body)
	}
}

// TestJoin_WritesDuringCopy checks that one copy is enough although the leader writes and truncates
// its log meanwhile: in the long form, more than it keeps for other members.
//
// Requirements: N3.
func TestJoin_WritesDuringCopy(t *testing.T) {
	form.ParallelIfShort(t)
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	g := newGrowing(t, 0)
	for i := range form.Pick(0, 2100) { // so many entries kept the release f8dd628b from giving the vote early
		g.tenant.Want(t, 200, "PUT", "/v1/agents/"+g.tenant.Agent, fmt.Sprintf(`{"agent":{"version":"%d"}}`, i))
	}
	g.upload(t, 16)
	joiner := g.prepare(t, "stk_n2")
	joiner.Machine.Throttle("1mbit")
	joiner.Launch(t)
	awaitCopy(t, joiner)
	g.upload(t, form.Pick(16, 320))
	joiner.Machine.Unthrottle()
	joiner.AwaitReady(t)
	g.AwaitVoters(t, 2)
	g.Equal(t)
	wantOneCopy(t, joiner)
}

// TestJoin_FullDisk fills the disk of a member before it joins, as one of two voters, and as one of
// three. As one of two it blocks writes until it is drained. Otherwise the cluster must write, and
// refuse a removal that would stop it.
//
// Requirements: N3.
func TestJoin_FullDisk(t *testing.T) {
	form.ParallelIfShort(t)
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	g := newGrowing(t, 16, "--disk-floor=128MiB")
	second := g.prepare(t, "stk_n2")
	disk := g.MountDisk(t, second.Name, "256m") // too small for a reserve

	second.Machine.Throttle("1mbit") // so that the disk fills during the copy
	second.Launch(t)
	awaitCopy(t, second)
	disk.FillTo(t, 100<<20)
	second.Machine.Unthrottle()
	g.awaitStatus(t, "The snapshot transfer to stk_n2 is stalled: can't send the snapshot: the receiving node needs")
	g.tenant.Journal(t, g.tenant.Create(t, "/say alone", nil))
	disk.Clear(t)
	g.AwaitVoters(t, 2)

	disk.FillTo(t, 24<<20) // its log refuses entries
	g.awaitStatus(t, "Free disk space on stk_n2 is below the minimum")
	clustertest.AwaitCreate(t, g.tenant, 503, "one of two voters has a full disk")
	if role := g.role(t, second); role != "voter" {
		t.Errorf("the member with the full disk is a %s, want a voter", role)
	}
	g.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/cluster/members/stk_n2:drain", nil)
	clustertest.AwaitCreate(t, g.tenant, 201, "the full member is drained")
	disk.Clear(t)
	g.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/cluster/members/stk_n2:undrain", nil)
	third := g.prepare(t, "stk_n3")
	third.Launch(t)
	third.AwaitReady(t)
	g.AwaitVoters(t, 3)

	for _, free := range []int64{80 << 20, 24 << 20} { // it takes only essential commands, and then none
		disk.FillTo(t, free)
		g.awaitStatus(t, "Free disk space on stk_n2 is below the minimum")
		if a := g.Admin(t, 0).Do(t, "DELETE", "/v1/admin/cluster/members/stk_n3", nil); a.Status != 409 {
			t.Errorf("removing a voter that the quorum needs: got %d %s, want 409", a.Status, a.Body)
		}
	}
	g.tenant.Create(t, "/say still", nil)
}

// TestJoin_LargeStore grows a cluster from one member to three and replaces a dead third, while a
// client writes. Each joiner needs one copy. The store has 2 GB, and no write may wait longer than
// 2 s, so the test doesn't run in parallel with others.
//
// Requirements: N3.
func TestJoin_LargeStore(t *testing.T) {
	form.RequireLong(t)
	if !harness.InNamespace(t, suite.Binary(t), 40*time.Minute) {
		return
	}
	g := newGrowing(t, 2048)
	join := func(what string, nodes ...*harness.Node) {
		t.Helper()
		began, stop := time.Now(), g.keepWriting(t)
		defer func() {
			writes, longest := stop()
			t.Logf("%s: %v, %d writes, the longest took %v", what, time.Since(began).Round(time.Millisecond), writes, longest)
			if longest > 2*time.Second {
				t.Errorf("%s: a write took %v, want at most 2 s", what, longest)
			}
		}()
		for _, n := range nodes {
			n.Launch(t)
		}
		for _, n := range nodes {
			g.awaitVote(t, n)
		}
		g.AwaitVoters(t, 3)
		wantOneCopy(t, nodes...)
	}
	second, third := g.prepare(t, "stk_n2"), g.prepare(t, "stk_n3")
	join("from one to three", second, third)

	third.Kill(t)
	third.Wipe(t) // spares the disk
	g.upload(t, 16)
	join("replacing the third", g.prepare(t, "stk_n4"))
	g.Admin(t, 0).Want(t, 204, "DELETE", "/v1/admin/cluster/members/stk_n3", nil)
	g.Equal(t)
}

// awaitVote waits until n is a voter, and fails the test if its copy starts again.
func (g *growing) awaitVote(t *testing.T, n *harness.Node) {
	t.Helper()
	var a harness.Answer
	var path string
	var sent int64
	if !harness.Poll(form.Pick(bound, 10*time.Minute), 250*time.Millisecond, func() bool {
		a, path = g.member(t, n)
		if now := a.Int(path + "transfer.sent_bytes"); now > 0 {
			if now < sent {
				t.Errorf("the copy for %s has started again: %s", n.Name, a.Body)
			}
			sent = now
		}
		return a.Str(path+"role") == "voter"
	}) {
		t.Fatalf("%s gets no vote: %s", n.Name, a.Body)
	}
}

// keepWriting creates runs at the first node, one after the other, until stop is called. Each must
// succeed, though in the short form a busy machine may cause an election and a repetition.
func (g *growing) keepWriting(t *testing.T) (stop func() (writes int, longest time.Duration)) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	var writes int
	var longest time.Duration
	wg.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			began := time.Now()
			a, err := g.tenant.Try(context.Background(), "POST", "/v1/agents/"+g.tenant.Agent+"/runs", harness.Body("/say on", nil))
			if err != nil || a.Status != 201 && (form.Long() || a.Status != 503) {
				t.Errorf("a write failed: %d %s %v", a.Status, a.Body, err)
			}
			writes, longest = writes+1, max(longest, time.Since(began))
		}
	})
	return func() (int, time.Duration) {
		cancel()
		wg.Wait()
		return writes, longest
	}
}

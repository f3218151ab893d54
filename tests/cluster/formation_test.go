package cluster_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// trio are the nodes of a standing cluster.
var trio = []string{"stk_n1", "stk_n2", "stk_n3"}

// TestFormation_SameCommand starts three machines with the same flags for ever: before there is a cluster, again after all were
// stopped, and after each of them in turn has lost its data directory, the one that created the cluster included. There must
// always be one cluster, with everything that it acknowledged.
//
// Requirements: V2, N3.
func TestFormation_SameCommand(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 8*time.Minute) {
		return
	}
	c := harness.NewSecretClusterOn(t, suite.Binary(t), &starter, harness.NewNetwork(t, 3), trio...)
	for _, n := range c.Nodes {
		n.Launch(t)
	}
	for _, n := range c.Nodes {
		n.AwaitWaiting(t)
	}
	c.Init(t)
	c.AwaitVoters(t, 3)
	cluster := c.Describe(t, 0).Str("cluster.cluster_id")
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := tn.Create(t, "kept", nil)
	tn.Journal(t, kept)

	one := func(what string) {
		t.Helper()
		c.AwaitVoters(t, 3)
		c.Equal(t)
		for i, n := range c.Nodes {
			if got := c.Describe(t, i).Str("cluster.cluster_id"); got != cluster {
				t.Fatalf("%s: %s belongs to the cluster %s, not %s", what, n.Name, got, cluster)
			}
			n.Client(tn.Key).Journal(t, kept)
		}
	}
	for _, n := range c.Nodes {
		n.Stop(t)
	}
	for _, n := range c.Nodes {
		n.Launch(t)
	}
	one("all stopped")
	for _, n := range c.Nodes {
		n.Kill(t)
		n.Wipe(t)
		n.Launch(t)
		n.AwaitReady(t)
		one(n.Name + " emptied")
	}
}

// TestFormation_InitOnce checks when a cluster may be created: not while a node can't be asked, unless that node is given up; not
// with another secret; not a second time; and not beside an existing cluster, even if the node that is asked has lost its data.
//
// Requirements: N3.
func TestFormation_InitOnce(t *testing.T) {
	t.Parallel()
	c := harness.NewSecretCluster(t, suite.Binary(t), &starter, trio...)
	refused := func(what string, code int, says string, args ...string) {
		t.Helper()
		if out := c.TryInit(t, args...); out.Code != code || !strings.Contains(out.Stderr, says) || out.Stdout != "" {
			t.Fatalf("%s: exit code %d, want %d and %q\n%s\n%s", what, out.Code, code, says, out.Stdout, out.Stderr)
		}
	}
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	refused("nobody waits", 7, "Failed to connect to the cluster listener")
	first.Launch(t)
	second.Launch(t)
	first.AwaitWaiting(t)
	second.AwaitWaiting(t)
	refused("one can't be asked", 7, "the node at "+third.ClusterAddr()+" did not respond")
	refused("the hint", 7, "hint: if that node is permanently lost, add --without "+third.ClusterAddr())
	refused("another was given up", 7, "the node at "+third.ClusterAddr()+" did not respond", "--without", second.ClusterAddr())
	other := harness.NewSecretCluster(t, suite.Binary(t), &starter, trio...)
	refused("another secret", 4, "Unknown join secret", "--join-secret-file", other.SecretFile())

	// Its first output is lost: the node gives the same key to whoever asks again, until that has arrived.
	lost := harness.Command(t, bound, t.TempDir(), nil, "sh", "-c", `"$0" cluster init --join "$1" --join-secret-file "$2" --without "$3" >/dev/full`,
		suite.Binary(t), c.Addresses(), c.SecretFile(), third.ClusterAddr())
	if lost.Code == 0 {
		t.Errorf("a lost key is a success:\n%s", lost.Stderr)
	}
	first.AwaitReady(t)
	key := filepath.Join(t.TempDir(), "admin.key")
	if out := c.TryInit(t, "--without", third.ClusterAddr(), "--out", key); out.Code != 0 || strings.Contains(out.Stdout, "aos_") {
		t.Fatalf("with the third given up: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
	refused("a second time", 5, "already")
	admin, err := os.ReadFile(key)
	if err != nil {
		t.Fatal(err)
	}
	c.KeepAdminKey(t, string(admin))
	c.Admin(t, 0).Want(t, 200, "GET", "/v1/admin/cluster", nil)
	third.Launch(t)
	c.AwaitVoters(t, 3)

	// A node that has lost its data is asked while the others can't be reached: it must not create anything.
	first.Kill(t)
	first.Wipe(t)
	second.Signal(t, syscall.SIGSTOP)
	third.Signal(t, syscall.SIGSTOP)
	first.Launch(t)
	first.AwaitWaiting(t)
	if out := c.TryInit(t, "--join", first.ClusterAddr()); out.Code != 7 && out.Code != 5 {
		t.Errorf("beside a cluster that doesn't answer: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
	second.Signal(t, syscall.SIGCONT)
	third.Signal(t, syscall.SIGCONT)
	first.AwaitReady(t)
	c.AwaitVoters(t, 3)
}

// TestFormation_Secret checks who a join secret lets in: only the nodes that it names, none whose name is in use, and nobody once
// it is revoked. A waiting node ends at once when it is told to.
//
// Requirements: N3, N7.
func TestFormation_Secret(t *testing.T) {
	t.Parallel()
	c := harness.NewSecretCluster(t, suite.Binary(t), &starter, trio[:2]...)
	for _, n := range c.Nodes {
		n.Launch(t)
	}
	for _, n := range c.Nodes {
		n.AwaitWaiting(t)
	}
	c.Init(t)
	c.AwaitVoters(t, 2)

	stranger := c.Restored(t, "stk_n9")
	stranger.Launch(t)
	if code, out := stranger.Wait(t), stranger.Output(); code != 2 || !strings.Contains(out, "stk_n1, stk_n2") {
		t.Errorf("a node that the secret doesn't name ended with %d:\n%s", code, out)
	}
	c.Nodes = c.Nodes[:2]

	double := c.Restored(t, "stk_n2")
	double.DataDir += ".double"
	double.Launch(t)
	waitsFor(t, double, "a member named stk_n2")
	c.Nodes[1].Stop(t)
	waitsFor(t, double, "may be restarting")
	c.Nodes[1].Launch(t)
	c.Nodes[1].AwaitReady(t)
	if got := c.Describe(t, 0).Str("cluster.members.1.cluster_addr"); got != c.Nodes[1].ClusterAddr() {
		t.Errorf("the second machine with the name has taken it over: %s", got)
	}
	began := time.Now()
	code := double.Stop(t) // unless it obeys the signal, it waits for ever
	slow := form.Long() && time.Since(began) > 10*time.Second
	if code != 0 || slow {
		t.Errorf("a waiting node ended with %d after %v:\n%s", code, time.Since(began), double.Output())
	}
	c.Nodes = c.Nodes[:2]

	admin := c.Admin(t, 0)
	id := admin.Want(t, 200, "GET", "/v1/admin/cluster/join-secrets", nil).Str("join_secrets.0.secret_id")
	admin.Want(t, 204, "DELETE", "/v1/admin/cluster/join-secrets/"+id, nil)
	lost := c.Nodes[1]
	lost.Stop(t) // the other votes alone only after it is gone from the log, so it must not be killed
	lost.Launch(t)
	lost.AwaitReady(t) // its directory is enough
	late := c.Restored(t, "stk_n1")
	late.DataDir += ".late"
	late.Launch(t)
	waitsFor(t, late, "was revoked")
}

// waitsFor waits until a node without a cluster gives this reason at /readyz.
func waitsFor(t *testing.T, n *harness.Node, reason string) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last, _ = n.Client("").Try(context.Background(), "GET", "/readyz", nil)
		return strings.Contains(last.Str("dependencies.cluster"), reason)
	}) {
		t.Fatalf("%s does not wait because %q: %s\n%s", n.Name, reason, last.Body, n.Output())
	}
}

package federation_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestDrill_RealRecoveryWithRelease recovers a seller or a buyer from data that lacks two receipts. Its
// partner returns the pages, also if that runs the latest release.
//
// Requirements: N7, P8.
func TestDrill_RealRecoveryWithRelease(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	today, old := suite.Binary(t), harness.ReleasedBinary(t, harness.LatestRelease)
	if !harness.InNamespace(t, today, 10*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 0)
	for name, binaries := range map[string][2]string{
		"seller": {today, today}, "seller with an old buyer": {old, today}, "buyer with an old seller": {today, old},
	} {
		m := marketOn(t, network, binaries[0], binaries[1], 1)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			putAgent(t, m.seller, "agt_x", offeredAgent{Instructions: "Answer."})
			m.offerOnMachines(t)
			m.agreed(t, m.buy(t))
			lost := m.globex.Nodes[0]
			if strings.HasPrefix(name, "buyer") {
				lost = m.acme.Nodes[0]
			}
			endsTwice := m.buyer.Ask(t, "agt_x", "/wait 1s\n/say late")
			events, _ := watch(t, m.buyer.Client, endsTwice, "model.requested")
			events.Close()
			image := lost.CloneOn(t, lost.Machine)
			m.agreed(t, endsTwice, m.buy(t))
			lost.Kill(t)
			lost.DataDir = image.DataDir
			mentions(t, recoverNode(t, lost), "must be gone", "--drill")
			m.buy(t)
			await(t, m.buyer.Client, endsTwice, final)
			await(t, m.seller.Client, endsTwice, final)
			m.buy(t) // its line follows any second one of that run
			m.wantAgreed(t, 5)
			if got := m.balanced(t); got != 5*20_000_000 {
				t.Errorf("usage and sales: got %d nano-dollars, want those of 5 runs", got)
			}
		})
	}
}

// TestDrill_StaysOne makes a drill from the latest release's data. Neither an interruption, a new
// member, a plain recovery nor a plain restore may turn it into production.
//
// Requirements: N7.
func TestDrill_StaysOne(t *testing.T) {
	t.Parallel()
	today, old := suite.Binary(t), harness.ReleasedBinary(t, harness.LatestRelease)
	if !harness.InNamespace(t, today, 10*time.Minute) {
		return
	}
	network, c := harness.NewNetwork(t, 3), harness.NewOrganization(t, old, &starter, "acme")
	n := c.AddNodeOn(t, network.Hosts[0], "stk_1")
	original, key := clusterOf(t, c), c.AdminKey(t)
	shared := t.TempDir()
	operate(t, n, key, 0, "backup", "targets", "put", "inherited", "--dir", shared)
	operate(t, n, key, 0, "backup", "targets", "run", "inherited")
	n.Kill(t)
	n.MoveTo(network.Hosts[1])
	n.Binary = today
	recovery := []string{"cluster", "recover", "--data-dir", n.DataDir, "--drill"}
	mentions(t, onMachine(t, n, 2, recovery...), "must be a copy")
	mentions(t, onMachine(t, n, 2, append(recovery, "--yes-really", "--allow", "all")...), "must be one of")

	obstacle := filepath.Join(n.DataDir, "trust", "renewal.json.tmp") // fails the recovery after its first write
	if err := os.MkdirAll(filepath.Join(obstacle, "full"), 0o700); err != nil {
		t.Fatal(err)
	}
	onMachine(t, n, 1, append(recovery, "--yes-really")...)
	mentions(t, onMachine(t, n, 2, "node", "run", "--data-dir", n.DataDir), "interrupted recovery")
	if err := os.RemoveAll(obstacle); err != nil {
		t.Fatal(err)
	}
	recoverNode(t, n, "--drill", "--allow", "backups")
	if got := clusterOf(t, c); got == original {
		t.Errorf("the cluster id: got %s, want a new one", got)
	}
	mentions(t, operate(t, n, key, 1, "backup", "targets", "run", "inherited"), "another cluster")
	if got, _ := filepath.Glob(filepath.Join(shared, "*"+clusterOf(t, c)+"*")); len(got) > 0 {
		t.Errorf("in production's target: got %q, want no file of the drill", got)
	}
	operate(t, n, key, 0, "backup", "targets", "put", "own", "--dir", t.TempDir())
	operate(t, n, key, 0, "backup", "targets", "run", "own")

	joined := c.PlaceNode(network.Hosts[2], "stk_2")
	joined.Binary = today
	joined.Launch(t)
	joined.AwaitReady(t)
	const notice = "is a drill, not production. Allowed: backups."
	mentions(t, joined.Output(), notice)
	saved := backUp(t, c)
	n.Kill(t)
	joined.Kill(t)
	mentions(t, recoverNode(t, joined), notice)
	joined.Stop(t)
	joined.Launch(t)
	joined.AwaitReady(t)
	mentions(t, operate(t, joined, key, 0, "cluster", "status"), notice)

	n.DataDir = t.TempDir()
	restore := []string{"restore", "--from", saved.file, "--seal-key-file", saved.sealKey, "--data-dir", n.DataDir, "--stack-id", n.Name}
	mentions(t, onMachine(t, n, 2, restore...), "--end-drill")
	onMachine(t, n, 0, append(restore, "--end-drill")...)
	n.Launch(t)
	n.AwaitReady(t)
	if got := operate(t, n, key, 0, "cluster", "status"); strings.Contains(got, "drill") {
		t.Errorf("after --end-drill: got %s, want a real cluster", got)
	}
}

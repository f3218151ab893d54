package federation_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const onlyDialsOut = "--federation-advertise=none"

// savedCluster is a backup, with what a restore needs beside it.
type savedCluster struct{ file, sealKey string }

func backUp(t *testing.T, c *harness.Cluster) savedCluster {
	t.Helper()
	b := savedCluster{filepath.Join(t.TempDir(), "backup"), filepath.Join(c.Nodes[0].DataDir, "trust", "seal.key")}
	operate(t, c.Nodes[0], c.AdminKey(t), 0, "backup", "--out", b.file)
	return b
}

// restoreTo starts a node of c, with other ports, from a backup. It returns what restore has printed.
func (b savedCluster) restoreTo(t *testing.T, c *harness.Cluster, args ...string) (*harness.Node, string) {
	t.Helper()
	n := c.Restored(t, fmt.Sprintf("stk_%s_restored_%d", c.Organization, len(c.Nodes)), args...)
	n.Binary = c.Nodes[0].Binary
	out := harness.Command(t, bound, t.TempDir(), nil,
		n.Binary, "restore", "--from", b.file, "--data-dir", n.DataDir, "--seal-key-file", b.sealKey, "--stack-id", n.Name)
	if out.Code != 0 {
		t.Fatalf("restore: %+v", out)
	}
	n.Launch(t)
	n.AwaitReady(t)
	return n, strings.Join(strings.Fields(out.Stdout), " ")
}

// replace kills c's only node, and puts a restored one first in its place. The tenants' clients follow.
func (b savedCluster) replace(t *testing.T, c *harness.Cluster, tenants []*harness.Tenant, args ...string) (printed string) {
	t.Helper()
	c.Nodes[0].Kill(t)
	n, printed := b.restoreTo(t, c, args...)
	c.Nodes[0], c.Nodes[len(c.Nodes)-1] = n, c.Nodes[0]
	for _, tn := range tenants {
		tn.Client, tn.Root = n.Client(tn.Key), c.Admin(t, 0)
	}
	return printed
}

// says repeats a command of c's administrator until it prints all parts.
func says(t *testing.T, c *harness.Cluster, command string, parts ...string) (printed string) {
	t.Helper()
	if !harness.Poll(bound, 200*time.Millisecond, func() bool {
		out := tryOperate(t, c.Nodes[0], c.AdminKey(t), strings.Fields(command)...)
		printed = strings.Join(strings.Fields(out.Stdout+" "+out.Stderr), " ")
		for _, part := range parts {
			if !strings.Contains(printed, part) {
				return false
			}
		}
		return true
	}) {
		t.Fatalf("%s at %s doesn't say %q: %s", command, c.Organization, parts, printed)
	}
	return printed
}

// refusesCluster checks that c doesn't reattach globex to a cluster, and what it says.
func refusesCluster(t *testing.T, c *harness.Cluster, clusterID string, parts ...string) {
	t.Helper()
	body := harness.JSON(`{"cluster_id":%q}`, clusterID)
	a := c.Admin(t, 0).Want(t, 409, "POST", "/v1/federation/peerings/globex:reattach", body)
	mentions(t, string(a.Body), append(parts, "cluster_not_seen")...)
}

// reattach lets c confirm the present cluster of other, which it must have seen.
func reattach(t *testing.T, c, other *harness.Cluster) {
	t.Helper()
	operate(t, c.Nodes[0], c.AdminKey(t), 0, "peerings", "reattach", other.Organization, "--cluster", clusterOf(t, other))
}

// awaitPeer waits until c's first node reaches a node of the other organisation's present cluster.
func awaitPeer(t *testing.T, c, other *harness.Cluster) {
	t.Helper()
	admin, want := c.Admin(t, 0), clusterOf(t, other)
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = admin.Do(t, "GET", "/v1/federation/peers/"+other.Organization, nil)
		return last.At("peer.reachable") == true && last.Str("peer.cluster_id") == want
	}) {
		t.Fatalf("%s doesn't reach %s: %s", c.Organization, other.Organization, last.Body)
	}
}

func failsRestored(t *testing.T, c *harness.Client, runIDs ...string) {
	t.Helper()
	for _, runID := range runIDs {
		a := await(t, c, runID, final)
		if a.Str("run.error.details.reason") != "peer_restored" {
			t.Errorf("at %s: %s", c.Base, a.Body)
		}
		mentions(t, a.Str("run.error.message"), "been executed and charged", "agentos receipts get "+runID)
		tell(t, c, runID)
	}
}

// pricedMarket sells agt_x for $0.02 a run, under a budget.
func pricedMarket(t *testing.T, c *couple) *market {
	t.Helper()
	m := c.market(t)
	putAgent(t, m.seller, "agt_x", offeredAgent{Instructions: "Answer."})
	m.add(t, true, "agt_x", "--per-run", "0.02", "--cap", "0.10", "--budget", "500/month")
	m.offers(t, true, "use", "globex/agt_x")
	return m
}

// buy completes a priced run.
func (m *market) buy(t *testing.T) string {
	t.Helper()
	a := m.ask(t, "agt_x", "/say hello")
	if a.Str("run.status") != "completed" || a.At("run.usage.cost_usd") != json.Number("0.02") {
		t.Fatalf("a priced run: %s", a.Body)
	}
	return a.Str("run.run_id")
}

// begin returns a priced run that stays open at both sides.
func (m *market) begin(t *testing.T) string {
	t.Helper()
	runID := m.buyer.Ask(t, "agt_x", "/wait 300s\n/say late", `"run_options":{"timeout_ms":600000}`)
	s, _ := watch(t, m.buyer.Client, runID, "model.requested")
	s.Close()
	return runID
}

func (m *market) explain(t *testing.T) string {
	t.Helper()
	return operate(t, m.acme.Nodes[0], m.buyer.Key, 0, "routes", "explain", "--agent", "agt_x")
}

// nothingReserved checks that the seller's grant has no reservation left.
func (m *market) nothingReserved(t *testing.T) {
	t.Helper()
	if b := m.budget(t); b.Reserved != 0 {
		t.Errorf("the grant's budget: %+v", b)
	}
}

// TestReattach restores either side, or both, from a backup with open priced runs, and lets
// partners break their ledgers.
//
// Requirements: N7, P1, P8.
func TestReattach(t *testing.T) {
	t.Parallel()
	binary := harness.LedgerClockBinary(t)
	run := func(name string, test func(*testing.T, *market), args ...string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, pricedMarket(t, pairOf(t, binary, binary, 1, args...)))
		})
	}
	run("seller", restoredSeller)
	run("buyer that only dials out", restoredBuyer, onlyDialsOut)
	run("both with earlier CAs", restoredBoth)
	run("hostile executors", hostileExecutors)
}

// restoredSeller restores the seller at another address.
func restoredSeller(t *testing.T, m *market) {
	expect := m.fingerprints(t)
	first := m.buy(t)
	open := m.begin(t)
	saved, former := backUp(t, m.globex), clusterOf(t, m.globex)
	refusesCluster(t, m.acme, "clu_typo", "no new cluster")
	lost := m.buy(t)
	m.agreed(t, first, lost)
	later := m.begin(t)

	old := m.globex.Nodes[0]
	printed := saved.replace(t, m.globex, []*harness.Tenant{m.seller})
	command := "peerings reattach globex --cluster " + clusterOf(t, m.globex)
	mentions(t, printed, "peers acme", "peers must run agentos "+command)
	failsRestored(t, m.seller.Client, open)
	m.nothingReserved(t)
	for _, asked := range []string{"peers list", "peerings list", "peers check acme"} {
		says(t, m.globex, asked, "still paired with the cluster "+former, "at acme: agentos "+command)
	}
	for _, asked := range []string{"peers list", "peerings list", "peers check globex"} {
		says(t, m.acme, asked, "instead of "+former, "not a test restore", "globex --cluster "+clusterOf(t, m.globex))
	}
	mentions(t, m.explain(t), "not a test restore: agentos "+command)
	says(t, m.acme, "peers check globex", " is detached")
	for _, wrong := range []string{"clu_typo", former} {
		refusesCluster(t, m.acme, wrong, clusterOf(t, m.globex)+", not "+wrong)
	}
	held := m.buyer.Ask(t, "agt_x", "/say held")

	admin, path := m.acme.Admin(t, 0), "/v1/federation/peerings/globex:reattach"
	m.buyer.Want(t, 403, "POST", path, harness.JSON(`{"cluster_id":"clu_x"}`))
	admin.Want(t, 400, "POST", path, harness.JSON(`{"cluster_id":"clu x"}`))
	admin.Want(t, 400, "POST", path, harness.JSON(`{"cluster_id":%q}`, clusterOf(t, m.acme)))
	reattach(t, m.acme, m.globex)
	reattach(t, m.acme, m.globex)
	records := admin.Want(t, 200, "GET", "/v1/admin/audit?tenant_id=platform&action=peering.reattach", nil)
	if strings.Count(string(records.Body), `"peering.reattach"`) != 1 || !strings.Contains(string(records.Body), former) {
		t.Errorf("audit: %s", records.Body)
	}
	failsRestored(t, m.buyer.Client, open, later, held)
	awaitPeer(t, m.acme, m.globex)
	awaitPeer(t, m.globex, m.acme)
	refusesCluster(t, m.acme, former, "no new cluster")
	says(t, m.acme, "peers check globex", "all recorded runs are in closed ledgers")
	m.billedOnce(t, expect, first, lost, m.buy(t))
	if a := m.buyer.Want(t, 404, "GET", "/v1/runs/"+open+"/receipt", nil); a.Str("error.details.reason") != "unsettled" {
		t.Errorf("the receipt of an open run: %s", a.Body)
	}
	if there := runsOf(t, m.seller.Client); there[later]+there[held] != 0 {
		t.Errorf("runs were sent to the restored cluster: %v", there)
	}

	m.archives(t)

	old.Launch(t)
	old.AwaitReady(t)
	mentions(t, operate(t, old, m.globex.AdminKey(t), 1, "peers", "check", "acme"), "which replaces this cluster")
	says(t, m.acme, "peerings list", " active globex")

	operate(t, m.acme.Nodes[0], m.acme.AdminKey(t), 0, "peerings", "suspend", "globex")
	refusesCluster(t, m.acme, "clu_next", "--unseen")
	operate(t, m.acme.Nodes[0], m.acme.AdminKey(t), 0, "peerings", "reattach", "globex", "--cluster", "clu_next", "--unseen")
	says(t, m.acme, "peerings get globex", "clu_next")
}

// restoredBuyer restores a buyer whose backup has a run as unsent that was executed afterwards.
func restoredBuyer(t *testing.T, m *market) {
	expect := m.fingerprints(t)
	first := m.buy(t)
	open := m.begin(t)
	m.proxy.Cut()
	unsent := m.buyer.Ask(t, "agt_x", "/say once")
	saved := backUp(t, m.acme)
	m.proxy.Heal()
	m.agreed(t, first, unsent)
	awaitPeer(t, m.globex, m.acme)

	drill, _ := saved.restoreTo(t, m.acme, onlyDialsOut)
	failsRestored(t, drill.Client(m.buyer.Key), open, unsent)
	mentions(t, operate(t, drill, m.acme.AdminKey(t), 1, "peers", "check", "globex"), "unless this cluster is a test restore")
	says(t, m.globex, "peerings list", " active acme")
	later := m.begin(t)
	drill.Kill(t)

	saved.replace(t, m.acme, []*harness.Tenant{m.buyer}, onlyDialsOut)
	failsRestored(t, m.buyer.Client, open, unsent)
	command := "acme --cluster " + clusterOf(t, m.acme)
	says(t, m.globex, "peers check acme", command)
	says(t, m.acme, "peers list", command)
	mentions(t, m.explain(t), "at globex: agentos peerings reattach "+command)
	waiting := m.buyer.Ask(t, "agt_x", "/say new", `"run_options":{"timeout_ms":600000}`)
	reattach(t, m.globex, m.acme)
	failsRestored(t, m.seller.Client, open, later)
	await(t, m.buyer.Client, waiting, status("completed"))
	awaitPeer(t, m.globex, m.acme) // through a new tunnel
	m.nothingReserved(t)
	m.billedOnce(t, expect, first, unsent, waiting)
}

// restoredBoth restores both sides. The seller's backup is older than the CAs of both.
func restoredBoth(t *testing.T, m *market) {
	rotate := func(c *harness.Cluster) {
		c.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/cluster:rotate-ca", nil)
		retired := func() bool { return c.Describe(t, 0).Str("cluster.ca.former.0.retired_at") != "" }
		if !harness.Poll(bound, 100*time.Millisecond, retired) {
			t.Fatalf("the former CA stays: %s", c.Describe(t, 0).Body)
		}
	}
	expect := m.fingerprints(t)
	open := m.begin(t)
	seller := backUp(t, m.globex)
	rotate(m.globex)
	says(t, m.acme, "peerings get globex", m.globex.Describe(t, 0).Str("cluster.ca.fingerprint"))
	rotate(m.acme)
	lost := m.buy(t) // signed under a CA that the seller's backup doesn't know
	m.agreed(t, lost)
	buyer := backUp(t, m.acme)

	printed := seller.replace(t, m.globex, []*harness.Tenant{m.seller}, "--federation-advertise="+m.proxy.Addr())
	m.proxy.To(m.globex.Nodes[0].FederationAddr())
	buyer.replace(t, m.acme, []*harness.Tenant{m.buyer})
	failsRestored(t, m.buyer.Client, open)
	failsRestored(t, m.seller.Client, open)
	fingerprint := m.globex.Describe(t, 0).Str("cluster.ca.fingerprint")
	mentions(t, printed, fingerprint, "agentos peerings trust globex")
	says(t, m.acme, "peers check globex", "restored with an earlier one", "peerings trust globex")
	ca := filepath.Join(m.globex.Nodes[0].DataDir, "trust", "ca.crt")
	operate(t, m.acme.Nodes[0], m.acme.AdminKey(t), 0, "peerings", "trust", "globex", "--ca", ca, "--expect-fingerprint", fingerprint)

	says(t, m.acme, "peers check globex", "globex --cluster "+clusterOf(t, m.globex), "acme --cluster "+clusterOf(t, m.acme))
	reattach(t, m.acme, m.globex)
	says(t, m.globex, "peerings list", "detached", "acme --cluster "+clusterOf(t, m.acme))
	reattach(t, m.globex, m.acme)
	awaitPeer(t, m.acme, m.globex)
	awaitPeer(t, m.globex, m.acme)
	m.agreed(t, lost) // without a new run, whose page would show the seller's earlier CA to the buyer
	m.billedOnce(t, expect, lost, m.buy(t))
}

// restoredBesideReleased restores today's side of a peering with a released peer, and then that
// peer. All messages say to pair again.
func restoredBesideReleased(t *testing.T, c *couple) {
	own, released := backUp(t, c.acme), backUp(t, c.globex)
	mentions(t, own.replace(t, c.acme, []*harness.Tenant{c.here}), "delete and pair again globex")
	for _, asked := range []string{"peers list", "peers check globex"} {
		says(t, c.acme, asked, "this cluster was restored", "pair again")
	}
	released.replace(t, c.globex, nil, "--federation-advertise="+c.proxy.Addr())
	c.proxy.To(c.globex.Nodes[0].FederationAddr())
	says(t, c.acme, "peers check globex", "does not support reattaching", "pair again")
	says(t, c.acme, "peerings reattach globex --cluster "+clusterOf(t, c.globex), "a release without the feature reattach", "pair again")
}

// noReceiptWithReleased checks that today's side says why a run with a released peer has no receipt.
func noReceiptWithReleased(t *testing.T, c *couple, today *harness.Tenant) {
	runID := c.create(t, 0, "/say hello")
	await(t, c.at(0), runID, status("completed"))
	if a := today.Want(t, 404, "GET", "/v1/runs/"+runID+"/receipt", nil); a.Str("error.details.reason") != "peer_without_receipts" {
		t.Errorf("the receipt of a released peer's run: %s", a.Body)
	}
}

package released_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	slowText   = "/wait 8s"
	askingText = `/call tool.ask {"question":"Which order?"}`
	soldAgent  = "agt_sold"
	// patientAgent is an agent whose runs outlast an upgrade.
	patientAgent = `{"agent":{"description":"Works.","tool_ids":["tool.ask"],
		"run_defaults":{"timeout_ms":300000,"max_wait_ms":600000}}}`
)

// TestEveryRelease lets each release write a production cluster of three members, with open runs and,
// where the release has them, purchases from a seller. All members are then stopped and started with
// today's binary, and so is the seller afterwards.
//
// Requirements: N5, N7, P8.
func TestEveryRelease(t *testing.T) {
	for _, commit := range harness.Releases() {
		t.Run(commit, func(t *testing.T) {
			binary := harness.ReleasedBinary(t, commit)
			t.Parallel()

			u := &upgradeTrial{commit: commit, dir: t.TempDir(), journals: make(map[string][]string)}
			u.acme = harness.NewProductionCluster(t, binary, &starter, 3, "--builtin-backend=on")
			u.tenant = harness.NewTenant(t, u.acme.Admin(t, 0), nil)
			trades := u.since(harness.ThirdRelease)
			if trades {
				u.buyOnce(t, binary)
			}

			finished := u.tenant.Create(t, "before the upgrade", nil)
			u.journals[finished] = journal(t, u.tenant.Client, finished)
			u.mustOperate(t, u.acme.Cluster, u.acme.AdminKey(t), "backup", "--out", u.path("backup"))
			u.beginRuns(t, trades)

			u.upgrade(t, u.acme.Cluster)
			if trades {
				u.upgrade(t, u.globex)
			}

			u.checkJournals(t, u.tenant.Client)
			u.endRuns(t)
			if trades {
				u.checkReceipts(t)
			}
			u.mustOperate(t, u.acme.Cluster, u.acme.AdminKey(t), "audit", "verify")

			stopAll(t, u.acme.Cluster)
			u.restore(t, "stk_drill", "--drill", "--allow", "models")
			u.restore(t, "stk_restored")
		})
	}
}

// upgradeTrial is acme, which an earlier release has written, and its seller globex.
type upgradeTrial struct {
	commit, dir    string
	acme           *harness.ProductionCluster
	globex         *harness.Cluster
	tenant, seller *harness.Tenant
	// expect has the flags that name both organisations' fingerprints.
	expect []string

	// journals has the events of the runs that had ended before the backup.
	journals map[string][]string
	// The open runs, by how they are to end. bought has all runs with a price.
	running, waiting, unwanted, bought []string
}

func (u *upgradeTrial) since(commit string) bool {
	all := harness.Releases()
	return slices.Index(all, u.commit) >= slices.Index(all, commit)
}

func (u *upgradeTrial) path(name string) string { return filepath.Join(u.dir, name) }

// mustOperate runs a command of a cluster's present binary at the admin listener or the API listener of
// its first member, whichever the key is for.
func (u *upgradeTrial) mustOperate(t *testing.T, c *harness.Cluster, key string, args ...string) {
	t.Helper()
	n := c.Nodes[0]
	url, caFile := n.URL(), ""
	if c == u.acme.Cluster {
		caFile = u.acme.CAFile
		if key == c.AdminKey(t) {
			url = n.AdminURL()
		}
	}

	if out := operate(t, n.Binary, url, caFile, key, args...); out.Code != 0 {
		t.Fatalf("agentos %s: exit code %d\n%s%s", strings.Join(args, " "), out.Code, out.Stdout, out.Stderr)
	}
}

// buyOnce pairs acme with a seller of the same release, buys a run, and saves its receipt and the statement.
func (u *upgradeTrial) buyOnce(t *testing.T, binary string) {
	u.globex = harness.NewOrganization(t, binary, &starter, "globex")
	u.globex.AddNode(t, "stk_globex")
	u.seller = harness.NewTenant(t, u.globex.Admin(t, 0), nil)

	invited := u.acmeAdmin(t).Want(t, 201, "POST", "/v1/federation/peerings", `{"ttl_seconds":600}`)
	ours := invited.Str("peering.fingerprints.ours")
	accepted := u.globex.Admin(t, 0).Want(t, 201, "POST", "/v1/federation/peerings",
		harness.JSON(`{"token":%q,"expect_fingerprint":%q}`, invited.Str("token"), ours))
	u.expect = []string{"--expect", "acme=" + ours, "--expect", "globex=" + accepted.Str("peering.fingerprints.ours")}

	put, peerings := "put", "peerings"
	if slices.Index(harness.Releases(), u.commit) <= slices.Index(harness.Releases(), harness.NinthRelease) {
		put, peerings = "add", "peering"
	}

	u.seller.Want(t, 201, "PUT", "/v1/agents/"+soldAgent, patientAgent)
	u.mustOperate(t, u.globex, u.globex.AdminKey(t),
		"offers", put, soldAgent, "--tenant", u.seller.ID, "--to", "acme/"+u.tenant.ID, "--per-run", "0.25")

	first := u.acme.Nodes[0]
	accept := func() bool {
		return operate(t, binary, first.URL(), u.acme.CAFile, u.tenant.Key, "offers", "use", "globex/"+soldAgent).Code == 0
	}
	if !harness.Poll(time.Minute, 100*time.Millisecond, accept) {
		t.Fatal("acme can't accept the offer")
	}

	runID := u.tenant.Ask(t, soldAgent, "before the upgrade")
	u.journals[runID] = journal(t, u.tenant.Client, runID)
	u.bought = append(u.bought, runID)
	u.awaitAgreed(t, runID)

	u.mustOperate(t, u.acme.Cluster, u.tenant.Key, "receipts", "get", runID, "--content", "--out", u.path("receipt.json"))
	u.exportStatement(t, peerings, "statement before")
}

func (u *upgradeTrial) acmeAdmin(t *testing.T) *harness.Client {
	admin := u.acme.Admin(t, 0)
	t.Cleanup(admin.Close)
	return admin
}

// exportStatement saves the seller's statement of this month. group is the command's name in its release.
func (u *upgradeTrial) exportStatement(t *testing.T, group, name string) {
	t.Helper()
	month := time.Now().UTC().Format("2006-01")
	u.mustOperate(t, u.globex, u.globex.AdminKey(t), group, "statement", "acme", "--month", month, "--export", u.path(name))
}

// awaitAgreed waits until both sides have agreed on a run's line, and returns the buyer's receipt.
func (u *upgradeTrial) awaitAgreed(t *testing.T, runID string) harness.Answer {
	t.Helper()
	var receipt harness.Answer
	for _, side := range []*harness.Tenant{u.seller, u.tenant} {
		await(t, side.Client, "GET", "/v1/runs/"+runID+"/receipt", nil, func(a harness.Answer) bool {
			receipt = a
			return a.Str("receipt.state") == "agreed"
		})
	}
	return receipt
}

// beginRuns leaves local and bought runs open: in a model call, and waiting for an answer.
func (u *upgradeTrial) beginRuns(t *testing.T, trades bool) {
	agents := []string{u.tenant.Agent}
	if u.since(harness.SecondRelease) {
		agents[0] = "agt_patient"
		u.tenant.Want(t, 201, "PUT", "/v1/agents/agt_patient", patientAgent)
	}
	if trades {
		agents = append(agents, soldAgent)
	}

	begin := func(agentID, text string, begun func(harness.Answer) bool) string {
		runID := u.tenant.Ask(t, agentID, text)
		await(t, u.tenant.Client, "GET", "/v1/runs/"+runID, nil, begun)
		if agentID == soldAgent {
			u.bought = append(u.bought, runID)
		}
		return runID
	}
	waits := func(a harness.Answer) bool { return u.openCall(a.Str("run.run_id")) != "" }
	runs := func(a harness.Answer) bool { return a.Str("run.status") == "running" }

	for _, agentID := range agents {
		if u.since(harness.SecondRelease) {
			u.waiting = append(u.waiting, begin(agentID, askingText, waits))
			u.unwanted = append(u.unwanted, begin(agentID, askingText, waits))
		}
	}
	for _, agentID := range agents {
		u.running = append(u.running, begin(agentID, slowText, runs))
	}
}

func (u *upgradeTrial) openCall(runID string) string {
	calls, _ := u.tenant.Try(context.Background(), "GET", "/v1/calls?run_id="+runID, nil)
	return calls.Str("calls.0.tool_call_id")
}

// upgrade kills all members of a cluster, so that their runs stay open, and starts today's binary.
func (u *upgradeTrial) upgrade(t *testing.T, c *harness.Cluster) {
	t.Helper()
	stopAll(t, c)
	u.tenant.Close()

	for _, n := range c.Nodes {
		restart(t, n, suite.Binary(t))
	}
	for member, n := range c.Nodes {
		n.AwaitReady(t)
		if got := c.Describe(t, member).Int("cluster.store_version"); got != floor {
			t.Fatalf("%s serves at the store version %d, want %d", n.Name, got, floor)
		}
	}
}

func (u *upgradeTrial) checkJournals(t *testing.T, c *harness.Client) {
	t.Helper()
	for runID, before := range u.journals {
		compareJournals(t, runID, before, journal(t, c, runID))
	}
}

// endRuns answers and cancels the waiting runs, and checks how all open runs end.
func (u *upgradeTrial) endRuns(t *testing.T) {
	for _, runID := range u.waiting {
		path := fmt.Sprintf("/v1/runs/%s/calls/%s:resolve", runID, u.openCall(runID))
		u.tenant.Want(t, 200, "POST", path, `{"resolve":{"output":{"answer":"order seven"}}}`)
		completes(t, u.tenant.Client, runID)

		if got := u.tenant.Want(t, 200, "GET", "/v1/runs/"+runID, nil); !strings.Contains(got.Str("run.output.text"), "order seven") {
			t.Errorf("got %s, want a run that has got its answer", got.Body)
		}
	}

	for _, runID := range u.unwanted {
		u.tenant.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
		events := u.tenant.Journal(t, runID)
		if last := events[len(events)-1]; last.Type != "agentos.run.canceled" {
			t.Errorf("got the end %s, want a cancel", last.Raw)
		}
	}

	for _, runID := range u.running {
		completes(t, u.tenant.Client, runID)
	}
}

// checkReceipts checks that both sides agree on all old and new lines, and that the old files verify.
func (u *upgradeTrial) checkReceipts(t *testing.T) {
	u.bought = append(u.bought, u.tenant.Ask(t, soldAgent, "after the upgrade"))
	for _, runID := range u.bought {
		receipt := u.awaitAgreed(t, runID)
		if !slices.Contains(u.unwanted, runID) && fmt.Sprint(receipt.At("receipt.cost_usd")) != "0.25" {
			t.Errorf("got %s, want the price of one run", receipt.Body)
		}
	}
	u.exportStatement(t, "peerings", "statement after")

	for name, want := range map[string]string{
		"receipt.json":     "input and output as signed",
		"statement before": "$0.25 for 1 run",
		"statement after":  fmt.Sprintf("for %d runs", len(u.bought)),
	} {
		verify := append([]string{suite.Binary(t), "receipts", "verify", name}, u.expect...)
		out := harness.Command(t, time.Minute, u.dir, nil, verify...)
		if said := out.Stdout + out.Stderr; out.Code != 0 || !strings.Contains(said, want) {
			t.Errorf("%s: got the exit code %d and %q, want 0 and %q", name, out.Code, said, want)
		}
	}
}

// restore starts a new cluster from the backup that the earlier release has written.
func (u *upgradeTrial) restore(t *testing.T, stackID string, flags ...string) {
	t.Helper()
	n := u.acme.Restored(t, stackID, u.acme.Args...)
	n.Binary = suite.Binary(t)

	command := []string{
		n.Binary, "restore", "--from", u.path("backup"), "--data-dir", n.DataDir, "--stack-id", stackID,
		"--seal-key-file", u.acme.SealKeyFile,
	}
	if out := harness.Command(t, time.Minute, u.dir, nil, append(command, flags...)...); out.Code != 0 {
		t.Fatalf("restore %v: exit code %d\n%s", flags, out.Code, out.Stderr)
	}

	n.Launch(t)
	n.AwaitReady(t)
	defer n.Kill(t)

	client := n.Client(u.tenant.Key)
	defer client.Close()
	u.checkJournals(t, client)
	completes(t, client, client.Ask(t, u.tenant.Agent, "after the restore"))
}

// openWithoutSealKey checks that the migration which seals tools doesn't hold up a node without the
// seal key, and that the node seals them once it has the key.
func openWithoutSealKey(t *testing.T) {
	c := harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	n := c.Restored(t, fixtureNode, toolNetworks)
	m := extract(t, fixturePath(20), n.DataDir)

	key, aside := filepath.Join(n.DataDir, "trust", "seal.key"), filepath.Join(t.TempDir(), "seal.key")
	must(t, os.Rename(key, aside))
	n.Launch(t)
	await(t, c.Admin(t, 0), "GET", "/v1/admin/cluster", nil, func(a harness.Answer) bool {
		return a.Int("cluster.store_version") == floor
	})
	for runID, before := range m.Journals {
		compareJournals(t, runID, before, journal(t, n.Client(m.TenantKey), runID))
	}

	const sealed = "encrypted the secrets of stored tools"
	if strings.Contains(n.Output(), sealed) {
		t.Fatalf("the node has sealed its tools without the key:\n%s", n.Output())
	}

	n.Stop(t)
	must(t, os.Rename(aside, key))
	n.Launch(t)
	n.AwaitReady(t)
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool { return strings.Contains(n.Output(), sealed) }) {
		t.Errorf("the node doesn't seal its tools:\n%s", n.Output())
	}
}

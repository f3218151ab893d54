package federation_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// awaitReceipt waits until a run's receipt has a state.
func awaitReceipt(t *testing.T, c *harness.Client, runID, state string) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = c.Do(t, "GET", "/v1/runs/"+runID+"/receipt", nil)
		return last.Str("receipt.state") == state
	}) {
		t.Fatalf("at %s, the receipt of %s is not %s: %s", c.Base, runID, state, last.Body)
	}
}

// agreed waits until both sides have countersigned receipts for the runs.
func (m *market) agreed(t *testing.T, runIDs ...string) {
	t.Helper()
	for _, runID := range runIDs {
		awaitReceipt(t, m.buyer.Client, runID, "agreed")
		awaitReceipt(t, m.seller.Client, runID, "agreed")
	}
}

// fingerprints returns the flags with which "receipts verify" expects the present CAs.
func (m *market) fingerprints(t *testing.T) []string {
	t.Helper()
	p := m.acme.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/globex", nil)
	return []string{"--expect", "acme=" + p.Str("peering.fingerprints.ours"), "--expect", "globex=" + p.Str("peering.fingerprints.theirs")}
}

// finalStatements waits until a side has two agreed statements for a month, and no others.
func finalStatements(t *testing.T, at *harness.Cluster, partner, month string) (all []ledgerStatement, texts []string) {
	t.Helper()
	admin := at.Admin(t, 0)
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = admin.Want(t, 200, "GET", "/v1/federation/peerings/"+partner+"/statements?month="+month, nil)
		return last.Str("statements.0.state") == "agreed" && last.Str("statements.1.state") == "agreed" && last.At("statements.2") == nil
	}) {
		t.Fatalf("the statements at %s: %s", at.Organization, last.Body)
	}
	for _, s := range decoded[[]struct{ Statement ledgerStatement }](t, last, "statements") {
		all = append(all, s.Statement)
	}
	for _, s := range decoded[[]struct{ Statement json.RawMessage }](t, last, "statements") {
		texts = append(texts, string(s.Statement))
	}
	return all, texts
}

// billedOnce ends the month, and checks that the statements of the former ledger and the new one
// are the same at both sides, bill exactly these runs, and verify with the flags expect.
func (m *market) billedOnce(t *testing.T, expect []string, runIDs ...string) {
	t.Helper()
	m.agreed(t, runIDs...)
	month := thisMonth()
	for _, c := range []*harness.Cluster{m.acme, m.globex} {
		c.Nodes[0].ShiftLedgerClock(t, harness.UntilStatement())
	}
	bought, ours := finalStatements(t, m.acme, "globex", month)
	if _, theirs := finalStatements(t, m.globex, "acme", month); !slices.Equal(ours, theirs) {
		t.Errorf("the statements differ:\n%s\n%s", ours, theirs)
	}
	var owed, disputed ledgerTotal
	for _, s := range bought {
		owed.add(s.total("agreed"))
		disputed.add(s.total("disputed"))
	}
	if n := int64(len(runIDs)); owed.Runs != n || owed.Amount != n*20_000_000 || disputed.Runs > 0 {
		t.Errorf("%d runs were bought, and the statements are %+v", n, bought)
	}
	for at, partner := range map[*harness.Cluster]string{m.acme: "globex", m.globex: "acme"} {
		dir := filepath.Join(t.TempDir(), "export")
		operate(t, at.Nodes[0], at.AdminKey(t), 0, "peerings", "statement", partner, "--month", month, "--export", dir)
		operate(t, at.Nodes[0], at.AdminKey(t), 0, append([]string{"receipts", "verify", dir}, expect...)...)
		awaitProblems(t, at.Nodes[0])
	}
}

// archives checks that a backup target of the seller gets the pages of both ledgers, once.
func (m *market) archives(t *testing.T) {
	t.Helper()
	dir, n, admin := t.TempDir(), m.globex.Nodes[0], m.globex.AdminKey(t)
	operate(t, n, admin, 0, "backup", "targets", "put", "nightly", "--dir", dir, "--at", "02:30", "--keep-last", "1")
	for range 2 {
		operate(t, n, admin, 0, "backup", "targets", "run", "nightly")
		if files, _ := filepath.Glob(filepath.Join(dir, "agentos-ldg_*-executor.*.json.gz")); len(files) != 2 {
			t.Errorf("the target has the archives %q", files)
		}
	}
}

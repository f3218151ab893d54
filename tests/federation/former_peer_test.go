package federation_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// invitation returns the file of an invitation that the firm creates, and the command's output.
func (f *firm) invitation(flags string) (file, output string) {
	f.t.Helper()
	file = filepath.Join(f.t.TempDir(), "invitation")
	return file, f.runs(0, "peerings create --out %s %s", file, flags)
}

// sellsNotes offers an agent with private memory to a firm's tenant, which then stores marker there.
func (f *firm) sellsNotes(seller *harness.Tenant, to *firm, marker string) {
	t := f.t
	t.Helper()
	buyer := harness.NewTenant(t, to.admin, nil)
	seller.Do(t, "PUT", "/v1/agents/agt_notes", harness.JSON(sharingAgent, "partner"))
	f.runs(0, "offers put agt_notes --tenant %s --to acme/%s --per-run 0.02", seller.ID, buyer.ID)

	to.reaches("globex")
	to.runsAs(buyer.Key, 0, "offers", "use", "globex/agt_notes")
	runID := buyer.Ask(t, "agt_notes", fmt.Sprintf(`/call tool.kv.put {"key":"note","value":%q}`, marker))
	completes(t, buyer, runID, "ok")
	signedLine(t, seller, runID, "agreed", -1)
}

// TestFormerPeer ends a peering, lets a stranger take the peer's name, and deletes the peer's data as the
// manual says.
//
// Requirements: P2, T8.
func TestFormerPeer(t *testing.T) {
	t.Parallel()
	const marker = "vexillology"
	globex, acme, stranger := newFirm(t, "globex", 1), newFirm(t, "acme", 1), newFirm(t, "acme", 1)
	seller, idle := harness.NewTenant(t, globex.admin, nil), harness.NewTenant(t, globex.admin, nil)
	unpair := func(other *firm) string {
		notice := globex.runs(0, "peerings delete acme --yes-really")
		other.admin.Want(t, 200, "POST", "/v1/federation/peerings/globex:suspend", nil)
		other.runs(0, "peerings delete globex --yes-really")
		return notice
	}

	// Without any run, the name is free.
	invite(t, globex.admin, stranger.admin)
	if notice := unpair(stranger); strings.Contains(notice, "private memory") {
		t.Errorf("got a notice about a peer without runs: %s", notice)
	}
	first := invite(t, globex.admin, acme.admin)

	globex.sellsNotes(seller, acme, marker)
	globex.runs(0, "grants put acme/tnt_idle --tenant %s --agents %s", idle.ID, idle.Agent)
	mentions(t, unpair(acme), "the private memory of acme stay in these tenants: "+seller.ID+".")

	// The same CA needs no confirmation.
	invite(t, acme.admin, globex.admin)
	unpair(acme)

	// The holder of the data accepts.
	file, _ := stranger.invitation("")
	mentions(t, globex.runs(5, "peerings accept --token-file %s", file), "another CA", "these tenants: "+seller.ID+".", "--yes-really")

	// The holder of the data invites. Only its own audit log names the tenant.
	plain, _ := globex.invitation("")
	refusal := stranger.runs(5, "peerings accept --token-file %s --yes-really", plain)
	mentions(t, refusal, "peerings create --yes-really")
	if strings.Contains(refusal, seller.ID) {
		t.Errorf("the stranger learns a tenant's id: %s", refusal)
	}
	globex.awaits("audits the refusal", "/v1/admin/audit?tenant_id=platform&action=peering.join", func(a harness.Answer) bool {
		return bytes.Contains(a.Body, []byte(seller.ID))
	})

	confirmed, warning := globex.invitation("--yes-really")
	mentions(t, warning, first, seller.ID)
	stranger.runs(0, "peerings accept --token-file %s", confirmed)
	unpair(stranger)

	// The name has changed hands, so now its first holder needs the confirmation.
	file, _ = acme.invitation("")
	globex.runs(5, "peerings accept --token-file %s", file)
	globex.runs(0, "peerings accept --token-file %s --yes-really", file)
	unpair(acme)

	if !bytes.Contains(globex.Nodes[0].DecryptedBackup(t, globex.admin), []byte(marker)) {
		t.Fatal("the test can't see the peer's data in a backup")
	}
	globex.admin.Want(t, 200, "POST", "/v1/admin/tenants/"+seller.ID+":disable", nil)
	globex.admin.Want(t, 202, "DELETE", "/v1/admin/tenants/"+seller.ID, nil)
	globex.awaits("deletes the tenant", "/v1/admin/tenant-deletions", func(a harness.Answer) bool {
		return a.Str("tenant_deletions.0.status") == "deleted"
	})
	if bytes.Contains(globex.Nodes[0].DecryptedBackup(t, globex.admin), []byte(marker)) {
		t.Error("a new backup holds the peer's input or memory")
	}

	statement := filepath.Join(t.TempDir(), "statement")
	mentions(t, globex.runs(0, "peerings statement %s --month %s --export %s", first, time.Now().UTC().Format("2006-01"), statement), "$0.02")
	globex.runs(0, "receipts verify %s --expect acme=%s --expect globex=%s", statement, acme.fingerprint(), globex.fingerprint())
	if text, _ := os.ReadFile(statement); bytes.Contains(text, []byte(marker)) {
		t.Error("the statement holds the peer's input")
	}

	// With the data, the need for a confirmation is gone.
	invite(t, globex.admin, stranger.admin)
}

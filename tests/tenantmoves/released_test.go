package tenantmoves_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// An export of Preview 7 is imported. It has no list of customers' memory, so the import relies on a
// complete audit log, or skips what is in doubt.
func TestImport_Release7(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.SeventhRelease)
	cluster := harness.NewCluster(t, released, &starter, 1, "--tool-networks=127.0.0.1")

	old := siteOf(t, released, cluster).newTenant(t, shopSettings)
	shop := furnish(t, old.Tenant)
	storePrivateMemory(t, old)
	dir := old.export(t)

	importAll := func(from string) (*tenant, result) {
		n := sharedSite(t).newTenant(t, shopSettings)
		n.env = []string{shop.variable()}
		return n, n.importFrom(t, from, 0, "--all", "--secrets-out", "secrets")
	}

	n, out := importAll(dir)
	out.says("the memory of a customer is never imported").omits("can't tell", "The stored")
	wantMemory(t, n, "of-all", "of-ann", "of-bob")
	wantEqual(t, "the definitions", definitions(t, n.Tenant), definitions(t, old.Tenant))
	shop.checkImported(t, n.Tenant)

	expireAudit(t, dir)
	n, out = importAll(dir)
	out.says("it may be a customer's memory, and this export can't tell")
	wantMemory(t, n, "of-all", "of-ann")
}

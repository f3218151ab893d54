package tenantmoves_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// An export of Preview 7 is imported. It has no list of customers' memory, so the import relies on a
// complete audit log, or skips what is in doubt. A node of that release takes an import too.
func TestImport_Release7(t *testing.T) {
	t.Parallel()
	const preview7 = "1fec6472"
	released := harness.ReleasedBinary(t, preview7)
	cluster := harness.NewCluster(t, released, &starter, 1, "--tool-networks=127.0.0.1")

	old := siteOf(t, released, cluster).newTenant(t, shopSettings)
	shop := furnish(t, old.Tenant)
	storePrivateMemory(t, old)
	dir := old.export(t)

	importAll := func(into *site, from string) (*tenant, result) {
		n := into.newTenant(t, shopSettings)
		n.env = []string{shop.variable()}
		return n, n.importFrom(t, from, 0, "--all", "--secrets-out", "secrets")
	}

	n, out := importAll(sharedSite(t), dir)
	out.says("the memory of a customer is never imported").omits("can't tell", "The stored")
	wantMemory(t, n, "of-all", "of-ann", "of-bob")
	wantEqual(t, "the definitions", definitions(t, n.Tenant), definitions(t, old.Tenant))
	shop.checkImported(t, n.Tenant)

	// The current command writes an empty list for such a node, which must not count as "no customers".
	old.site = siteOf(t, suite.Binary(t), cluster)
	for _, from := range []string{dir, old.export(t)} {
		expireAudit(t, from)
		n, out = importAll(sharedSite(t), from)
		out.says("it may be a customer's memory, and this export can't tell")
		wantMemory(t, n, "of-all", "of-ann")
	}

	n, _ = importAll(old.site, dir)
	shop.checkImported(t, n.Tenant)
}

package federation_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestTenantDeleted: when an organisation deletes a tenant, a run that has crossed the border ends at both sides. A grant that is only withdrawn for a while
// ends none.
//
// Requirements: P5, T8.
func TestTenantDeleted(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	acme, globex := c.acme.Admin(t, 0), c.globex.Admin(t, 0)
	release := c.holdModel(t)
	stays := c.create(t, 0, "hello")
	await(t, c.at(0), stays, status("running"))

	other := *c
	other.here, other.there = harness.NewTenant(t, acme, nil), harness.NewTenant(t, globex, nil)
	other.grant(t, nil) // in place of the former grant
	other.lead(t, nil)
	other.awaitRoute(t)
	gone := other.create(t, 0, "/wait 10m")
	await(t, other.at(0), gone, status("running"))
	globex.Want(t, 200, "POST", "/v1/admin/tenants/"+other.there.ID+":disable", map[string]any{})
	await(t, other.at(0), gone, func(a harness.Answer) bool { return a.Str("run.waiting.for") == "peer" })
	globex.Want(t, 202, "DELETE", "/v1/admin/tenants/"+other.there.ID, nil)
	if a := await(t, other.at(0), gone, status("failed")); a.Str("run.error.details.reason") != "tenant_deleted" || a.Str("run.error.details.peer") != "globex" {
		t.Errorf("it ended as %s", a.Body)
	}
	if a := c.at(0).Want(t, 200, "GET", "/v1/runs/"+stays, nil); a.Str("run.status") != "running" {
		t.Errorf("without its grant the other run has ended: %s", a.Body)
	}
	release()
	c.grant(t, nil)
	await(t, c.at(0), stays, status("completed"))

	c.awaitRoute(t)
	canceled := c.create(t, 0, unanswered)
	await(t, c.at(0), canceled, status("running"))
	c.proxy.Cut()
	acme.Want(t, 200, "POST", "/v1/admin/tenants/"+c.here.ID+":disable", map[string]any{})
	acme.Want(t, 202, "DELETE", "/v1/admin/tenants/"+c.here.ID, nil)
	deletion := func() harness.Answer { t.Helper(); return acme.Want(t, 200, "GET", "/v1/admin/tenant-deletions", nil) }
	if a := deletion(); a.Str("tenant_deletions.0.waits_for.0.peer") != "globex" || a.Str("tenant_deletions.0.waits_for.0.until") == "" {
		t.Errorf("it doesn't say what it waits for: %s", a.Body)
	}
	c.proxy.Heal()
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { return deletion().Str("tenant_deletions.0.status") == "deleted" }) {
		t.Errorf("the tenant isn't deleted: %s", deletion().Body)
	}
	await(t, c.there.Client, canceled, status("canceled"))
}

package tenancy_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/tenancy"
)

// A deletion that keeps failing doesn't slow down that of another tenant.
func TestDeleter_OneStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newDeleting(t)
		for _, tenantID := range []string{stuckTenant, "tnt_gone"} {
			_, err := c.tenant(tenantID)
			c.ok(err)
			_, _, _, err = c.dir.SetTenantStatus(c.ctx, c.admin, tenantID, tenancy.Disabled)
			c.ok(err)
			_, _, err = c.dir.DeleteTenant(c.ctx, c.admin, tenantID)
			c.ok(err)
		}
		<-time.After(15 * time.Second)
		if stuck, other := c.deletion(stuckTenant), c.deletion("tnt_gone"); stuck.Status != tenancy.DeletionEnding || other.Status != tenancy.DeletionDone {
			t.Errorf("the stuck deletion is %s, and the other one %s", stuck.Status, other.Status)
		}
	})
}

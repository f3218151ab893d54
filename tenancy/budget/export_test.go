package budget

import (
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func (c *Commands) Put(tx storage.Tx, b Budget) error {
	_, err := c.evalPut(tx, putArgs{tenancy.By{TenantID: b.TenantID}, b})
	return err
}

func (c *Commands) Delete(tx storage.Tx, tenantID, budgetID string) error {
	_, err := c.evalDelete(tx, deleteArgs{tenancy.By{TenantID: tenantID}, budgetID})
	return err
}

// LeaveRoom pretends that a tenant without counters has room for only n.
func LeaveRoom(tx storage.Tx, tenantID string, n int) error {
	return addCount(tx, tenantID, maxCounters-n)
}

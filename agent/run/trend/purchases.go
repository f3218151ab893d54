package trend

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// upgradeCheck is how often the leader looks whether it may begin to sum the purchases.
const upgradeCheck = 5 * time.Second

func evalSumPurchases(tx storage.Tx, _ struct{}) (none struct{}, _ error) {
	return none, quota.SumPurchases(tx, tx.Now().AddDate(0, 0, -MaxDays))
}

// sumPurchases takes one step towards sums of all tenants' purchases, and returns when the next is due.
func (c *Counter) sumPurchases(ctx context.Context) (time.Duration, error) {
	var summed, possible bool
	err := c.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		if summed, err = quota.PurchasesSummed(r); summed || err != nil {
			return err
		}
		if !feature.PurchaseTotals.Enabled(r) {
			return nil
		}

		// A store without tenants may not have its version yet.
		tenantIDs, err := tenancy.TenantIDs(r)
		possible = len(tenantIDs) > 0
		return err
	})

	switch {
	case err != nil:
		return 0, err
	case summed:
		return leader.Idle, nil
	case !possible:
		return upgradeCheck, nil
	}

	_, _, err = c.commands.sumPurchases.Do(ctx, c.store, "", struct{}{})
	return 0, err
}

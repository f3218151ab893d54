package trend

import (
	"context"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy/quota"
)

func evalSumPurchases(tx storage.Tx, _ struct{}) (none struct{}, _ error) {
	return none, quota.SumPurchases(tx, tx.Now().AddDate(0, 0, -MaxDays))
}

// sumPurchases takes one step towards sums of all tenants' purchases, and returns when the next is due.
func (c *Counter) sumPurchases(ctx context.Context) (time.Duration, error) {
	var summed bool
	err := c.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		summed, err = quota.PurchasesSummed(r)
		return err
	})

	switch {
	case err != nil:
		return 0, err
	case summed:
		return leader.Idle, nil
	}

	_, _, err = c.commands.sumPurchases.Do(ctx, c.store, "", struct{}{})
	return 0, err
}

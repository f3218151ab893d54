package quota_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tenancy/quota"
)

// A bought run counts in the month of its end, as in its statement, unless the seller's clock is absurd.
// If its line never comes, it costs nothing.
func TestSettleRun(t *testing.T) {
	june := noon.AddDate(0, 1, 0)
	for name, ended := range map[string]time.Time{"in june": june, "long ago": time.Unix(0, 0), "far ahead": june.AddDate(1, 0, 0)} {
		tx, tenant := newTx(), budgeted("month", nil, new(1.0))
		for _, id := range []string{"rsv_1", "rsv_2"} {
			must(t, quota.Reserve(tx, tenant, quota.Reservation{ID: id, CostNUSD: 5e8, Expires: june, Model: "peer/globex"}))
		}
		tx.SetNow(june.Add(time.Hour))
		_, err := quota.SettleRun(tx, tenant.ID, quota.Reservation{ID: "rsv_1"}, &quota.Usage{Operation: quota.BoughtRun, Requests: 1, CostNUSD: 7}, ended)
		must(t, err)
		_, err = quota.Expire(tx, 10)
		must(t, err)
		rows, err := quota.UsageRows(tx, tenant.ID, noon, june, "month", []string{"window"})
		if must(t, err); len(rows) != 1 || rows[0].Group["window"] != "2026-06" || rows[0].CostNUSD != 7 {
			t.Errorf("%s: the usage is %+v", name, rows)
		}
	}
}

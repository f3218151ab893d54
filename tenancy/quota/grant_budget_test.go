package quota_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A run settles in the window in which it was reserved, however long it has waited, and a budget that
// changes its kind of window keeps what was spent.
//
// Requirements: B6.
func TestGrantSpend_Windows(t *testing.T) {
	t.Parallel()
	const dollar = 1e9
	tx := newTx()
	at := func(now time.Time) *quota.GrantSpend {
		s, err := quota.ReadGrantSpend(tx, "tnt_ours", "prg_1", "tnt_theirs", now)
		must(t, err)
		return s
	}
	daily, monthly := quota.GrantBudget{MaxCostUSD: 10, Window: "day"}, quota.GrantBudget{MaxCostUSD: 10, Window: "month"}
	first := time.Date(2030, 3, 5, 12, 0, 0, 0, time.UTC)
	next := first.AddDate(0, 0, 1)
	made := at(first).Reserve(tx, 8*dollar)
	refusal(t, at(first).Check(daily, 3*dollar), fault.RateLimited)
	must(t, at(next).Check(daily, 10*dollar))

	at(next).Reserve(tx, dollar)
	at(next).Settle(tx, made, 8*dollar, 7*dollar)
	if b := at(first).Status(daily); b.Spent != 0 || b.Reserved != 1 { // the clock has stepped back
		t.Errorf("the day has %+v", b)
	}
	if b := at(next).Status(monthly); b.Spent != 7 || b.Reserved != 1 {
		t.Errorf("the month has %+v", b)
	}
	if e := refusal(t, at(next).Check(monthly, 4*dollar), fault.QuotaExceeded); e.Details["resets_at"] != "2030-04-01T00:00:00Z" {
		t.Errorf("refused with %v", e.Details)
	}
}

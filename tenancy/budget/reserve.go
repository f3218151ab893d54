package budget

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/internal/spending"
)

// Holds names the counters that hold a reservation, each with its own time of it: "name@ms name@ms".
// It is a string so that reservations stay comparable.
type Holds string

// Reserve reserves nusd in every budget that applies, or returns fault.QuotaExceeded and writes
// nothing. Of several exhausted budgets, the error names the one that resets last.
func Reserve(tx storage.Tx, tenantID string, by Spender, nusd int64) (Holds, error) {
	counters, err := countersOf(tx, tenantID, by, tx.Now())
	if len(counters) == 0 {
		return "", err
	}
	var exhausted Status
	for _, c := range counters {
		for _, l := range c.limits {
			if nusd > c.left(l) && c.resetsAt(l.Window).After(exhausted.ResetsAt) {
				exhausted = c.status(l)
			}
		}
	}
	if exhausted.BudgetID != "" {
		return "", exhausted.refusal(tenantID, tx.Now())
	}
	holds := make([]string, len(counters))
	for i, c := range counters {
		holds[i] = c.name() + "@" + strconv.FormatInt(c.Reserve(nusd).UnixMilli(), 10)
		err = cmp.Or(err, c.save(tx, tenantID))
	}
	return Holds(strings.Join(holds, " ")), err
}

// refusal leaves the subject's id out of the message, which is logged and shown to models.
func (s *Status) refusal(tenantID string, now time.Time) error {
	resets := s.ResetsAt.Format(time.RFC3339)
	err := fault.New(fault.QuotaExceeded,
		"The request would exceed this %s's budget of %s USD per %s (%s); wait until it resets at %s, or ask the "+
			"tenant's administrator to raise it.",
		s.Per, strconv.FormatFloat(s.Limit, 'f', -1, 64), s.Window, s.BudgetID, resets).
		With("tenant_id", tenantID).With("budget_id", s.BudgetID).With("per", s.Per).With("id", s.ID).
		With("limit", s.Limit).With("window", s.Window).With("resets_at", resets).After(max(s.ResetsAt.Sub(now), time.Second))
	if s.Per == Agent { // its counter holds what other people have spent
		return err
	}
	return err.With("used", s.Spent).With("reserved", s.Reserved)
}

// Settle replaces a reservation by what was spent. With nothing reserved it corrects an earlier
// settlement, and spent may be negative. principalID is for the audit log.
func (h Holds) Settle(tx storage.Tx, tenantID, principalID string, reserved, spent int64) error {
	for hold := range strings.FieldsSeq(string(h)) {
		name, at, _ := strings.Cut(hold, "@")
		madeMS, err := strconv.ParseInt(at, 10, 64)
		if err != nil {
			return err
		}
		if err := settle(tx, tenancy.By{TenantID: tenantID, Principal: principalID}, name, madeMS, reserved, spent); err != nil {
			return err
		}
	}
	return nil
}

// Adjust changes what s has spent at the given time, if it was being counted then.
func (s Subject) Adjust(tx storage.Tx, by tenancy.By, at time.Time, nusd int64) error {
	return settle(tx, by, s.name(), at.UnixMilli(), 0, nusd)
}

func settle(tx storage.Tx, by tenancy.By, name string, madeMS, reserved, spent int64) error {
	c, err := readCounter(tx, by.TenantID, name, tx.Now())
	if err != nil || c.SinceMS == 0 || madeMS < c.SinceMS {
		return err
	}
	before := c.Spent
	c.Settle(time.UnixMilli(madeMS), reserved, spent)
	if spent > reserved { // only then can it have passed a limit
		c.limits, _, err = limitsOf(tx, by.TenantID, c.Subject)
	}
	for _, l := range c.limits {
		if i, s := spending.Index(l.Window), c.status(l); before[i] <= l.NUSD && c.Spent[i] > l.NUSD {
			err = cmp.Or(err, by.Audit(tx, "budget.exceeded", "budget/"+l.BudgetID, map[string]any{
				"per": s.Per, "unit": "usd", "limit": s.Limit, "spent": s.Spent,
				"window": s.Window, "resets_at": s.ResetsAt.Format(time.RFC3339),
			}))
		}
	}
	return cmp.Or(err, c.save(tx, by.TenantID))
}

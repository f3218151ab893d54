package budget

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/internal/spending"
)

// Holds names the counters that hold a reservation, each with its own time of it: "name@ms name@ms".
// A counter that holds only a part is "name@ms=nusd". It is a string so that reservations stay comparable.
type Holds string

// hold is one counter of Holds.
type hold struct {
	name   string
	madeMS int64
	most   int64 // the counter's part, or math.MaxInt64
}

func (h Holds) each(do func(hold) error) (err error) {
	for text := range strings.FieldsSeq(string(h)) {
		name, rest, _ := strings.Cut(text, "@")
		at, part, partial := strings.Cut(rest, "=")

		one := hold{name: name, most: math.MaxInt64}
		one.madeMS, err = strconv.ParseInt(at, 10, 64)
		if err == nil && partial {
			one.most, err = strconv.ParseInt(part, 10, 64)
		}
		if err != nil {
			return err
		}

		if err := do(one); err != nil {
			return err
		}
	}
	return nil
}

// Set is the budgets that apply to one spender, with their counters.
type Set struct {
	tenantID string
	now      time.Time
	counters []*counter
}

// Read returns the budgets that apply to a spender.
func Read(r storage.Reader, tenantID string, by Spender, now time.Time) (Set, error) {
	counters, err := countersOf(r, tenantID, by, now)
	return Set{tenantID: tenantID, now: now, counters: counters}, err
}

// Check returns the verdict of all budgets on nusd, and the refusal unless it fits. Of several
// exhausted budgets, that names the one that resets last.
func (s Set) Check(nusd int64, patience spending.Patience) (spending.Verdict, error) {
	var worst spending.Verdict
	var cause Status

	for _, c := range s.counters {
		for _, l := range c.limits {
			verdict := c.balance(l).Check(nusd, patience)
			if verdict == spending.Fits || verdict < worst {
				continue
			}
			if verdict > worst || c.resetsAt(l.Window).After(cause.ResetsAt) {
				worst = verdict
				cause = c.status(l)
			}
		}
	}

	switch worst {
	case spending.Wait:
		return worst, spending.ErrReserved(cause.Per, cause.Window).
			With("budget_id", cause.BudgetID).With("per", cause.Per).With("id", cause.ID)
	case spending.Exhausted:
		return worst, cause.refusal(s.tenantID, s.now)
	}
	return worst, nil
}

// Left is the least that is left of several budgets, in nano-dollars; math.MaxInt64 without any.
type Left struct {
	// Unspent includes what is reserved, and Free doesn't.
	Unspent, Free int64
}

// Left returns what is left of the budgets.
func (s Set) Left() Left {
	left := Left{Unspent: math.MaxInt64, Free: math.MaxInt64}

	for _, c := range s.counters {
		for _, l := range c.limits {
			balance := c.balance(l)
			left.Unspent = min(left.Unspent, balance.Unspent())
			left.Free = min(left.Free, balance.Free())
		}
	}
	return left
}

// Cap returns the least that is unspent of the budgets that lower the cap of a bought run.
func (s Set) Cap() int64 {
	least := int64(math.MaxInt64)

	for _, c := range s.counters {
		for _, l := range c.limits {
			if l.LowerCap == nil || *l.LowerCap {
				least = min(least, c.balance(l).Unspent())
			}
		}
	}
	return least
}

// Reserve reserves nusd in every budget, after Check has allowed it.
func (s Set) Reserve(tx storage.Tx, nusd int64) (Holds, error) {
	holds := make([]string, len(s.counters))
	for i, c := range s.counters {
		made := c.Reserve(nusd)
		if err := c.save(tx, s.tenantID); err != nil {
			return "", err
		}
		holds[i] = c.Key() + "@" + strconv.FormatInt(made.UnixMilli(), 10)
	}
	return Holds(strings.Join(holds, " ")), nil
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
	by := tenancy.By{TenantID: tenantID, Principal: principalID}
	return h.each(func(one hold) error {
		return settle(tx, by, one.name, one.madeMS, min(reserved, one.most), min(spent, one.most))
	})
}

// Adjust changes what s has spent at the given time, if it was being counted then.
func (s Subject) Adjust(tx storage.Tx, by tenancy.By, at time.Time, nusd int64) error {
	return settle(tx, by, s.Key(), at.UnixMilli(), 0, nusd)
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

package budget

import (
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/internal/spending"
)

// CanSpare reports whether nusd may be reserved in advance, for calls that begin before until. No
// window may end by then, and all reservations together must stay within 1/share of what is unspent.
func (s Set) CanSpare(nusd, share int64, until time.Time) bool {
	for _, c := range s.counters {
		for _, l := range c.limits {
			balance := c.balance(l)
			nearLimit := spending.Add(balance.Reserved, nusd) > balance.Unspent()/share
			if nearLimit || !until.Before(c.resetsAt(l.Window)) {
				return false
			}
		}
	}
	return true
}

// WithPart adds counters that hold only nusd of a reservation. Settle releases that amount in them,
// and charges them no more.
func (h Holds) WithPart(part Holds, nusd int64) Holds {
	all := strings.Fields(string(h))
	for hold := range strings.FieldsSeq(string(part)) {
		all = append(all, hold+"="+strconv.FormatInt(nusd, 10))
	}
	return Holds(strings.Join(all, " "))
}

// Extend reserves a further amount in the windows of an earlier reservation, without a check.
func (h Holds) Extend(tx storage.Tx, tenantID string, nusd int64) error {
	return h.each(func(one hold) error {
		return settle(tx, tenancy.By{TenantID: tenantID}, one.name, one.madeMS, -nusd, 0)
	})
}

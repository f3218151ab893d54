package quota

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
)

// Charge is a settled reservation whose cost may turn out to be lower.
type Charge struct {
	TenantID string    `json:"tenant_id"`
	Usage    Usage     `json:"usage"`
	Made     time.Time `json:"made"`
	Window   string    `json:"window,omitempty"`
	// Booked is the time of the usage record. It is zero if that is Made.
	Booked time.Time    `json:"booked,omitzero"`
	Holds  budget.Holds `json:"holds,omitempty"`
}

// maxSkew is how far the end of a bought run may lie outside of its reservation, by the seller's clock.
const maxSkew = 24 * time.Hour

// SettleRun ends the reservation of a bought run, if that still exists, and records u on the day on
// which the run ended, as the statement does. The budget counts it in the window that has reserved it.
func SettleRun(tx storage.Tx, tenantID string, r Reservation, u *Usage, ended time.Time) (*Charge, error) {
	h, reserved, err := readHeld(tx, tenantID, r.ID)
	if err != nil {
		return nil, err
	}
	if ended.Before(h.made.Add(-maxSkew)) || ended.After(tx.Now().Add(maxSkew)) {
		ended = tx.Now()
	}
	count := func(s *spend) { s.add(u) }
	if reserved {
		r.Holds = h.Holds
		err = errors.Join(end(tx, tenantID, h, nil), h.change(tx, tenantID, count))
	} else {
		h.made = ended
		err = h.refund(tx, tenantID, count)
	}
	charge := &Charge{TenantID: tenantID, Usage: *u, Made: h.made, Window: h.window, Booked: ended, Holds: r.Holds}
	return charge, errors.Join(err, book(tx, tenantID, ended, u), r.Holds.Settle(tx, tenantID, u.PrincipalID, 0, u.CostNUSD))
}

// Lower replaces the charge's cost by a lower one, in the usage records and in the budget, and counts
// it as exact. It does nothing if the records are gone.
func (c *Charge) Lower(tx storage.Tx, costNUSD int64) error {
	key := rowKey(c.TenantID, cmp.Or(c.Booked, c.Made), &c.Usage)
	row, err := readTally(tx, key)
	if err != nil || row == (tally{}) {
		return err
	}
	excess := max(c.Usage.CostNUSD-max(costNUSD, 0), 0)
	before := row.cost
	row.remove(tally{cost: excess, estimated: tallyOf(&c.Usage).estimated})
	row.write(tx, key)
	if err := notePurchase(tx, c.TenantID, cmp.Or(c.Booked, c.Made), &c.Usage, row.cost-before); err != nil {
		return err
	}

	if err := c.Holds.Settle(tx, c.TenantID, c.Usage.PrincipalID, 0, -excess); err != nil {
		return err
	}
	h := held{made: c.Made, window: c.Window}
	return h.refund(tx, c.TenantID, func(s *spend) { s.cost = max(s.cost-excess, 0) })
}

// refund applies do to every budget window that may count the charge for h. A budget that has been
// given another kind of window since may have started with the charge, from the usage records.
func (h held) refund(tx storage.Tx, tenantID string, do func(*spend)) error {
	windows := []string{"day", "month"}
	if !slices.Contains(windows, h.window) {
		windows = append(windows, h.window)
	}
	for _, h.window = range windows {
		if err := h.change(tx, tenantID, do); err != nil {
			return err
		}
	}
	return nil
}

// Rebook changes the usage of the day that contains at, and the budget, by a cost for which there is
// no reservation. A negative cost comes out of the day's records of u's agent, model and operation,
// whatever their principal, and is limited to what those hold. The counters of principals and
// agents follow the records. buyer is the run's spender, or zero if the run is gone: its principal's
// record is lowered first, and its user's counter changes too.
func Rebook(tx storage.Tx, tenantID string, at time.Time, u *Usage, buyer budget.Spender) error {
	h := held{made: at, window: "hour"}
	by := tenancy.By{TenantID: tenantID, Principal: u.PrincipalID}
	adjust := func(nusd int64) error {
		if buyer.Exempt { // it has bought the run for a buyer of its own
			return budget.Subject{Per: budget.Buyer, ID: buyer.BuyerID}.Adjust(tx, by, at, nusd)
		}
		agent := budget.Subject{Per: budget.Agent, ID: u.AgentID}
		return cmp.Or(agent.Adjust(tx, by, at, nusd), buyer.User().Adjust(tx, by, at, nusd))
	}
	if u.CostNUSD >= 0 {
		return cmp.Or(book(tx, tenantID, at, u), h.refund(tx, tenantID, func(s *spend) { s.add(u) }), adjust(u.CostNUSD))
	}
	marked := *u
	marked.PrincipalID = "*" // which no id contains
	prefix, suffix, _ := strings.Cut(rowKey(tenantID, at, &marked), "*")
	var keys []string
	err := tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		if strings.HasSuffix(key, suffix) {
			keys = append(keys, strings.Clone(key))
		}
		return true
	})
	marked.PrincipalID = buyer.PrincipalID
	if i := slices.Index(keys, rowKey(tenantID, at, &marked)); i > 0 {
		keys[0], keys[i] = keys[i], keys[0]
	}
	var taken int64
	for _, key := range keys {
		row, err := readTally(tx, key)
		if err != nil {
			return err
		}
		part := min(row.cost, -u.CostNUSD-taken)
		row.cost, taken = row.cost-part, taken+part
		row.write(tx, key)
		principal := budget.Subject{Per: budget.Principal, ID: nameOf(strings.TrimSuffix(key[len(prefix):], suffix))}
		if err := principal.Adjust(tx, by, at, -part); err != nil {
			return err
		}
	}
	if err := notePurchase(tx, tenantID, at, u, -taken); err != nil {
		return err
	}
	return cmp.Or(err, h.refund(tx, tenantID, func(s *spend) { s.cost = max(s.cost-taken, 0) }), adjust(-taken))
}
